//! A user lists the images that they may view.

use std::time::Duration;

use loadgen_record::{Call, Listing, Reply};
use rand::Rng;
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::ListPage;
use veil_types::UserName;

use crate::{Done, Operation, Planned, WorkloadState, outcome};

/// The maximum number of images of a list that are recorded.
const LINES: usize = 64;

/// Lists the images that a user may view.
#[derive(Debug)]
pub struct Discover {
    user: UserName,
}

impl Operation for Discover {
    fn choose(planned: Planned, state: &WorkloadState, _: &mut impl Rng) -> Self {
        Self { user: state.names.user(planned.user) }
    }

    fn call(&self) -> Call {
        Call::Discover { user: self.user.to_string() }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let client = state.client_of(&self.user, client);
        let listed = client.list(self.user, None).deadline(deadline).await;
        Done::now(outcome(listed.map(|page| Reply::Images(listing(page, Some(Duration::ZERO))))))
    }
}

/// The recorded part of the first page of a list.
pub(crate) fn listing(page: ListPage, age: Option<Duration>) -> Listing {
    let whole = page.next.is_none() && page.lines.len() <= LINES;
    let lines = page.lines.into_iter().take(LINES);
    Listing {
        lines: lines.map(|line| (line.image, line.views_left)).collect(),
        whole,
        age_ns: age.map(|age| u64::try_from(age.as_nanos()).unwrap_or(u64::MAX)),
    }
}

#[cfg(test)]
mod tests {
    use veil_directory::ListCursor;
    use veil_types::ImageId;

    use super::*;

    fn page(lines: u32, next: Option<ListCursor>) -> ListPage {
        let line = |number| veil_directory::Listing {
            image: ImageId(u128::from(number)),
            owner: "anna".parse().unwrap(),
            length: 9,
            views_left: Some(number),
            title: String::new(),
        };
        ListPage { lines: (0..lines).map(line).collect(), next }
    }

    #[test]
    fn a_listing_is_whole_if_neither_the_node_nor_the_record_left_anything_out() {
        let recorded = listing(page(3, None), Some(Duration::from_millis(7)));
        assert_eq!(recorded.lines[2], (ImageId(2), Some(2)));
        assert_eq!((recorded.lines.len(), recorded.whole, recorded.age_ns), (3, true, Some(7_000_000)));
        assert!(listing(page(LINES as u32, None), None).whole);

        let cut = listing(page(LINES as u32 + 1, None), None);
        assert_eq!((cut.lines.len(), cut.whole, cut.age_ns), (LINES, false, None));
        let next = Some(ListCursor { strangers: false, image: ImageId(2) });
        assert!(!listing(page(3, next), None).whole);
    }
}
