//! Commands that take several files or images. If one fails, the others are still processed.

use crate::cli::{tell, terminal::print::Unprinted};

/// How many of several things have failed. Each of them was told.
#[must_use]
#[derive(Debug)]
pub(crate) struct Failed {
    count: usize,
    of: usize,
}

impl Failed {
    /// Fails if any of them has failed.
    pub(crate) fn settle(self) -> anyhow::Result<()> {
        let Self { count, of } = self;
        anyhow::ensure!(count == 0, "{count} of {of} failed");
        Ok(())
    }
}

/// Does something with each of these, one after the other, and tells which ones fail. If there is only one, returns its
/// error. Ends early if output cannot be printed, because nobody would learn what was done with the others.
pub(crate) async fn each<T>(
    things: Vec<T>,
    mut act: impl AsyncFnMut(T) -> anyhow::Result<()>,
) -> anyhow::Result<Failed> {
    let mut failed = Failed { count: 0, of: things.len() };
    for thing in things {
        match act(thing).await {
            Ok(()) => {}
            Err(error) if failed.of == 1 || error.is::<Unprinted>() => return Err(error),
            Err(error) => {
                tell(&error);
                failed.count += 1;
            }
        }
    }
    Ok(failed)
}

#[cfg(test)]
mod tests {
    use std::io::{Error, ErrorKind};

    use super::*;

    #[tokio::test]
    async fn what_fails_does_not_hold_up_the_others() {
        let mut done = Vec::new();
        let failed = each(vec![1, 2, 3], async |number| {
            anyhow::ensure!(number != 2, "two is odd");
            done.push(number);
            Ok(())
        });
        let message = failed.await.unwrap().settle().unwrap_err().to_string();
        assert_eq!((message.as_str(), done), ("1 of 3 failed", vec![1, 3]));
        // If there is only one, its own error is returned.
        let alone = each(vec![2], async |number| Err(anyhow::anyhow!("{number} is odd")));
        assert_eq!(alone.await.unwrap_err().to_string(), "2 is odd");
    }

    #[tokio::test]
    async fn nothing_more_is_done_when_nobody_reads_the_answers() {
        let mut tried = 0;
        let unread = each(vec![1, 2], async |_| {
            tried += 1;
            Err(anyhow::Error::new(Unprinted::from(Error::from(ErrorKind::BrokenPipe))))
        });
        assert!(unread.await.unwrap_err().is::<Unprinted>());
        assert_eq!(tried, 1);
    }
}
