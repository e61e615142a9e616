//! The configs and secrets that Compose copies into a container, because they have no file to mount. A container that
//! replaces another one does not have them.

use std::io;

use loadgen_cluster::DriverError;
use serde_json::Value;

use crate::docker::{engine::Engine, files};
use crate::json::{items, text};

/// Where a service has them.
fn paths(config: &Value, service: &str) -> Vec<String> {
    let of = |(key, folder): (&str, &str)| {
        let used = items(&config["services"][service][key]).iter();
        let inline = used.filter(|one| {
            let declared = &config[key][text(&one["source"])];
            !declared["content"].is_null() || !declared["environment"].is_null()
        });
        let path = |one: &Value| match one["target"].as_str().unwrap_or(text(&one["source"])) {
            absolute if absolute.starts_with('/') => absolute.to_owned(),
            relative => format!("{folder}/{relative}"),
        };
        Vec::from_iter(inline.map(path))
    };
    [("configs", ""), ("secrets", "/run/secrets")].map(of).concat()
}

/// An archive of those that a container has, with their whole paths; `None` if it has none.
pub(super) async fn save(
    engine: &Engine,
    config: &Value,
    super::Container { name, container, .. }: &super::Container,
) -> Result<Option<Vec<u8>>, DriverError> {
    let (mut all, paths) = (tar::Builder::new(Vec::new()), paths(config, name));
    for path in &paths {
        let Some(archive) = files::archive(engine, container, path, u64::MAX).await? else { continue };
        let mut add = || -> io::Result<()> {
            tar::Archive::new(&archive).entries()?.try_for_each(|entry| {
                let entry = entry?;
                all.append_data(&mut entry.header().clone(), &path[1..], entry)
            })
        };
        add().map_err(DriverError::new)?;
    }
    (!paths.is_empty()).then(|| all.into_inner()).transpose().map_err(DriverError::new)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn only_those_without_a_file_are_copied() {
        let config = json!({
            "services": { "app": {
                "configs": [{ "source": "a" }, { "source": "a", "target": "/etc/a" }, { "source": "b" }],
                "secrets": [{ "source": "c", "target": "key" }],
            } },
            "configs": { "a": { "content": "" }, "b": { "file": "b" } },
            "secrets": { "c": { "environment": "KEY" } },
        });
        assert_eq!(super::paths(&config, "app"), ["/a", "/etc/a", "/run/secrets/key"]);
    }
}
