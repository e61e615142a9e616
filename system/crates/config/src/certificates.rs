//! Reads a node's certificate, its key and the authority's certificate, and watches the files for changes.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use veil_env::executor;
use veil_types::NodeId;
use veil_wire::tls::{AuthorityCertificate, Certificate, NodeTls, TlsError};

use crate::error::advice;

/// Time between two checks of the files.
const LOOK: Duration = Duration::from_secs(5);
/// A certificate that expires within this time causes a warning.
const SOON: Duration = Duration::from_secs(14 * 24 * 3600);
/// Maximum number of bytes that are read of a file.
const FILE_LIMIT: u64 = 64 << 10;

/// `[tls]` in `node.toml`. Relative paths start at the folder of that file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// The node's certificate, followed by the CA certificate.
    pub certificate: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The cluster's CA certificate.
    pub authority: PathBuf,
}

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum TlsFileError {
    /// The file cannot be read.
    #[error("{path}: {source}{}", advice(source, "`veil cluster init` makes certificates"))]
    Io { path: PathBuf, source: std::io::Error },
    /// The file is too long for a certificate.
    #[error("{path}: larger than the limit of {FILE_LIMIT} bytes")]
    TooLong { path: PathBuf },
    /// The file contains something else, or a certificate that others would reject.
    #[error("{path}: {source}")]
    Content { path: PathBuf, source: TlsError },
}

impl TlsFiles {
    /// Reads all three files.
    ///
    /// # Errors
    /// If a file cannot be used, or other nodes would reject the certificate now.
    pub fn load(&self) -> Result<NodeTls, TlsFileError> {
        let content = |path: &Path| {
            let path = path.to_owned();
            move |source| TlsFileError::Content { path, source }
        };
        let authority = AuthorityCertificate::from_pem(&read(&self.authority)?);
        let authority = authority.map_err(content(&self.authority))?;
        let certificate = self.read_pair()?.certificate(self)?;
        NodeTls::new(authority, certificate, now()).map_err(content(&self.certificate))
    }

    /// Reads all three files, and checks that the certificate belongs to this node.
    ///
    /// # Errors
    /// If a file cannot be used, or the certificate belongs to another node.
    pub fn load_for(&self, node: NodeId) -> Result<NodeTls, TlsFileError> {
        let tls = self.load()?;
        let content = |source| TlsFileError::Content { path: self.certificate.clone(), source };
        tls.shown().check_number(node).map_err(content)?;
        Ok(tls)
    }

    fn read_pair(&self) -> Result<Pair, TlsFileError> {
        Ok(Pair { certificate: read(&self.certificate)?, key: read(&self.key)? })
    }

    /// Checks certificate and key every few seconds, and when `told`. New connections use a new pair if it is
    /// valid. Otherwise, the problem is logged and the old pair stays in use. Never returns.
    pub async fn keep_up(self, tls: NodeTls, told: Arc<Notify>) {
        let files = Arc::new(self);
        let mut seen = None;
        let mut warned = false;
        loop {
            let reading = files.clone();
            let read = executor::spawn_blocking(move || reading.read_pair());
            match read.await {
                Ok(Ok(pair)) if seen.as_ref() == Some(&pair) => {}
                Ok(Ok(pair)) => {
                    let taken = files.take(&pair, &tls);
                    match taken {
                        Ok(true) => {
                            warned = false;
                            tracing::warn!(certificate = %files.certificate.display(), "new certificate in use");
                        }
                        Ok(false) => {}
                        Err(error) => {
                            tracing::warn!(%error, "certificate not taken; the earlier one is in use");
                        }
                    }
                    seen = Some(pair);
                }
                Ok(Err(error)) => {
                    // Log each problem once.
                    if seen.take().is_some() {
                        tracing::warn!(%error, "certificate not read; the earlier one is in use");
                    }
                }
                Err(_) => {}
            }
            let later = now() + SOON;
            if !warned && let Err(error) = tls.shown().check_node(tls.authority(), later) {
                warned = true;
                tracing::warn!(%error, within = ?SOON, "renew this node's certificate: `veil cluster renew`");
            }
            let _ = tokio::time::timeout(LOOK, told.notified()).await;
        }
    }

    /// Uses the new pair, and returns whether the certificate has changed.
    fn take(&self, pair: &Pair, tls: &NodeTls) -> Result<bool, TlsFileError> {
        let content = |source| TlsFileError::Content { path: self.certificate.clone(), source };
        tls.show(pair.certificate(self)?, now()).map_err(content)
    }
}

/// The content of the certificate and key files.
#[derive(PartialEq, Eq)]
struct Pair {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

impl Pair {
    fn certificate(&self, files: &TlsFiles) -> Result<Certificate, TlsFileError> {
        Certificate::from_pem(&self.certificate, &self.key).map_err(|source| {
            let path = match source {
                TlsError::Key | TlsError::KeyText(_) | TlsError::Mismatch => &files.key,
                _ => &files.certificate,
            };
            TlsFileError::Content { path: path.clone(), source }
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsFileError> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_LIMIT + 1).read_to_end(&mut bytes))
        .map_err(|source| TlsFileError::Io { path: path.to_owned(), source })?;
    match bytes.len() as u64 > FILE_LIMIT {
        true => Err(TlsFileError::TooLong { path: path.to_owned() }),
        false => Ok(bytes),
    }
}

/// The validity of certificates depends on the system time.
#[expect(clippy::disallowed_methods, reason = "a simulated run has no TLS")]
fn now() -> SystemTime {
    SystemTime::now()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use veil_crypto::identity::{Authority, CertificateRole, Validity};
    use veil_env::Entropy;

    use super::*;

    struct Scene {
        folder: tempfile::TempDir,
        authority: Authority,
        files: TlsFiles,
    }

    impl Scene {
        fn new() -> Self {
            let folder = tempfile::tempdir().unwrap();
            let authority =
                Entropy::from_seed(1).draw(|random| Authority::generate(random, SystemTime::now())).unwrap();
            let at = |name| folder.path().join(name);
            let files =
                TlsFiles { certificate: at("node.pem"), key: at("node.key"), authority: at("ca.pem") };
            fs::write(&files.authority, authority.to_pem().certificate).unwrap();
            let scene = Self { folder, authority, files };
            scene.issue(2);
            scene
        }

        fn issue(&self, seed: u64) {
            let validity = Validity { from: SystemTime::now(), length: Duration::from_secs(3600) };
            let issue = |random: &mut rand_chacha::ChaCha20Rng| {
                self.authority.issue(CertificateRole::Node(1), random, validity)
            };
            let issued = Entropy::from_seed(seed).draw(issue).unwrap();
            fs::write(&self.files.key, issued.key).unwrap();
            fs::write(&self.files.certificate, issued.certificate).unwrap();
        }

        fn refused(&self) -> String {
            self.files.load().unwrap_err().to_string()
        }
    }

    #[test]
    fn a_file_that_is_missing_too_long_or_something_else_is_named() {
        let scene = Scene::new();
        scene.files.load().unwrap();
        let at = |name: &str| scene.folder.path().join(name).display().to_string();
        fs::write(&scene.files.key, "secret").unwrap();
        assert_eq!(scene.refused(), format!("{}: not a private key in PEM", at("node.key")));
        scene.issue(3);
        fs::write(&scene.files.certificate, "x".repeat(100_000)).unwrap();
        let long = format!("{}: larger than the limit of 65536 bytes", at("node.pem"));
        assert_eq!(scene.refused(), long);
        fs::copy(&scene.files.authority, &scene.files.certificate).unwrap();
        assert!(scene.refused().ends_with("the key does not match the certificate"), "{}", scene.refused());
        fs::remove_file(&scene.files.authority).unwrap();
        let missing = scene.refused();
        assert!(missing.starts_with(&at("ca.pem")) && missing.contains("cluster init"), "{missing}");
    }

    #[tokio::test]
    async fn a_running_node_takes_a_good_pair_and_leaves_a_bad_one() {
        let scene = Scene::new();
        let tls = scene.files.load().unwrap();
        let first = tls.shown();
        let told = Arc::new(Notify::new());
        let keeping = tokio::spawn(scene.files.clone().keep_up(tls.clone(), told.clone()));
        let look = async || {
            // One notification may be stored while the files are being read. So after two more, the current files have
            // been read.
            for _ in 0..3 {
                told.notify_one();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        fs::write(&scene.files.certificate, "garbage").unwrap();
        look().await;
        assert!(tls.shown() == first);
        scene.issue(4);
        while tls.shown() == first {
            look().await;
        }
        assert!(!keeping.is_finished());
        keeping.abort();
    }
}
