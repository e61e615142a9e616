//! Receives and decompresses the bodies of responses, in bounded memory.

use std::{io::Read, sync::Arc};

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use futures_util::FutureExt as _;
use http_body_util::BodyExt as _;
use hyper::{
    body::Incoming,
    header::{CONTENT_ENCODING, LOCATION},
    http::response::Parts,
};
use ruzstd::decoding::StreamingDecoder;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::unconstrained,
};

use super::{cookies::Jar, origin::describe, trace::Trace};
use crate::MAX_ANSWER;

/// The encodings that can be decompressed.
pub(super) const ENCODINGS: &str = "gzip, deflate, br, zstd";
/// Each response may take so many bytes without asking. No more is kept of an error that no rule reads.
pub(super) const SMALL: usize = 16 << 10;
/// What all responses together may take beyond that, bytes.
pub(super) const BUDGET: usize = 128 << 20;

/// A response.
pub(super) struct Reply {
    /// With the trailers among the headers.
    pub(super) head: Parts,
    /// That of a success is only kept if it was asked for.
    pub(super) body: Vec<u8>,
    /// Where redirects have led, and the cookies that they have set.
    pub(super) redirected: Option<(String, Jar)>,
    is_decompressed: bool,
    _lease: Lease,
}

/// The memory for bodies.
pub(super) struct Memory {
    bytes: Arc<Semaphore>,
    /// Lets one body exceed the budget. Otherwise, unfinished ones could all wait for each other.
    overdraft: Arc<Semaphore>,
}

#[derive(Default)]
struct Lease {
    bytes: Vec<OwnedSemaphorePermit>,
    overdraft: Option<OwnedSemaphorePermit>,
}

impl Memory {
    pub(super) fn new(bytes: usize) -> Self {
        Self { bytes: Arc::new(Semaphore::new(bytes)), overdraft: Arc::new(Semaphore::new(1)) }
    }

    async fn reserve(&self, bytes: usize, lease: &mut Lease) {
        if lease.overdraft.is_none() {
            tokio::select! {
                biased;
                permit = self.bytes.clone().acquire_many_owned(bytes as u32) => lease.bytes.extend(permit.ok()),
                permit = self.overdraft.clone().acquire_owned() => lease.overdraft = permit.ok(),
            }
        }
    }

    /// Reads a response to its last byte. It is boxed, because several futures pass it on.
    pub(super) async fn receive(
        &self,
        response: hyper::Response<Incoming>,
        keeps_body: bool,
        trace: &mut Trace,
    ) -> Result<Box<Reply>, String> {
        let (mut head, mut incoming) = response.into_parts();
        let (mut body, mut lease) = (Vec::new(), Lease::default());
        let mut allowed = SMALL;
        while let Some(frame) = incoming.frame().await {
            let data = match frame.map_err(|error| describe(&error))?.into_data() {
                Ok(data) => data,
                Err(frame) => {
                    head.headers.extend(frame.into_trailers().unwrap_or_default());
                    continue;
                }
            };
            trace.timing.received_bytes += data.len() as u64;
            let length = body.len() + data.len();
            if keeps_body && length > allowed {
                check_size(length)?;
                let rest = hyper::body::Body::size_hint(&incoming).exact();
                let wanted = length.saturating_add(rest.map_or(length, |rest| rest as usize)).min(MAX_ANSWER);
                let mut reserving = Box::pin(unconstrained(self.reserve(wanted - allowed, &mut lease)));
                if reserving.as_mut().now_or_never().is_none() {
                    trace.end(|timing| &mut timing.receiving_ms);
                    trace.was_held = true;
                    reserving.await;
                    let held = trace.end(|timing| &mut timing.queued_ms);
                    trace.held += held;
                }
                body.reserve_exact(wanted - body.len());
                allowed = wanted;
            }
            if keeps_body || !head.status.is_success() {
                body.extend_from_slice(&data[..data.len().min(allowed - body.len())]);
            }
        }
        trace.end(|timing| &mut timing.receiving_ms);
        Ok(Box::new(Reply { head, body, redirected: None, is_decompressed: false, _lease: lease }))
    }
}

impl Reply {
    /// Where it redirects to.
    pub(super) fn location(&self) -> Option<String> {
        let is_redirect = matches!(self.head.status.as_u16(), 301..=303 | 307 | 308);
        let location = self.head.headers.get(LOCATION).filter(|_| is_redirect)?;
        Some(String::from_utf8_lossy(location.as_bytes()).into_owned())
    }

    /// Whether examining it would hold up other requests.
    pub(super) fn is_large(&self) -> bool {
        self.body.len() > SMALL
            || (self.body.len() > SMALL / 32 && self.head.headers.contains_key(CONTENT_ENCODING))
    }

    /// After an error, the body is empty.
    pub(super) fn decompress(&mut self) -> Result<(), String> {
        if self.is_decompressed {
            return Ok(());
        }
        let encodings =
            self.head.headers.get_all(CONTENT_ENCODING).iter().filter_map(|value| value.to_str().ok());
        for encoding in encodings.flat_map(|value| value.split(',')).rev() {
            self.body = decompress(encoding.trim(), std::mem::take(&mut self.body))?;
        }
        self.is_decompressed = true;
        Ok(())
    }
}

fn check_size(length: usize) -> Result<(), String> {
    match length > MAX_ANSWER {
        true => Err(format!("the response has more than {} MiB", MAX_ANSWER >> 20)),
        false => Ok(()),
    }
}

fn decompress(encoding: &str, body: Vec<u8>) -> Result<Vec<u8>, String> {
    let decoder: Box<dyn Read> = match (&*encoding.to_ascii_lowercase(), &body[..]) {
        (_, []) => return Ok(Vec::new()),
        ("gzip" | "x-gzip", bytes) => Box::new(MultiGzDecoder::new(bytes)),
        // Servers differ in whether this has the header of zlib.
        ("deflate", bytes @ [first, ..]) if first & 0x0f == 8 => Box::new(ZlibDecoder::new(bytes)),
        ("deflate", bytes) => Box::new(DeflateDecoder::new(bytes)),
        ("br", bytes) => Box::new(brotli_decompressor::Decompressor::new(bytes, 4096)),
        ("zstd", bytes) => return unzstd(bytes),
        ("identity" | "", bytes) => return Ok(bytes.to_vec()),
        _ => return Err(format!("the response is encoded with {encoding}; supported are {ENCODINGS}")),
    };
    let mut plain = Vec::new();
    let read = decoder.take(MAX_ANSWER as u64 + 1).read_to_end(&mut plain);
    read.map_err(|error| format!("the response is not valid {encoding}: {error}"))?;
    check_size(plain.len()).map(|()| plain)
}

/// A server that streams may send several frames.
fn unzstd(mut bytes: &[u8]) -> Result<Vec<u8>, String> {
    let invalid = |error: &dyn std::error::Error| format!("the response is not valid zstd: {error}");
    let mut plain = Vec::new();
    while !bytes.is_empty() {
        let frame = StreamingDecoder::new(&mut bytes).map_err(|error| invalid(&error))?;
        frame
            .take((MAX_ANSWER + 1 - plain.len()) as u64)
            .read_to_end(&mut plain)
            .map_err(|error| invalid(&error))?;
        check_size(plain.len())?;
    }
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_frames_of_zstd_are_read() {
        let frame = b"\x28\xb5\x2f\xfd\x00\x58\x11\x00\x00ok";
        assert_eq!(decompress("zstd", frame.repeat(2)).unwrap(), b"okok");
        assert!(decompress("zstd", frame[..8].to_vec()).unwrap_err().contains("not valid zstd"));
    }

    #[test]
    fn only_one_body_at_a_time_exceeds_the_budget() {
        let memory = Memory::new(10);
        let [mut first, mut second] = [Lease::default(), Lease::default()];
        let gets = |lease: &mut Lease| memory.reserve(5, lease).now_or_never().is_some();
        assert!(gets(&mut first) && gets(&mut second) && gets(&mut first) && gets(&mut first));
        assert!(!gets(&mut second));
        drop(first);
        assert!(gets(&mut second));
    }
}
