//! Serves the page on this machine.

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use axum::Router;
use hyper::{
    Request,
    body::Incoming,
    server::conn::http1,
    service::{Service as _, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use veil_crypto::identity::Fingerprint;
use veil_env::network::{Listener, Network as _, Opening, Tcp};
use veil_user::{LoggedIn, UserError};
use veil_wire::{
    connections::{Connections, Entering},
    limits::Limits,
    server::accept,
};

use crate::{
    app::{App, Closed},
    news::News,
    routes::routes,
    session::{access::Access, address::PageAddress, key::PageKey},
};

/// Maximum number of open connections. A further one closes the oldest. A browser opens six for a page.
const CONNECTIONS: usize = 64;
/// How long a client may take to send the headers of a request, and how long a connection may be idle.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Why there is no page.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// No port of this machine can be used.
    #[error("cannot listen on a local port")]
    Listen(#[from] io::Error),
    /// The file with the address of the page cannot be written.
    #[error(transparent)]
    File(#[from] UserError),
}

/// Serves the page of a user's running peer, and calls `on_open` when it can be opened. `news` receives the events of
/// the peer, and `authority` is the fingerprint of the cluster's authority. Never returns unless it fails.
///
/// # Errors
/// If no port can be used, or the file with the address of the page cannot be written.
pub async fn serve(
    me: LoggedIn,
    authority: Option<Fingerprint>,
    news: News,
    on_open: impl FnOnce(&PageAddress),
) -> Result<Infallible, PageError> {
    let (listener, place) = listen().await?;
    let _announced = place.announce(&me.home, &me.user).await?;
    let app = Arc::new(App::new(me, Arc::new(Access::to(&place)), news, authority));
    on_open(&place);
    tokio::join!(serve_all(listener, routes(app.clone())), app.pictures.keep_expiring());
    std::future::pending().await
}

/// Listens at a free port of this machine.
pub(crate) async fn listen() -> io::Result<(Box<dyn Listener>, PageAddress)> {
    let listener = Tcp::default().listen("127.0.0.1:0").await?;
    let port = listener.local_address().rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    let port = port.ok_or_else(|| io::Error::from(io::ErrorKind::AddrNotAvailable))?;
    Ok((listener, PageAddress { port, key: PageKey::draw() }))
}

pub(crate) async fn serve_all(listener: Box<dyn Listener>, routes: Router) {
    let limits =
        Limits { connections: CONNECTIONS, connections_per_address: CONNECTIONS, ..Limits::default() };
    accept(listener, Connections::within(limits.within_open_files(10)), |opening, _, entering| {
        serve_connection(opening, entering, routes.clone())
    })
    .await;
}

async fn serve_connection(
    opening: Opening,
    entering: Entering,
    routes: Router,
) -> Result<(), ConnectionError> {
    let (stream, _) = opening.await?;
    let Some(mut slot) = entering.enter() else { return Err(ConnectionError::Crowded) };
    let (closed, routes) = (Closed::default(), TowerToHyperService::new(routes));
    let _open = closed.0.clone().drop_guard();
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(closed.clone());
        routes.call(request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service);
    tokio::select! {
        ended = connection => Ok(ended?),
        () = slot.given_up() => Err(ConnectionError::Crowded),
    }
}

/// Why a connection ended early.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    #[error(transparent)]
    Opening(#[from] io::Error),
    #[error(transparent)]
    Broken(#[from] hyper::Error),
    #[error("too many connections are open")]
    Crowded,
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use axum::{Extension, routing::get};
    use tokio::{sync::mpsc, time::timeout};

    use super::*;

    #[tokio::test]
    async fn a_last_answer_is_sent_when_its_connection_is_closed() {
        let ((listener, place), (tell, mut told)) = (listen().await.unwrap(), mpsc::unbounded_channel());
        let last = move |Extension(closed): Extension<Closed>| {
            tell.send(closed).unwrap();
            std::future::ready(Closed::after("farewell"))
        };
        // It would keep its connection, as browsers do.
        let mut browser = std::net::TcpStream::connect(("127.0.0.1", place.port)).unwrap();
        browser.write_all(b"GET / HTTP/1.1\r\nHost: here\r\n\r\n").unwrap();
        tokio::select! {
            () = serve_all(listener, Router::new().route("/", get(last))) => unreachable!(),
            closed = timeout(HEAD_TIMEOUT / 2, async { told.recv().await.unwrap().wait().await }) => closed.unwrap(),
        }
        // The server does not run any more.
        let mut answer = String::new();
        browser.set_read_timeout(Some(HEAD_TIMEOUT)).unwrap();
        browser.read_to_string(&mut answer).unwrap();
        assert!(answer.ends_with("farewell"), "{answer}");
    }
}
