//! How many views a grant may have left in the end.
//!
//! A grant is *set*, by the sealing and by every later call, and views take from what was set last. When
//! calls overlap in time, several of them may have been the last. A call that was answered lies between
//! its sending and its answer; one of unknown outcome may take effect at any time after its sending, or
//! never.

use loadgen_record::{
    GrantState, ImageState, NodeReadback,
    read::{
        Call, Exchange, Observed, Reply,
        hash::{HashMap, HashSet},
    },
};
use veil_types::ImageId;

use crate::check::{Evidence, Violations, histories::GrantKey, spans::Span};

/// Maximum number of possible last settings in a counter-example.
const NAMED: usize = 3;

/// A call that set the number of views left, or may have.
#[derive(Debug, Clone, Copy)]
struct Setting {
    views: u32,
    span: Span,
    op: u64,
    by_sealing: bool,
}

/// The operations that may have changed one grant.
#[derive(Debug, Default)]
struct GrantWrites {
    /// The setting by the seal, if it was acknowledged.
    sealed: Option<Setting>,
    /// The settings by later calls, acknowledged or unknown.
    set: Vec<Setting>,
    /// Views that were used, or may have been. Empty if no later call set them.
    views: Vec<Span>,
}

/// The number that may be left after one setting.
struct Explanation {
    setting: Setting,
    least: u32,
    most: u32,
}

/// Owner and content: all that is known about an image whose seal was not acknowledged.
type Unnamed<'a> = (&'a str, &'a [u8; 32]);
/// A seal of unknown outcome: the grants that it made.
type Sealing<'a> = HashMap<&'a str, Setting>;

/// The numbers of views that every grant may have left.
pub(super) struct Left<'a> {
    histories: HashMap<GrantKey<'a>, GrantWrites>,
    /// Images whose seal was acknowledged.
    sealed: HashSet<ImageId>,
    unnamed: HashMap<Unnamed<'a>, Vec<Sealing<'a>>>,
}

impl<'a> Left<'a> {
    pub(super) fn of(evidence: &Evidence<'a>) -> Self {
        let mut left =
            Self { histories: HashMap::default(), sealed: HashSet::default(), unnamed: HashMap::default() };
        let exchanges = evidence.history.exchanges.iter();
        let happened = exchanges.filter_map(|exchange| Some((exchange, Span::of(&exchange)?)));
        for (exchange, span) in happened.clone() {
            left.add(exchange, span, evidence.own);
        }
        for (exchange, span) in happened {
            left.take(exchange, span);
        }
        left
    }

    fn add(&mut self, exchange: Exchange<'a>, span: Span, own: bool) {
        let setting = |views: u32, by_sealing| Setting { views, span, op: exchange.op, by_sealing };
        match (exchange.call, exchange.shown) {
            (Call::Seal { grants, .. }, Observed::Done(Reply::Sealed { image, .. })) => {
                self.sealed.insert(image);
                for (viewer, views) in grants.iter() {
                    self.histories.entry((image, viewer)).or_default().sealed = Some(setting(views, true));
                }
            }
            // It is unknown which image this became, if any. On an existing cluster, an image of the same owner and
            // content may be older than
            // the run.
            (Call::Seal { owner, grants, digest }, _) if own => {
                let sealing = grants.iter().map(|(viewer, views)| (viewer, setting(views, true)));
                self.unnamed.entry((owner, digest)).or_default().push(sealing.collect());
            }
            (Call::Grant { image, viewer, views, .. }, _)
            | (Call::AnswerRequest { image, user: viewer, views: Some(views), .. }, _) => {
                self.histories.entry((image, viewer)).or_default().set.push(setting(views, false));
            }
            _ => {}
        }
    }

    /// A view was used, or may have been. The time only matters if views were set again, and there are many other
    /// views.
    fn take(&mut self, exchange: Exchange<'a>, span: Span) {
        // Users with views of their own use those first, however they ask.
        if let Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. } = exchange.call
            && let Some(history) = self.histories.get_mut(&(image, viewer))
            && !history.set.is_empty()
        {
            history.views.push(span);
        }
    }

    /// Checks whether the views that a node has left for every grant can be explained. Missing grants are not searched
    /// for here.
    pub(super) fn examine(&self, node: &NodeReadback, evidence: &Evidence<'_>, violations: &mut Violations) {
        for image in &node.images {
            if evidence.histories().is_vague(image.image) {
                continue;
            }
            for grant in &image.grants {
                // Users who also have views through a group may have used those.
                let is_shared = evidence.histories().may_share(image.image, &grant.viewer);
                self.examine_grant(node.node, image, grant, is_shared, violations);
            }
        }
    }

    fn examine_grant(
        &self,
        n: u64,
        state: &ImageState,
        grant: &GrantState,
        is_shared: bool,
        violations: &mut Violations,
    ) {
        let (image, viewer) = (state.image, grant.viewer.as_str());
        let silent = GrantWrites::default();
        let history = self.histories.get(&(image, viewer)).unwrap_or(&silent);
        let sealings: Vec<Setting> = if self.sealed.contains(&image) {
            history.sealed.into_iter().collect()
        } else if let Some(sealings) = self.unnamed.get(&(state.owner.as_str(), &state.digest)) {
            sealings.iter().filter_map(|sealing| sealing.get(viewer).copied()).collect()
        } else {
            // An image that this run did not seal has an unknown history.
            return;
        };
        let held = || {
            format!(
                "n{n} leaves {viewer} {} views of image {image} of {} with {} used",
                grant.left, state.owner, grant.used
            )
        };
        if history.set.is_empty() {
            let exact = |s: &Setting| u64::from(grant.left) + grant.used == u64::from(s.views);
            if !sealings.iter().any(exact) {
                violations.add(|| match sealings.as_slice() {
                    [] => format!("{}; nobody gave {viewer} any", held()),
                    all => format!(
                        "{}; {}, and nobody set that anew",
                        held(),
                        list(all.iter().map(Setting::words))
                    ),
                });
            }
            return;
        }
        let explanations = explanations(&sealings, history, is_shared);
        if !explanations.iter().any(|e| (e.least..=e.most).contains(&grant.left)) {
            violations.add(|| {
                format!("{}; there can be {}", held(), list(explanations.iter().map(Explanation::words)))
            });
        }
    }
}

/// All settings that may have been the last one, which means that no acknowledged one was sent after they had ended. If
/// the image is
/// shared with groups, any view may have been taken from a group.
fn explanations(sealings: &[Setting], history: &GrantWrites, is_shared: bool) -> Vec<Explanation> {
    let acknowledged = history.set.iter().filter(|s| s.span.is_certain());
    let last_sent = acknowledged.map(|s| s.span.sent_ns).max().unwrap_or(i64::MIN);
    let all = sealings.iter().chain(&history.set).filter(|s| s.span.done_ns >= last_sent);
    // Sorted, because one grant may have as many settings and views as there are operations.
    let acknowledged_views = history.views.iter().filter(|view| view.is_certain() && !is_shared);
    let sent = sorted(acknowledged_views.map(|view| view.sent_ns));
    let done = sorted(history.views.iter().map(|view| view.done_ns));
    let explain = |&setting: &Setting| {
        // Views that were sent after the setting had ended were certainly taken from it. Those that had not ended
        // before it was sent may
        // have been.
        let certain = sent.len() - sent.partition_point(|sent_ns| *sent_ns <= setting.span.done_ns);
        let possible = done.len() - done.partition_point(|done_ns| *done_ns < setting.span.sent_ns);
        let less = |taken: usize| setting.views.saturating_sub(u32::try_from(taken).unwrap_or(u32::MAX));
        Explanation { setting, least: less(possible), most: less(certain) }
    };
    all.map(explain).collect()
}

fn sorted(times_ns: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut sorted: Vec<i64> = times_ns.collect();
    sorted.sort_unstable();
    sorted
}

impl Setting {
    fn words(&self) -> String {
        let Self { views, op, span, by_sealing } = self;
        let what = if *by_sealing { "the sealing gave" } else { "a grant set" };
        let how = if span.is_certain() { "" } else { ", outcome unknown" };
        format!("{what} {views} (operation {op}{how})")
    }
}

impl Explanation {
    fn words(&self) -> String {
        let Self { setting, least, most } = self;
        let range = if least == most { format!("{least}") } else { format!("{least} to {most}") };
        format!("{range} if the count was last set when {}", setting.words())
    }
}

fn list(words: impl ExactSizeIterator<Item = String>) -> String {
    let more = words.len().saturating_sub(NAMED);
    let mut named: Vec<String> = words.take(NAMED).collect();
    if more > 0 {
        named.push(format!("{more} more"));
    }
    named.join("; or ")
}
