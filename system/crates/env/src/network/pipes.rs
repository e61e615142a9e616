//! Connections within a process, for tests.

use std::{collections::HashMap, io, sync::Arc};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{io::DuplexStream, sync::mpsc};

use super::{BoxedStream, Listener, Network, Opening, opened};

/// A network of in-memory pipes. Clones are the same network.
#[derive(Debug, Clone, Default)]
pub struct Pipes {
    listeners: Arc<Mutex<HashMap<String, mpsc::Sender<DuplexStream>>>>,
}

/// Capacity of a pipe, bytes. A writer waits while it is full.
const PIPE_CAPACITY: usize = 1 << 20;

impl Network for Pipes {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let listener = self.listeners.lock().get(address).cloned();
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        Box::pin(async move {
            let (near, far) = tokio::io::duplex(PIPE_CAPACITY);
            listener.ok_or_else(refused)?.send(far).await.map_err(|_| refused())?;
            Ok(Box::new(near) as BoxedStream)
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let (sender, incoming) = mpsc::channel(64);
        let mut listeners = self.listeners.lock();
        let address = match address.strip_suffix(":0") {
            Some(host) => format!("{host}:{}", listeners.len() + 1),
            None => address.to_owned(),
        };
        let taken = listeners.get(&address).is_some_and(|earlier| !earlier.is_closed());
        if !taken {
            listeners.insert(address.clone(), sender);
        }
        Box::pin(async move {
            if taken {
                return Err(io::Error::from(io::ErrorKind::AddrInUse));
            }
            Ok(Box::new(PipeListener { address, incoming }) as Box<dyn Listener>)
        })
    }
}

struct PipeListener {
    address: String,
    incoming: mpsc::Receiver<DuplexStream>,
}

impl Listener for PipeListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            match self.incoming.recv().await {
                Some(stream) => Ok((opened(Box::new(stream)), "pipe".to_owned())),
                None => Err(io::Error::from(io::ErrorKind::NotConnected)),
            }
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}
