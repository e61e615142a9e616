//! Carries the run's own connections to the nodes through a pod, since the addresses of a cluster are rarely routed outside it.
//!
//! Each frame has the number of its connection. The first one has the address, and an empty one ends a direction.

use std::{
    collections::HashMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    process::ExitCode,
    sync::Arc,
};

use bytes::{Buf as _, Bytes};
use futures_util::{SinkExt as _, StreamExt as _};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    task::JoinSet,
};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

/// One end of a tunnel.
struct End {
    frames: UnboundedSender<Bytes>,
    /// The number of the last connection, and where the data of each goes.
    connections: Mutex<(u64, HashMap<u64, UnboundedSender<Bytes>>)>,
}

impl End {
    /// Also returns the future that carries its frames. It calls `accept` with each connection that the other end opens.
    fn new(
        reader: impl AsyncRead + Unpin,
        writer: impl AsyncWrite + Unpin,
        accept: fn(Arc<Self>, u64, Bytes),
    ) -> (Arc<Self>, impl Future<Output = ()>) {
        let (frames, mut outgoing) = unbounded_channel();
        let this = Arc::new(Self { frames, connections: Mutex::default() });
        let end = this.clone();
        let sending = async move {
            let mut writer = FramedWrite::new(writer, LengthDelimitedCodec::new());
            while let Some(frame) = outgoing.recv().await
                && writer.send(frame).await.is_ok()
            {}
        };
        let receiving = async move {
            let mut reader = FramedRead::new(reader, LengthDelimitedCodec::new());
            while let Some(Ok(mut frame)) = reader.next().await
                && let Ok(number) = frame.try_get_u64()
            {
                let connections = end.connections.lock();
                match connections.1.get(&number) {
                    // It may just have ended.
                    Some(connection) => _ = connection.send(frame.freeze()),
                    None if number > connections.0 => {
                        drop(connections);
                        accept(end.clone(), number, frame.freeze());
                    }
                    None => {}
                }
            }
            end.connections.lock().1.clear();
        };
        let carrying = async move {
            tokio::select! {
                () = sending => {}
                () = receiving => {}
            }
        };
        (this, carrying)
    }

    fn send(&self, number: u64, data: &[u8]) {
        // If the tunnel has ended, so do its connections.
        let _ = self.frames.send([&number.to_be_bytes(), data].concat().into());
    }

    /// Registers a connection: the next one, which leads to this address, or else the one that the other end has opened.
    fn open(&self, to: Result<&str, u64>) -> (u64, UnboundedReceiver<Bytes>) {
        let ((sender, incoming), (last, all)) = (unbounded_channel(), &mut *self.connections.lock());
        *last = to.err().unwrap_or(*last + 1);
        all.insert(*last, sender);
        to.into_iter().for_each(|address| self.send(*last, address.as_bytes()));
        (*last, incoming)
    }

    async fn pump(&self, number: u64, mut incoming: UnboundedReceiver<Bytes>, stream: io::Result<TcpStream>) {
        if let Ok(mut stream) = stream.and_then(|stream| stream.set_nodelay(true).map(|()| stream)) {
            let (mut reader, mut writer) = stream.split();
            let up = async {
                let mut data = vec![0; 32 << 10];
                while let Ok(length @ 1..) = reader.read(&mut data).await {
                    self.send(number, &data[..length]);
                }
                self.send(number, &[]);
            };
            let down = async {
                while let Some(data) = incoming.recv().await.filter(|data| !data.is_empty())
                    && writer.write_all(&data).await.is_ok()
                {}
                // It may have been reset.
                let _ = writer.shutdown().await;
            };
            tokio::join!(up, down);
        } else {
            self.send(number, &[]);
        }
        self.connections.lock().1.remove(&number);
    }
}

/// The run's end. Dropping it closes all ports and connections.
pub(super) struct Tunnel {
    end: Arc<End>,
    tasks: JoinSet<()>,
}

impl Tunnel {
    pub(super) fn new(
        reader: impl AsyncRead + Send + Unpin + 'static,
        writer: impl AsyncWrite + Send + Unpin + 'static,
    ) -> Self {
        let ((end, carrying), mut tasks) = (End::new(reader, writer, |_, _, _| {}), JoinSet::new());
        tasks.spawn(carrying);
        Self { end, tasks }
    }

    /// Returns an address on loopback that leads to this one of the cluster.
    pub(super) async fn forward(&mut self, address: String) -> io::Result<SocketAddr> {
        let (listener, end) = (TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?, self.end.clone());
        let local = listener.local_addr()?;
        self.tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let ((number, incoming), end) = (end.open(Ok(&address)), end.clone());
                connections.spawn(async move { end.pump(number, incoming, Ok(stream)).await });
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(local)
    }
}

async fn serve(reader: impl AsyncRead + Unpin, writer: impl AsyncWrite + Unpin) {
    let accept = |end: Arc<End>, number, address: Bytes| {
        let (_, incoming) = end.open(Err(number));
        let address = String::from_utf8_lossy(&address).into_owned();
        tokio::spawn(async move { end.pump(number, incoming, TcpStream::connect(address).await).await });
    };
    End::new(reader, writer, accept).1.await;
}

/// The main function of the end in the pod.
pub fn main() -> ExitCode {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
        return ExitCode::FAILURE;
    };
    runtime.block_on(serve(tokio::io::stdin(), tokio::io::stdout()));
    // The thread that reads standard input cannot be cancelled.
    runtime.shutdown_background();
    ExitCode::SUCCESS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connections_share_a_tunnel_and_one_that_is_refused_ends_alone() {
        let [(reader, writer), far] = <[_; 2]>::from(tokio::io::duplex(1000)).map(tokio::io::split);
        tokio::spawn(serve(far.0, far.1));
        let (server, mut tunnel) =
            (TcpListener::bind("127.0.0.1:0").await.unwrap(), Tunnel::new(reader, writer));
        let mut connect =
            async |address: String| TcpStream::connect(tunnel.forward(address).await.unwrap()).await.unwrap();
        let mut open = connect(server.local_addr().unwrap().to_string()).await;
        assert_eq!(connect("127.0.0.1:1".to_owned()).await.read(&mut [0]).await.unwrap(), 0);
        let (sent, mut received) = (vec![7; 100_000], Vec::new());
        open.write_all(&sent).await.and(open.shutdown().await).unwrap();
        let (mut accepted, _) = server.accept().await.unwrap();
        accepted.read_to_end(&mut received).await.and(accepted.write_all(b"!").await).unwrap();
        assert_eq!((received == sent, open.read_u8().await.unwrap()), (true, b'!'));
    }
}
