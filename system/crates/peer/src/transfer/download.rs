//! Receives pieces from one source.

use std::{mem, sync::Arc};

use bytes::Bytes;
use tokio::{task::JoinHandle, time::timeout};
use veil_crypto::{identity::PublicKey, seal::SignedBlock};
use veil_env::executor::spawn_blocking;
use veil_types::ImageId;

use super::{
    PartialError, Source, SourceError, TransferRefusal,
    incoming::Incoming,
    partial::{Description, PartialFile, StoreError},
    protocol::{MAX_RANGES, Request, SourceAnswer, Want},
    source::Connection,
};

/// Pieces that are being written. Their memory comes back with the result.
type Writing = JoinHandle<(Incoming, Result<(), StoreError>)>;

/// Why a download ended early.
#[derive(Debug)]
pub enum Ended {
    /// The source is to blame, or its connection.
    Source(SourceError),
    /// The file cannot be written. Another source would not help.
    File(PartialError),
}

impl<E: Into<SourceError>> From<E> for Ended {
    fn from(error: E) -> Self {
        Self::Source(error.into())
    }
}

/// One of several sources of a file.
pub struct Download<'a> {
    /// The file to download.
    pub wanted: &'a Wanted,
    /// The partial file to which it is written.
    pub partial: &'a Arc<PartialFile>,
    /// The peer that is asked.
    pub source: &'a dyn Source,
    /// The index of the source in the list of all sources.
    pub number: usize,
    /// How many others are asked at the same time.
    pub turn: usize,
    /// How long the source may take to connect.
    pub timeout: std::time::Duration,
    /// Is called when pieces were written.
    pub on_progress: &'a (dyn Fn() + Sync),
}

impl Download<'_> {
    /// Requests what is missing, until nothing is.
    pub async fn run(&self) -> Result<(), Ended> {
        let connection = self.connect().await?;
        let was_used = connection.was_used;
        match self.run_on(connection).await {
            // A router may have forgotten the idle connection, which says nothing about the source.
            Err(Ended::Source(error)) if was_used && error.is_break() => {
                self.run_on(self.connect().await?).await
            }
            ended => ended,
        }
    }

    async fn connect(&self) -> Result<Connection, SourceError> {
        let connecting = timeout(self.timeout, self.source.connect()).await;
        connecting.map_err(|_| SourceError::Silent(self.timeout))?
    }

    async fn run_on(&self, mut connection: Connection) -> Result<(), Ended> {
        while let Some(order) = self.partial.order(self.turn, MAX_RANGES) {
            let Wanted { image, ref permit, .. } = *self.wanted;
            let want = order.root.map_or(Want::Described, Want::Pieces);
            let request = Request { image, permit: permit.clone(), want, pieces: order.pieces };
            let length = match (connection.ask(&request).await?, order.root) {
                (SourceAnswer::Refused(refusal), _) => return Err(refusal.into()),
                (SourceAnswer::Described { manifest, hashes }, None) => {
                    let length = self.admit(manifest.check(image, self.partial.signer.as_ref())?.length)?;
                    let described = Description::new(manifest, &hashes).ok_or(SourceError::Hashes)?;
                    let partial = self.partial.clone();
                    if !blocking(move || partial.describe(described)).await?.map_err(Ended::File)? {
                        return Err(TransferRefusal::OtherVersion.into());
                    }
                    length
                }
                (SourceAnswer::Follows, Some(_)) => {
                    self.admit(self.partial.progress().map_or(0, |(_, total)| total))?
                }
                _ => {
                    return Err(
                        SourceError::Garbage("this is not an answer to the request".to_owned()).into()
                    );
                }
            };
            let pieces = request.pieces_of(length).unwrap_or_default();
            self.receive(&mut connection, &pieces, length).await?;
        }
        self.source.keep(connection);
        Ok(())
    }

    fn admit(&self, length: u64) -> Result<u64, Ended> {
        if !self.source.admits(length) {
            return Err(Ended::File(PartialError::Full));
        }
        self.partial.claim_room(length).map_err(Ended::File)?;
        Ok(length)
    }

    /// Receives these pieces.
    async fn receive(&self, connection: &mut Connection, pieces: &[u32], length: u64) -> Result<(), Ended> {
        let mut writing = None;
        let received = self.receive_and_write(connection, pieces, length, &mut writing).await;
        // Pieces that were received earlier may reveal more about the source.
        if let Some(writing) = writing {
            self.written(writing).await?;
        }
        received
    }

    /// While pieces are written, the next ones arrive.
    async fn receive_and_write(
        &self,
        connection: &mut Connection,
        mut pieces: &[u32],
        length: u64,
        writing: &mut Option<Writing>,
    ) -> Result<(), Ended> {
        let mut spare = Incoming::default();
        while !pieces.is_empty() {
            let mut incoming = mem::take(&mut spare);
            let received = incoming.receive(connection, pieces, length).await;
            pieces = &pieces[incoming.pieces().len()..];
            if let Some(earlier) = writing.take() {
                spare = self.written(earlier).await?;
            }
            let (partial, number) = (self.partial.clone(), self.number);
            *writing = Some(spawn_blocking(move || {
                let stored = partial.store(number, incoming.pieces(), incoming.bytes());
                (incoming, stored)
            }));
            received?;
        }
        Ok(())
    }

    /// Waits until pieces are written, and returns their memory.
    async fn written(&self, writing: Writing) -> Result<Incoming, Ended> {
        let written = writing.await.map_err(std::io::Error::other).map_err(PartialError::from);
        let (incoming, stored) = written.map_err(Ended::File)?;
        match stored {
            Ok(()) => {
                (self.on_progress)();
                Ok(incoming)
            }
            Err(StoreError::WrongBytes { piece }) => Err(SourceError::WrongBytes { piece }.into()),
            Err(StoreError::File(error)) => Err(Ended::File(error)),
        }
    }
}

/// Runs work that blocks.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Ended> {
    let done = spawn_blocking(work).await.map_err(std::io::Error::other);
    done.map_err(|error| Ended::File(error.into()))
}

/// The file that is wanted, and the right to have it.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// The image whose file is fetched.
    pub image: ImageId,
    /// The public key of its owner, who signed the manifest.
    pub owner: PublicKey,
    /// Shows the sources that the caller may have the file. At most [`MAX_PERMIT`](super::MAX_PERMIT) bytes.
    pub permit: Bytes,
    /// The present permission block, from the cluster. The finished file contains it.
    pub block: SignedBlock,
}
