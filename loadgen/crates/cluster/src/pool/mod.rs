//! The pool of load generators. A run only needs two byte streams from each of them, and a notification when it ends.
//! It does not matter whether it is a process or a container.

mod part;

use std::{io, path::Path};

use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    process::Child,
    task::JoinSet,
};

pub use self::part::{NoSuchPart, Part};

/// A way of starting load generators.
pub trait Launcher: Send + Sync {
    /// Starts the load generator of a part. It records in the existing folder `out`.
    fn launch<'a>(&'a self, part: Part, out: &'a Path) -> BoxFuture<'a, io::Result<Launched>>;
}

/// A generator that was started.
pub struct Launched {
    /// Orders to the generator. Closing this stream ends it.
    pub orders: Box<dyn AsyncWrite + Send + Unpin>,
    /// Reports from the generator.
    pub reports: Box<dyn AsyncRead + Send + Unpin>,
    /// The process or container that they belong to.
    pub handle: Box<dyn Handle>,
}

/// A handle to a running generator. Dropping it together with the streams ends the generator.
pub trait Handle: Send {
    /// Waits until it has ended, and says how.
    fn ended(&mut self) -> BoxFuture<'_, String>;

    /// Whether it reads the same clock as this machine. If not, the clocks are compared.
    fn shares_clock(&self) -> bool {
        true
    }
}

impl Handle for JoinSet<Option<String>> {
    fn ended(&mut self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            match self.join_next().await {
                Some(Ok(error)) => error.unwrap_or_else(|| "it is done".to_owned()),
                // A bug in this program.
                Some(Err(failed)) if failed.is_panic() => std::panic::resume_unwind(failed.into_panic()),
                Some(Err(_)) | None => "it was cancelled".to_owned(),
            }
        })
    }
}

impl Handle for Child {
    fn ended(&mut self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            match self.wait().await {
                Ok(status) => status.to_string(),
                Err(error) => error.to_string(),
            }
        })
    }
}
