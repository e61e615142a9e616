//! The code that needs iroh.
//!
//! Endpoints only contact their relay, the system's name servers and each other. They neither publish nor look up
//! addresses, because callers know them. Their keys are generated each time, and only prove that an address is correct.

use std::{
    io,
    mem::ManuallyDrop,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use futures_util::future::BoxFuture;
use iroh::{
    Endpoint, EndpointAddr, RelayMode, RelayUrl,
    dns::DnsResolver,
    endpoint::{BindOpts, IncomingAddr, QuicTransportConfig, RecvStream, SendStream, presets},
};
use tokio::{
    io::{Join, join},
    sync::oneshot,
    time::timeout,
};

use super::{Relay, SCHEME};
use crate::{
    executor,
    network::{BoxedStream, Listener, Opening, Standing, Stream, address::check_reachable},
};

/// The protocol, as QUIC names it.
const PROTOCOL: &[u8] = b"veil peer 1";
/// How much data of a stream may be in transit, bytes. It is kept until the other side has received it.
const AHEAD: u32 = 1 << 20;
/// How long to wait for a relay before an address is announced to others.
const RELAY: Duration = Duration::from_secs(5);

/// Accepts streams through iroh. Clones accept from the same endpoint.
#[derive(Debug, Clone)]
pub struct IrohListener(Endpoint);

impl IrohListener {
    /// Opens an endpoint at a UDP port. If no relay answers, this takes a few seconds, and iroh continues to try.
    ///
    /// # Errors
    /// If the port cannot be used.
    pub async fn open(listening: SocketAddr, relay: &Relay) -> io::Result<Self> {
        let relays = match relay {
            Relay::Public => RelayMode::Default,
            Relay::At(at) => RelayMode::custom([url(at)?]),
            Relay::None => RelayMode::Disabled,
        };
        let endpoint = bind(relays, listening, vec![PROTOCOL.to_vec()]).await?;
        if *relay != Relay::None && timeout(RELAY, endpoint.online()).await.is_err() {
            crate::warn!("no relay of iroh answers: peers behind routers cannot reach this one yet");
        }
        Ok(Self(endpoint))
    }

    /// The address that others can [`dial`]: through the relay, or else the UDP port at one of this machine's `own`
    /// addresses. `None` if there is neither at the moment.
    pub fn address(&self, own: &[IpAddr]) -> Option<String> {
        let direct = |bound: SocketAddr| match bound.ip().is_unspecified() {
            true => {
                let own = own.iter().find(|own| own.is_ipv4() == bound.is_ipv4())?;
                Some(SocketAddr::new(*own, bound.port()))
            }
            false => Some(bound),
        };
        let at = match self.0.addr().relay_urls().next() {
            Some(relay) => format!("{}:{}", relay.host_str()?, relay.port_or_known_default()?),
            None => self.0.bound_sockets().into_iter().find_map(direct)?.to_string(),
        };
        Some(format!("{SCHEME}{}@{at}", self.0.id()))
    }

    /// Closes the endpoint and its streams. This takes up to 3 seconds if others do not answer.
    pub async fn close(&self) {
        self.0.close().await;
    }
}

impl Listener for IrohListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            let (incoming, from) = loop {
                let incoming = self.0.accept().await.ok_or(io::ErrorKind::NotConnected)?;
                match incoming.remote_addr() {
                    // The sender address of a packet may be forged. A real caller gets the answer, and proves its
                    // address by calling again.
                    IncomingAddr::Ip(_) if !incoming.remote_addr_validated() => drop(incoming.retry()),
                    IncomingAddr::Ip(address) => break (incoming, address.to_string()),
                    // A caller can have any number of keys. So all callers through a relay share its limits.
                    _ => break (incoming, "relay".to_owned()),
                }
            };
            let opening = async move {
                let connection = incoming.await.map_err(io::Error::other)?;
                let (send, receive) = connection.accept_bi().await?;
                Ok((Box::new(join(receive, send)) as BoxedStream, Standing::Unchecked))
            };
            Ok((Box::pin(opening) as Opening, from))
        })
    }

    fn local_address(&self) -> String {
        self.0.bound_sockets().first().map(ToString::to_string).unwrap_or_default()
    }
}

impl Stream for Join<RecvStream, SendStream> {
    fn move_here(&mut self) -> io::Result<()> {
        // The endpoint does the I/O.
        Ok(())
    }
}

/// Opens a stream to an [address](IrohListener::address), from a new endpoint. A relay in the address learns of this
/// stream, but of no others.
///
/// # Errors
/// If the address is malformed, or nobody answers there.
pub async fn dial(address: &str) -> io::Result<BoxedStream> {
    let bad =
        || io::Error::new(io::ErrorKind::InvalidInput, format!("{address:?} is not an address of iroh"));
    let (to, relays, from) = parse(address).ok_or_else(bad)?;
    // iroh logs an error if an endpoint is dropped before it is closed. So it is not dropped if the program ends
    // earlier.
    let endpoint = ManuallyDrop::new(bind(relays, SocketAddr::new(from, 0), Vec::new()).await?);
    let (mut tell, opened) = oneshot::channel();
    executor::spawn(async move {
        let opening = async {
            let connection = endpoint.connect(to, PROTOCOL).await.map_err(io::Error::other)?;
            let (send, receive) = connection.open_bi().await?;
            Ok((Box::new(join(receive, send)) as BoxedStream, connection.weak_handle()))
        };
        tokio::select! {
            opened = opening => match opened {
                Ok((stream, connection)) => {
                    let closed = connection.closed();
                    // The receiver of the stream closes the connection by dropping it.
                    drop(tell.send(Ok(stream)));
                    closed.await;
                }
                Err(error) => drop(tell.send(Err(error))),
            },
            () = tell.closed() => {}
        }
        endpoint.close().await;
        drop(ManuallyDrop::into_inner(endpoint));
    });
    opened.await.map_err(io::Error::other)?
}

/// The parts of an address: the endpoint, the relays that are needed to reach it, and the local address from which it
/// is reached.
fn parse(address: &str) -> Option<(EndpointAddr, RelayMode, IpAddr)> {
    let (id, at) = address.strip_prefix(SCHEME)?.split_once('@')?;
    check_reachable(at).ok()?;
    let to = EndpointAddr::new(id.parse().ok()?);
    let anywhere = IpAddr::V6(Ipv6Addr::UNSPECIFIED);
    match at.parse::<SocketAddr>() {
        Ok(at) => {
            let from = if at.ip().is_loopback() { at.ip() } else { anywhere };
            Some((to.with_ip_addr(at), RelayMode::Disabled, from))
        }
        Err(_) => {
            let relay = url(at).ok()?;
            Some((to.with_relay_url(relay.clone()), RelayMode::custom([relay]), anywhere))
        }
    }
}

/// The URL of the relay at this address.
fn url(at: &str) -> io::Result<RelayUrl> {
    check_reachable(at).map_err(io::Error::other)?;
    format!("https://{at}").parse().map_err(io::Error::other)
}

async fn bind(relays: RelayMode, at: SocketAddr, protocols: Vec<Vec<u8>>) -> io::Result<Endpoint> {
    // Each connection has one stream. Further ones would use memory before anybody reads them.
    let transport = QuicTransportConfig::builder()
        .max_concurrent_bidi_streams(1_u8.into())
        .max_concurrent_uni_streams(0_u8.into())
        .datagram_receive_buffer_size(None)
        .stream_receive_window(AHEAD.into())
        .send_window(AHEAD.into())
        .build();
    let builder = Endpoint::builder(presets::Minimal)
        .relay_mode(relays)
        .transport_config(transport)
        .dns_resolver(DnsResolver::builder().with_system_defaults().disable_fallback().build())
        .alpns(protocols)
        .clear_ip_transports();
    let builder = match at {
        // iroh needs a socket for each version of IP. Some machines have no IPv6.
        SocketAddr::V6(any) if any.ip().is_unspecified() => builder
            .bind_addr(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), at.port()))
            .and_then(|builder| builder.bind_addr_with_opts(at, BindOpts::default().set_is_required(false))),
        at => builder.bind_addr(at),
    };
    builder.map_err(io::Error::other)?.bind().await.map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Some public key.
    const ID: &str = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";

    #[test]
    fn an_address_names_the_endpoint_and_its_relay_or_its_port() {
        let (to, relays, _) = parse(&format!("iroh:{ID}@relay.example.org:443")).unwrap();
        let relay: RelayUrl = "https://relay.example.org/".parse().unwrap();
        assert_eq!((to.id.to_string(), relays), (ID.to_owned(), RelayMode::custom([relay.clone()])));
        assert_eq!(to.relay_urls().collect::<Vec<_>>(), [&relay]);
        let (to, relays, from) = parse(&format!("iroh:{ID}@127.0.0.1:7300")).unwrap();
        assert_eq!((relays, from), (RelayMode::Disabled, IpAddr::V4(Ipv4Addr::LOCALHOST)));
        assert_eq!(to.ip_addrs().collect::<Vec<_>>(), [&"127.0.0.1:7300".parse().unwrap()]);
    }

    #[tokio::test]
    async fn what_strangers_announce_is_an_error_if_it_is_no_address() {
        for bad in [
            "iroh:",
            "iroh:@",
            "iroh:7@relay.example.org:443",
            &format!("iroh:{ID}"),
            &format!("iroh:{ID}@"),
            &format!("iroh:{ID}@relay.example.org"),
            &format!("iroh:{ID}@192.0.2.7:0"),
            &format!("iroh:{ID}@relay.example.org/path:443"),
            &format!("iroh:{ID}@a@relay.example.org:443"),
        ] {
            let refused = dial(bad).await.err().unwrap();
            assert_eq!(refused.kind(), io::ErrorKind::InvalidInput, "{bad}");
        }
    }
}
