//! Finds the engine that the `docker` command would use.

use std::{
    fs,
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, Host};
use serde_json::Value;

/// Where an engine listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// Its address, as in `DOCKER_HOST`.
    pub(crate) host: String,
    /// The folder with the files for TLS, if it speaks that.
    pub(crate) certificates: Option<PathBuf>,
}

impl Endpoint {
    /// Follows `DOCKER_HOST`, `DOCKER_CONTEXT` or `docker context use`, in this order.
    pub(crate) fn find(variable: impl Fn(&str) -> Option<String>) -> Result<Self, DriverError> {
        let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
        let folder = settings_folder(variable);
        if let Some(host) = variable("DOCKER_HOST") {
            let has_tls = host.starts_with("tcp://") && variable("DOCKER_TLS_VERIFY").is_some();
            let certificates = has_tls.then(|| variable("DOCKER_CERT_PATH").map_or(folder, PathBuf::from));
            return Ok(Self { host, certificates });
        }
        let current = || Some(read(&folder.join("config.json"))?["currentContext"].as_str()?.to_owned());
        match variable("DOCKER_CONTEXT").or_else(current).as_deref() {
            None | Some("" | "default") => Ok(Self { host: format!("unix://{}", Host::SOCKET), certificates: None }),
            Some(name) => Self::of_context(&folder.join("contexts"), name).ok_or_else(|| {
                DriverError::new(format!(
                    "there is no Docker context {name:?}; choose one of `docker context ls`, or set DOCKER_HOST"
                ))
            }),
        }
    }

    fn of_context(contexts: &Path, name: &str) -> Option<Self> {
        fs::read_dir(contexts.join("meta")).ok()?.flatten().find_map(|entry| {
            let context = read(&entry.path().join("meta.json")).filter(|context| context["Name"] == name)?;
            let tls = contexts.join("tls").join(entry.file_name()).join("docker");
            let host = context["Endpoints"]["docker"]["Host"].as_str()?.to_owned();
            Some(Self { host, certificates: tls.exists().then_some(tls) })
        })
    }

    /// The variables that lead `docker` and Compose here, whatever `.env` or a context says.
    pub(crate) fn variables(&self) -> [(String, String); 4] {
        let certificates = self.certificates.as_deref().map(Path::to_string_lossy);
        [
            ("DOCKER_HOST", self.host.as_str()),
            ("DOCKER_CONTEXT", ""),
            ("DOCKER_TLS_VERIFY", if certificates.is_some() { "1" } else { "" }),
            ("DOCKER_CERT_PATH", certificates.as_deref().unwrap_or_default()),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
    }
}

/// The folder with the settings of the `docker` command.
pub(crate) fn settings_folder(variable: impl Fn(&str) -> Option<String>) -> PathBuf {
    let home = PathBuf::from(variable("HOME").unwrap_or_default());
    variable("DOCKER_CONFIG").map_or_else(|| home.join(".docker"), PathBuf::from)
}

fn read(path: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_come_before_the_current_context() {
        let folder = tempfile::tempdir().unwrap();
        let meta = folder.path().join("contexts/meta/1234");
        fs::create_dir_all(&meta).unwrap();
        fs::write(meta.join("meta.json"), r#"{"Name":"b","Endpoints":{"docker":{"Host":"unix:///b"}}}"#)
            .unwrap();
        fs::write(folder.path().join("config.json"), r#"{"currentContext":"b"}"#).unwrap();
        let host = |set: &str, value: &str| {
            let variable = |name: &str| match name {
                "DOCKER_CONFIG" => Some(folder.path().display().to_string()),
                _ => (name == set).then(|| value.to_owned()),
            };
            Endpoint::find(variable).map_or_else(|error| error.to_string(), |found| found.host)
        };
        assert_eq!(host("DOCKER_HOST", ""), "unix:///b");
        assert_eq!(host("DOCKER_HOST", "unix:///a"), "unix:///a");
        assert_eq!(host("DOCKER_CONTEXT", "default"), "unix:///var/run/docker.sock");
        assert!(host("DOCKER_CONTEXT", "c").contains("no Docker context \"c\""));
    }
}
