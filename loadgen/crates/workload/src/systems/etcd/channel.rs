//! gRPC to one member of etcd.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::{BufMut as _, Bytes, BytesMut};
use http_body_util::{BodyExt as _, Full};
use hyper::{
    HeaderMap, Request,
    client::conn::http2::{SendRequest, handshake},
    header::{CONTENT_TYPE, TE},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::sync::Mutex;
use veil_env::network::Network;

use super::message::Message;
use crate::systems::AttemptError;

/// The number of connections to each member. A member reads each of them in a separate thread.
const CONNECTIONS: usize = 4;
/// The size of the header before each message, bytes. It says whether the message is compressed, and how long it is.
const HEAD: usize = 5;
/// The codes of gRPC with which a member refuses a request before it does anything: invalid argument, permission denied,
/// failed precondition, out of range, unimplemented, unauthenticated.
const REFUSED: [&str; 6] = ["3", "7", "9", "11", "12", "16"];
/// Resource exhausted. A transaction that gets this for lack of space may have been applied.
const EXHAUSTED: &str = "8";

type Sender = SendRequest<Full<Bytes>>;

/// Connections to a member, opened when they are first needed.
pub(super) struct Channel {
    network: Arc<dyn Network>,
    address: String,
    connections: [Mutex<Option<Sender>>; CONNECTIONS],
    next: AtomicUsize,
}

impl Channel {
    pub(super) fn new(network: Arc<dyn Network>, address: String) -> Self {
        Self { network, address, connections: Default::default(), next: AtomicUsize::new(0) }
    }

    /// Calls a method, such as `etcdserverpb.KV/Range`, and returns the answer.
    pub(super) async fn call(&self, method: &str, request: &Message) -> Result<Bytes, AttemptError> {
        let request = self.request(method, request).map_err(not_done)?;
        let mut sender = self.sender().await?;
        let unknown = |error: hyper::Error| AttemptError::Unknown(error.to_string());
        let response = sender.send_request(request).await.map_err(unknown)?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(unknown)?;
        // An answer without a message has its status in the headers.
        status(body.trailers().unwrap_or(&head.headers))?;
        let mut message = body.to_bytes();
        match message.len() < HEAD {
            true => Err(AttemptError::Unknown("an answer without a message".to_owned())),
            false => Ok(message.split_off(HEAD)),
        }
    }

    fn request(&self, method: &str, message: &Message) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
        let message = message.as_bytes();
        let mut body = BytesMut::with_capacity(HEAD + message.len());
        body.put_u8(0);
        body.put_u32(message.len() as u32);
        body.put_slice(message);
        Request::post(format!("http://{}/{method}", self.address))
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .body(Full::new(body.freeze()))
    }

    /// Returns the connections in turn.
    async fn sender(&self) -> Result<Sender, AttemptError> {
        let place = self.next.fetch_add(1, Ordering::Relaxed) % CONNECTIONS;
        let mut connection = self.connections[place].lock().await;
        if let Some(sender) = connection.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }
        let stream = self.network.dial(&self.address).await.map_err(not_done)?;
        let connecting = handshake(TokioExecutor::new(), TokioIo::new(stream));
        let (sender, connected) = connecting.await.map_err(not_done)?;
        // This task ends with the connection.
        tokio::spawn(connected);
        *connection = Some(sender.clone());
        Ok(sender)
    }
}

/// An error before anything was sent.
fn not_done(error: impl ToString) -> AttemptError {
    AttemptError::NotDone(error.to_string())
}

/// Checks the status of an answer.
fn status(headers: &HeaderMap) -> Result<(), AttemptError> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (code, reason) = (text("grpc-status"), text("grpc-message").to_owned());
    match code {
        "0" => Ok(()),
        code if REFUSED.contains(&code) => Err(AttemptError::NotDone(reason)),
        EXHAUSTED if reason.contains("too many requests") => Err(AttemptError::NotDone(reason)),
        _ => Err(AttemptError::Unknown(reason)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_says_whether_the_request_may_have_been_carried_out() {
        let error_of = |code: &'static str, message: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-status", code.parse().unwrap());
            headers.insert("grpc-message", message.parse().unwrap());
            status(&headers)
        };
        assert_eq!(error_of("0", ""), Ok(()));
        let many = "etcdserver: too many requests";
        assert_eq!(error_of("8", many), Err(AttemptError::NotDone(many.to_owned())));
        let late = "etcdserver: request timed out";
        assert_eq!(error_of("14", late), Err(AttemptError::Unknown(late.to_owned())));
        assert!(matches!(status(&HeaderMap::new()), Err(AttemptError::Unknown(_))));
    }

    #[test]
    fn a_lack_of_space_leaves_the_outcome_open() {
        let exhausted = |message: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-status", "8".parse().unwrap());
            headers.insert("grpc-message", message.parse().unwrap());
            status(&headers)
        };
        assert!(matches!(
            exhausted("etcdserver: mvcc: database space exceeded"),
            Err(AttemptError::Unknown(_))
        ));
        assert!(matches!(exhausted("etcdserver: too many requests"), Err(AttemptError::NotDone(_))));
    }
}
