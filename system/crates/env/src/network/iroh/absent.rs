//! Stands in for iroh in programs that were built without it.

use std::{
    io,
    net::{IpAddr, SocketAddr},
};

use futures_util::future::BoxFuture;

use super::Relay;
use crate::network::{BoxedStream, Listener, Opening};

/// Has no values.
#[derive(Debug, Clone)]
pub enum IrohListener {}

fn absent() -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, "this program was built without it (cargo: --features iroh)")
}

impl IrohListener {
    /// Fails.
    ///
    /// # Errors
    /// Always.
    pub async fn open(_listening: SocketAddr, _relay: &Relay) -> io::Result<Self> {
        Err(absent())
    }

    /// Cannot be called.
    pub fn address(&self, _own: &[IpAddr]) -> Option<String> {
        match *self {}
    }

    /// Cannot be called.
    pub async fn close(&self) {
        match *self {}
    }
}

impl Listener for IrohListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        match *self {}
    }

    fn local_address(&self) -> String {
        match *self {}
    }
}

/// Fails.
///
/// # Errors
/// Always.
pub async fn dial(_address: &str) -> io::Result<BoxedStream> {
    Err(absent())
}
