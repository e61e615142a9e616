//! TLS 1.3: with the certificates of a cluster's authority for nodes, and with users' keys for [`peer`]s.

pub mod peer;

pub use veil_env::network::tls::{
    AuthorityCertificate, Certificate, KnownNodes, NodeTls, Tls, TlsError, Trust, Untrusted,
};
