//! The certificates and keys that identify the nodes of a run and the run itself. They are generated for each run.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_cluster::{
    DriverError,
    access::{NodeAccess, OperatorFiles, Security},
    error::LocalError,
    link::OUTSIDE,
};
use veil_config::TlsFiles;
use veil_crypto::identity::{Authority, AuthorityError, CertificateRole, Issued, Validity};
use veil_env::{Entropy, network::Network};
use veil_types::NodeId;
use veil_wire::tls::{AuthorityCertificate, Certificate, NodeTls, Tls, TlsError};

use crate::key::{ClusterKey, write_readable};

/// How long certificates are valid: long enough to use the nodes' data later.
const VALID: Duration = Duration::from_secs(365 * 24 * 3600);

/// The name of the authority's certificate in the folder of the cluster's key.
const AUTHORITY: &str = "ca.pem";

/// The cluster's key and, if the nodes use TLS, a certificate and key for each of them.
#[derive(Debug)]
pub struct Credentials {
    key: ClusterKey,
    tls: Option<TlsSide>,
}

/// The run's own certificate, and how it verifies the nodes.
#[derive(Debug)]
struct TlsSide {
    /// The authority's certificate, as PEM. Its key is discarded once all nodes have certificates.
    authority: String,
    operator: Certificate,
    operator_files: OperatorFiles,
    /// The certificate of a nonexistent node, because only nodes can probe the links between nodes.
    probe: NodeTls,
}

impl Credentials {
    /// Generates all keys and certificates, and writes the files that nodes need beside their folders.
    pub fn create(
        nodes: &Path,
        ids: impl IntoIterator<Item = NodeId>,
        tls: bool,
        keep: bool,
    ) -> Result<Self, DriverError> {
        let key = ClusterKey::create(nodes, keep)?;
        let tls = if tls { Some(TlsSide::create(&key, ids)?) } else { None };
        Ok(Self { key, tls })
    }

    /// The file of the cluster's key.
    pub fn cluster_key(&self) -> PathBuf {
        self.key.path()
    }

    /// Whether nodes use TLS.
    pub fn speaks_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// The files of a node's certificate, key and authority, in this order.
    pub fn files(&self, node: NodeId) -> [PathBuf; 3] {
        names(node).map(|name| self.key.folder().join(name))
    }

    /// The TLS settings in a node's configuration, relative to the folder of the node.
    pub fn for_config(&self, node: NodeId) -> Option<TlsFiles> {
        let [certificate, key, authority] =
            names(node).map(|name| ClusterKey::from_node().with_file_name(name));
        self.speaks_tls().then_some(TlsFiles { certificate, key, authority })
    }

    /// Wraps a network in TLS as nodes use it among themselves.
    pub fn as_a_node(&self, inner: Arc<dyn Network>) -> Arc<dyn Network> {
        match self.tls.as_ref().map(|side| Tls::cluster(inner.clone(), &side.probe)) {
            Some(Ok(tls)) => Arc::new(tls),
            // This cannot fail, because it was tested when the certificates were created.
            Some(Err(_)) | None => inner,
        }
    }

    /// How nodes are reached from outside. Beyond loopback, they admit users by invitation, so the operator registers them.
    pub fn access(
        &self,
        routes: impl IntoIterator<Item = (String, String)>,
        is_on_loopback: bool,
    ) -> NodeAccess {
        let routes = routes.into_iter().collect();
        match &self.tls {
            None => NodeAccess { routes, ..NodeAccess::plain() },
            Some(side) => NodeAccess {
                routes,
                security: Security::Authority(side.authority.clone()),
                operator: Some(side.operator.clone()),
                registrar: (!is_on_loopback).then(|| side.operator_files.clone()),
            },
        }
    }
}

fn names(node: NodeId) -> [String; 3] {
    [format!("n{node}.pem"), format!("n{node}.key"), AUTHORITY.to_owned()]
}

impl TlsSide {
    fn create(key: &ClusterKey, ids: impl IntoIterator<Item = NodeId>) -> Result<Self, DriverError> {
        let entropy = Entropy::from_system();
        let now = SystemTime::now();
        let authority = entropy.draw(|random| Authority::generate(random, now)).map_err(made)?;
        let validity = Validity { from: now, length: VALID };
        let issue = |role| entropy.draw(|random| authority.issue(role, random, validity)).map_err(made);
        let pem = authority.to_pem().certificate;
        write_readable(&key.folder().join(AUTHORITY), &pem)?;
        for id in ids {
            let Issued { certificate, key: secret } = issue(CertificateRole::Node(id))?;
            let [certificate_name, key_name, _] = names(id);
            write_readable(&key.folder().join(certificate_name), &certificate)?;
            write_readable(&key.folder().join(key_name), &secret)?;
        }
        let read = |issued: &Issued| {
            Certificate::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).map_err(unusable)
        };
        let probe = read(&issue(CertificateRole::Node(OUTSIDE))?)?;
        let trusted = AuthorityCertificate::from_pem(pem.as_bytes()).map_err(unusable)?;
        let probe = NodeTls::new(trusted, probe, now).map_err(unusable)?;
        let issued = issue(CertificateRole::Operator)?;
        let operator = read(&issued)?;
        let operator_files = OperatorFiles { certificate: issued.certificate, key: issued.key };
        Ok(Self { authority: pem, operator, operator_files, probe })
    }
}

fn made(source: AuthorityError) -> LocalError {
    LocalError::Certificates { reason: source.to_string() }
}

fn unusable(source: TlsError) -> LocalError {
    LocalError::Certificates { reason: source.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_has_a_certificate_and_all_are_gone_with_the_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = folder.path().join("nodes");
        let credentials = Credentials::create(&nodes, 1..=3, true, false).unwrap();
        for id in 1..=3 {
            let [certificate, key, authority] = credentials.files(id);
            let found = TlsFiles { certificate, key, authority };
            found.load().unwrap();
            std::fs::create_dir(nodes.join(format!("n{id}"))).unwrap();
            let TlsFiles { certificate, .. } = credentials.for_config(id).unwrap();
            let seen = std::fs::read(nodes.join(format!("n{id}")).join(certificate)).unwrap();
            assert_eq!(seen, std::fs::read(&found.certificate).unwrap());
        }
        let [certificate, ..] = credentials.files(1);
        drop(credentials);
        assert!(!certificate.exists());

        let plain = Credentials::create(&nodes, 1..=3, false, false).unwrap();
        assert_eq!(plain.for_config(1), None);
        assert!(!plain.files(1)[0].exists());
    }
}
