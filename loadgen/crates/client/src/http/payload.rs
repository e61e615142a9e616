//! The body of a request. The files in it are in memory once, however many requests and clients send them.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    path::{Path, PathBuf},
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll},
};

use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;

/// The parts of a body, none of which is empty. A clone shares them.
#[derive(Debug, Clone, Default)]
pub(super) struct Payload {
    parts: Arc<[Bytes]>,
    /// How many of them have been sent.
    sent: usize,
}

impl Payload {
    pub(super) fn parts(&self) -> &[Bytes] {
        &self.parts[self.sent..]
    }

    pub(super) fn len(&self) -> usize {
        self.parts().iter().map(Bytes::len).sum()
    }

    /// Its first part, which is all of it, or the fields of a form with files.
    pub(super) fn start(&self) -> &[u8] {
        self.parts().first().map_or(&[], |part| part)
    }
}

impl<T: Into<Bytes>> FromIterator<T> for Payload {
    fn from_iter<I: IntoIterator<Item = T>>(parts: I) -> Self {
        Self { parts: parts.into_iter().map(Into::into).filter(|part| !part.is_empty()).collect(), sent: 0 }
    }
}

impl hyper::body::Body for Payload {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let next = self.parts().first().cloned();
        self.sent += usize::from(next.is_some());
        Poll::Ready(next.map(|part| Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        self.parts().is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.len() as u64)
    }
}

/// The content of a file, which is only read if no client of this process has it.
pub(super) fn shared<E>(path: &Path, read: impl FnOnce() -> Result<Vec<u8>, E>) -> Result<Bytes, E> {
    static FILES: Mutex<BTreeMap<PathBuf, Weak<Vec<u8>>>> = Mutex::new(BTreeMap::new());
    struct Content(Arc<Vec<u8>>);
    impl AsRef<[u8]> for Content {
        fn as_ref(&self) -> &[u8] {
            &self.0
        }
    }
    let mut files = FILES.lock();
    let content = files.get(path).and_then(Weak::upgrade).map_or_else(|| read().map(Arc::new), Ok)?;
    files.insert(path.to_owned(), Arc::downgrade(&content));
    Ok(Bytes::from_owner(Content(content)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_once_while_anybody_has_it() {
        let read =
            |content: &str| shared(Path::new("video"), || Ok::<_, Infallible>(content.into())).unwrap();
        let first = read("first");
        assert_eq!(read("second").as_ptr(), first.as_ptr());
        drop(first);
        assert_eq!(read("third"), "third");
    }
}
