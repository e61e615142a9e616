//! How the nodes of an existing cluster are verified, and how the run identifies itself.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use loadgen_cluster::access::{NodeAccess, OperatorFiles, Security};
use veil_crypto::identity::Fingerprint;
use veil_env::network::loopback::is_loopback;
use veil_wire::tls::AuthorityCertificate;

use super::EXISTING;

/// How the nodes of `--nodes` are verified.
#[derive(Debug, Clone, Default, Args)]
pub struct TrustArgs {
    /// The cluster's CA certificate, ca.pem.
    #[arg(long, env = "VEIL_CA", value_name = "FILE", conflicts_with_all = ["fingerprint", "plain"], help_heading = EXISTING)]
    ca: Option<PathBuf>,
    /// The fingerprint of that certificate, as printed by `veil cluster init`.
    #[arg(long, env = "VEIL_FINGERPRINT", value_name = "HEX", conflicts_with = "plain", help_heading = EXISTING)]
    fingerprint: Option<Fingerprint>,
    /// The folder `operator` made by `veil cluster init`. With it, the run may register any number of users. Its
    /// ca.pem verifies the nodes, unless --ca or --fingerprint is given.
    #[arg(long, env = "VEIL_OPERATOR", value_name = "DIR", conflicts_with = "plain", help_heading = EXISTING)]
    operator: Option<PathBuf>,
    /// Use plain TCP instead of TLS, for nodes with plain = true. Only possible on loopback.
    #[arg(long, env = "VEIL_PLAIN", help_heading = EXISTING)]
    plain: bool,
}

impl TrustArgs {
    /// Reads the files, and checks that plain TCP is only used on loopback.
    pub(super) fn access(&self, nodes: &[String]) -> anyhow::Result<NodeAccess> {
        if self.plain {
            let elsewhere = nodes.iter().find(|address| !is_loopback(address));
            return match elsewhere {
                None => Ok(NodeAccess::plain()),
                Some(address) => {
                    anyhow::bail!(
                        "--plain (VEIL_PLAIN) is only for loopback addresses, and {address} is not one"
                    )
                }
            };
        }
        let security = match (&self.ca, self.fingerprint, &self.operator) {
            (Some(file), ..) => authority(file)?,
            (None, Some(fingerprint), _) => Security::Fingerprint(fingerprint),
            (None, None, Some(folder)) => authority(&folder.join("ca.pem"))?,
            (None, None, None) => anyhow::bail!(
                "--nodes: say how to verify them, with --ca, --fingerprint or --operator; or, on loopback, --plain"
            ),
        };
        let access = NodeAccess { security, ..NodeAccess::plain() };
        let Some(folder) = &self.operator else { return Ok(access) };
        let [certificate, key] = ["operator.pem", "operator.key"].map(|file| folder.join(file));
        let files = OperatorFiles { certificate: read(&certificate)?, key: read(&key)? };
        let operator = files.certificate();
        let operator =
            operator.with_context(|| format!("{} and {}", certificate.display(), key.display()))?;
        Ok(NodeAccess { operator: Some(operator), registrar: Some(files), ..access })
    }
}

fn authority(file: &Path) -> anyhow::Result<Security> {
    let text = read(file)?;
    AuthorityCertificate::from_pem(text.as_bytes()).with_context(|| file.display().to_string())?;
    Ok(Security::Authority(text))
}

fn read(file: &Path) -> anyhow::Result<String> {
    veil_env::files::text::read_pem(file, 1 << 20).with_context(|| file.display().to_string())
}
