//! Lists of images as a whole: what they must contain, who owns the images in them, and whether everything in a list was true
//! at the same moment.
//!
//! `linearizable` examines each image separately. It would accept a list that shows one image as it was before a change, and
//! another one as it was after a later change. Here, each line is true for some time, and the times of all lines must have a
//! moment in common, within the time of the request.
//!
//! - A list does not show an image as the user's own if another user has sealed it.
//! - A complete list contains all images that the user was granted in person, even if a group also has views of them. It also
//!   contains those of which a group has views left, while the user is certainly a member.

mod due;
mod shared;
mod values;

use loadgen_record::read::{escape::line, hash::HashMap};
use veil_types::ImageId;

use self::values::Values;
use crate::check::{
    Evidence,
    models::views::{Call, Reply, Views},
    wgl::{Examination, Operation, Principals, Source},
};

/// One end of the time in which a whole list can have been true, with the image that limits it.
type End = (i64, Option<ImageId>);

/// The time in which everything in a list can have been true, as far as known.
#[derive(Debug, Clone, Copy)]
struct Window {
    from: End,
    to: End,
}

/// The times of lists that were requested while something in them changed.
#[derive(Debug)]
pub(crate) struct Lists {
    /// Whether stale answers were accepted.
    stale: bool,
    /// By number of the operation.
    windows: HashMap<u64, Window>,
}

impl Lists {
    /// For exact lists.
    pub(crate) fn exact() -> Self {
        Self { stale: false, windows: HashMap::default() }
    }

    /// For stale lists.
    pub(crate) fn stale() -> Self {
        Self { stale: true, windows: HashMap::default() }
    }

    /// All operations on the views of an image, with what lists show about it.
    pub(crate) fn add(&mut self, image: ImageId, operations: &[Operation<Views>]) {
        let mut values = None;
        for operation in operations {
            let list = if self.stale { Call::ListStale } else { Call::List };
            let (Some(answer), Source::Operation(op)) = (&operation.answer, &operation.source) else {
                continue;
            };
            let (true, Reply::Listed(left)) = (operation.call == list, answer.reply) else { continue };
            let asked = (operation.begin_ns, answer.end_ns);
            let values = values.get_or_insert_with(|| Values::of(operations));
            if let Some(held) = values.held(left, asked) {
                self.narrow(*op, asked, image, held);
            }
        }
    }

    /// Notes what a list that was requested at this time shows about an image, which was only true between two times.
    fn narrow(&mut self, op: u64, asked: (i64, i64), image: ImageId, (from_ns, to_ns): (i64, i64)) {
        if from_ns <= asked.0 && to_ns >= asked.1 {
            return;
        }
        let all = Window { from: (asked.0, None), to: (asked.1, None) };
        let window = self.windows.entry(op).or_insert(all);
        if from_ns > window.from.0 {
            window.from = (from_ns, Some(image));
        }
        if to_ns < window.to.0 {
            window.to = (to_ns, Some(image));
        }
    }

    /// Examines everything in exact lists.
    pub(crate) fn examine<O: Principals>(
        mut self,
        evidence: &Evidence<'_>,
        examination: &mut Examination<'_, O>,
    ) {
        due::examine(evidence, &mut self, examination);
        shared::examine(evidence, examination);
        self.judge(examination);
    }

    /// Finds lists that were never true as a whole.
    pub(crate) fn judge<O: Principals>(self, examination: &mut Examination<'_, O>) {
        let mut torn: Vec<_> =
            self.windows.into_iter().filter(|(_, window)| window.from.0 > window.to.0).collect();
        torn.sort_unstable_by_key(|(op, _)| *op);
        for (op, Window { from, to }) in torn {
            // If a single image is wrong by itself, it is reported separately.
            let (Some(new), Some(old)) = (from.1, to.1) else { continue };
            if new == old {
                continue;
            }
            examination.accuse(|who| {
                format!(
                    "{} lists images (operation {op}), but the list was never true as a whole: what it says of image {old} was true \
                     until {:.6} ms at most, and what it says of image {new} from {:.6} ms on",
                    line(who(op).unwrap_or("somebody")),
                    to.0 as f64 / 1e6,
                    from.0 as f64 / 1e6,
                )
            });
        }
    }
}
