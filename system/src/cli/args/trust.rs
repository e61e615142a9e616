//! How a program verifies nodes, and identifies itself.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::Context;
use clap::Args;
use veil_crypto::identity::Fingerprint;
use veil_env::network::{
    Network,
    loopback::{Loopback, is_loopback},
};
use veil_user::OnProgress;
use veil_wire::tls::{AuthorityCertificate, Certificate, Tls, Trust};

use super::session::HomeArgs;
use crate::cli::{complain, help::CONNECTION, read_file, terminal::escape::shown};

/// Maximum size of a certificate or key file, bytes.
const LIMIT: u64 = 64 << 10;

/// How the nodes of a cluster are verified.
#[derive(Debug, Clone, Default, Args)]
pub struct TrustArgs {
    /// The cluster's CA certificate, ca.pem. Without --ca, --fingerprint or --operator, a node is trusted on first
    /// use and recorded in known_nodes, but gets a password only on loopback.
    #[arg(long, env = "VEIL_CA", value_name = "FILE", conflicts_with_all = ["fingerprint", "plain"], help_heading = CONNECTION)]
    pub ca: Option<PathBuf>,
    /// The fingerprint of the CA certificate, as printed by `veil cluster init`.
    #[arg(long, env = "VEIL_FINGERPRINT", value_name = "HEX", conflicts_with = "plain", help_heading = CONNECTION)]
    pub fingerprint: Option<Fingerprint>,
    /// The folder `operator` made by `veil cluster init`, for commands that only an operator may run. Its ca.pem
    /// verifies the nodes, unless --ca or --fingerprint is given.
    #[arg(long, env = "VEIL_OPERATOR", value_name = "DIR", conflicts_with = "plain", help_heading = CONNECTION)]
    pub operator: Option<PathBuf>,
    /// Use plain TCP instead of TLS, for nodes with plain = true. Only possible on loopback.
    #[arg(long, env = "VEIL_PLAIN", help_heading = CONNECTION)]
    pub plain: bool,
}

/// The content of the files named by [`TrustArgs`].
#[derive(Debug, Clone)]
pub enum Access {
    /// Plain TCP on loopback.
    Plain,
    /// TLS.
    Tls {
        /// How nodes are verified; `None` for trust on first use.
        trust: Option<Trust>,
        /// The operator's certificate and key, if given.
        operator: Option<Certificate>,
    },
}

/// Adds to an error about a path the variable that it came from, if any.
fn from_variable(error: anyhow::Error, path: &Path) -> anyhow::Error {
    let is_source = |name: &&str| std::env::var_os(name).is_some_and(|value| path.starts_with(value));
    match ["VEIL_CA", "VEIL_OPERATOR"].into_iter().find(is_source) {
        Some(variable) => error.context(variable),
        None => error,
    }
}

impl TrustArgs {
    /// Whether these options identify a cluster. An operator's certificate alone does not.
    pub(crate) fn describes_a_cluster(&self) -> bool {
        self.ca.is_some() || self.fingerprint.is_some() || self.plain
    }

    /// The fingerprint of the authority of these nodes, one of which must have answered.
    pub(crate) fn fingerprint_of(&self, nodes: &[String], home: &HomeArgs) -> anyhow::Result<Fingerprint> {
        let trust = match self.read(nodes)? {
            Access::Plain => {
                anyhow::bail!("nodes without TLS have no fingerprint, which an invitation needs")
            }
            Access::Tls { trust, .. } => trust,
        };
        match trust {
            Some(Trust::Authority(authority)) => Ok(authority.fingerprint()),
            Some(Trust::Fingerprint(fingerprint)) => Ok(fingerprint),
            Some(Trust::FirstUse(_)) | None => {
                let known = home.home()?.known_nodes(OnProgress::new(complain)).authority_of(nodes)?;
                known.context("this device has not connected to the cluster yet")
            }
        }
    }

    /// The file with the authority's certificate, if given.
    pub fn authority_file(&self) -> Option<PathBuf> {
        match (&self.ca, self.fingerprint, &self.operator) {
            (Some(path), _, _) => Some(path.clone()),
            (None, None, Some(folder)) => Some(folder.join("ca.pem")),
            (None, ..) => None,
        }
    }

    /// Reads the files, and checks that plain TCP is only used on loopback.
    ///
    /// # Errors
    /// If a file cannot be used, or plain TCP would leave this machine.
    pub fn read(&self, nodes: &[String]) -> anyhow::Result<Access> {
        if self.plain {
            let elsewhere = nodes.iter().find(|address| !is_loopback(address));
            return match elsewhere {
                None => Ok(Access::Plain),
                Some(address) => {
                    anyhow::bail!(
                        "--plain (VEIL_PLAIN) is only for loopback addresses, and {address} is not one"
                    )
                }
            };
        }
        let trust = match self.authority_file() {
            Some(path) => {
                let read = |pem: Vec<u8>| AuthorityCertificate::from_pem(&pem).with_context(|| shown(&path));
                let read = read_file(&path, LIMIT).and_then(read);
                Some(Trust::Authority(read.map_err(|error| from_variable(error, &path))?))
            }
            None => self.fingerprint.map(Trust::Fingerprint),
        };
        let operator = self.operator.as_ref().map(|folder| {
            let [certificate, key] = ["operator.pem", "operator.key"].map(|file| folder.join(file));
            let read = |path| read_file(path, LIMIT).map_err(|error| from_variable(error, folder));
            let pair = Certificate::from_pem(&read(&certificate)?, &read(&key)?);
            pair.with_context(|| format!("{} and {}", shown(&certificate), shown(&key)))
        });
        Ok(Access::Tls { trust, operator: operator.transpose()? })
    }

    /// The network that reaches `nodes`.
    pub(crate) fn network(
        &self,
        inner: Arc<dyn Network>,
        nodes: &[String],
        home: &HomeArgs,
    ) -> anyhow::Result<Arc<dyn Network>> {
        let (trust, operator) = match self.read(nodes)? {
            Access::Plain => return Ok(Arc::new(Loopback(inner))),
            Access::Tls { trust, operator } => (trust, operator),
        };
        let trust = match trust {
            Some(trust) => trust,
            None => Trust::FirstUse(Arc::new(home.home()?.known_nodes(OnProgress::new(complain)))),
        };
        Ok(Arc::new(Tls::client(inner, trust, operator)?))
    }
}
