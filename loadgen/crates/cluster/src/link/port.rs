//! A port of the link proxy. It refuses connections while its node is down, as the node's own port does: that is how the
//! other nodes learn of a death without a timeout.

use std::{future::pending, io, net::SocketAddr};

use futures_util::future::select_all;
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    time::sleep,
};

use super::{ACCEPT_PAUSE, Lane};

const BACKLOG: u32 = 1024;

/// A port that stands for that of a node.
#[derive(Debug)]
pub struct Port {
    address: SocketAddr,
    /// Keeps other programs from getting the port while nothing listens.
    _reserved: TcpSocket,
    listener: Option<TcpListener>,
    /// The lanes from its callers.
    lanes: Vec<Lane>,
}

fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

impl Port {
    /// Listens at `address`, whose port may be 0.
    ///
    /// # Errors
    /// If the port is taken, or the address is not one of this machine.
    pub fn open(address: SocketAddr, lanes: Vec<Lane>) -> io::Result<Self> {
        let reserved = bind(address)?;
        let address = reserved.local_addr()?;
        Ok(Self { address, listener: Some(bind(address)?.listen(BACKLOG)?), _reserved: reserved, lanes })
    }

    /// The address at which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The next caller, with its address.
    pub async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            let shapes =
                Vec::from_iter(self.lanes.iter_mut().map(|lane| lane.shape.borrow_and_update().clone()));
            // No refusal comes through a silent cut.
            if shapes.iter().any(|shape| shape.is_refused) && shapes.iter().all(|shape| shape.cuts == 0) {
                self.listener = None;
            } else if self.listener.is_none() {
                self.listener = bind(self.address).and_then(|socket| socket.listen(BACKLOG)).ok();
                if self.listener.is_none() {
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            }
            let accepted = async {
                match &self.listener {
                    Some(listener) => listener.accept().await,
                    None => pending().await,
                }
            };
            let changed = async {
                let changes =
                    Vec::from_iter(self.lanes.iter_mut().map(|lane| Box::pin(lane.shape.changed())));
                if changes.is_empty() || select_all(changes).await.0.is_err() {
                    pending::<()>().await;
                }
            };
            tokio::select! {
                biased;
                () = changed => {}
                accepted = accepted => match accepted {
                    Ok(caller) => return caller,
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
            }
        }
    }
}
