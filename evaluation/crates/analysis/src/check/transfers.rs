//! Invariants 2 and 8, for transfers between peers: only users who may see an image get its file or its thumbnail, the
//! file is the
//! one that was sealed, and the thumbnail is the owner's.
//!
//! This searches for no order. A user may have had views if anybody may have granted them some since they were last
//! certainly
//! revoked. `linearizable` decides whether all had been used by then.

use loadgen_record::read::{
    Call, Exchange, Observed, Reply,
    hash::{HashMap, HashSet},
};
use veil_types::ImageId;

use crate::check::{
    Checker, Evidence, Examined, Violations,
    histories::GrantKey,
    spans::{Span, Spans},
};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[2, 8],
    symptom: "a peer sent a wrong or unauthorised file",
    promise: "only users who were given views got a file or a thumbnail from a peer, and each was the right one",
    examine,
};

/// When views were granted to a user, and revoked.
#[derive(Debug, Default)]
struct Views {
    given: Vec<Span>,
    revoked: Vec<Span>,
}

/// What the history contains about the images that were fetched.
#[derive(Debug, Default)]
struct Known<'a> {
    owners: HashMap<ImageId, &'a str>,
    views: HashMap<GrantKey<'a>, Views>,
    /// Images of which a group may have had views: it is not certain who its members were.
    in_groups: HashSet<ImageId>,
}

impl<'a> Known<'a> {
    fn add(&mut self, exchange: Exchange<'a>) {
        let Some(span) = Span::of(&exchange) else { return };
        match exchange.call {
            Call::Seal { owner, grants, .. } => {
                let Observed::Done(Reply::Sealed { image, .. }) = exchange.shown else { return };
                self.owners.insert(image, owner);
                grants.iter().for_each(|(viewer, views)| self.set(image, viewer, views, span));
            }
            Call::Grant { image, viewer, views, .. } => self.set(image, viewer, views, span),
            Call::AnswerRequest { image, user, views: Some(views), .. } => {
                self.set(image, user, views, span);
            }
            Call::GrantToGroup { image, views: 1.., .. } => {
                self.in_groups.insert(image);
            }
            _ => {}
        }
    }

    fn set(&mut self, image: ImageId, viewer: &'a str, views: u32, span: Span) {
        // Only images that were fetched matter.
        let Some(known) = self.views.get_mut(&(image, viewer)) else { return };
        if views > 0 { known.given.push(span) } else { known.revoked.push(span) }
    }
}

/// A file or thumbnail that a peer has sent.
struct Transfer<'a> {
    exchange: Exchange<'a>,
    grant: GrantKey<'a>,
    what: What,
    /// Whether it is the right one, if that was checked.
    intact: Option<bool>,
}

#[derive(Debug, Clone, Copy)]
enum What {
    File,
    Thumbnail,
}

impl What {
    fn name(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Thumbnail => "thumbnail",
        }
    }

    /// What it must be.
    fn right_one(self) -> &'static str {
        match self {
            Self::File => "the one that was sealed",
            Self::Thumbnail => "one that the owner has signed",
        }
    }
}

impl<'a> Transfer<'a> {
    fn of(exchange: Exchange<'a>) -> Option<Self> {
        let (viewer, image, what, intact) = match (exchange.call, exchange.shown) {
            (Call::Fetch { viewer, image }, Observed::Done(Reply::Fetched { intact })) => {
                (viewer, image, What::File, intact)
            }
            (Call::Thumbnail { viewer, image }, Observed::Done(Reply::Thumbnail { intact })) => {
                (viewer, image, What::Thumbnail, Some(intact))
            }
            _ => return None,
        };
        Some(Self { exchange, grant: (image, viewer), what, intact })
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let exchanges = &evidence.history.exchanges;
    let transfers = || exchanges.iter().filter_map(Transfer::of);
    if transfers().next().is_none() {
        // The check `refusals` judges refusals.
        let has_failed = |exchange: Exchange<'_>| {
            matches!(exchange.call, Call::Fetch { .. } | Call::Thumbnail { .. })
                && exchange.shown == Observed::Nothing
        };
        return match evidence.cut_off() {
            Some(reason) => Examined::nothing_seen(reason),
            None if exchanges.iter().any(has_failed) => {
                Examined::nothing_seen("nothing that was to be fetched has arrived".to_owned())
            }
            None => Examined::nothing_to_examine("no image was fetched"),
        };
    }
    let mut known = Known::default();
    known.views.extend(transfers().map(|transfer| (transfer.grant, Views::default())));
    exchanges.iter().for_each(|exchange| known.add(exchange));
    let Known { owners, views, in_groups } = known;
    let views: HashMap<_, _> = views
        .into_iter()
        .map(|(grant, Views { given, revoked })| (grant, (Spans::of(given), Spans::of(revoked))))
        .collect();

    let (mut violations, mut unseen, mut judged) = (Violations::default(), 0_u64, 0_u64);
    for Transfer { exchange, grant, what, intact } in transfers() {
        let (op, (image, viewer), name) = (exchange.op, grant, what.name());
        match intact {
            Some(true) => {}
            Some(false) => violations.add(|| {
                let right_one = what.right_one();
                format!(
                    "the {name} of image {image} that {viewer} fetched is not {right_one} (operation {op})"
                )
            }),
            None => unseen += 1,
        }
        // The answer to the seal was lost, so it is unknown who sealed it.
        let Some(owner) = owners.get(&image) else { continue };
        judged += 1;
        let (given, revoked) = &views[&grant];
        let since_ns = revoked.last_before(exchange.sent_ns);
        let done_ns = exchange.done_ns.unwrap_or(i64::MAX);
        let may_see = *owner == viewer
            || in_groups.contains(&image)
            || given.may_touch(since_ns.unwrap_or(i64::MIN), done_ns);
        // Missing parts of the history may have granted them views.
        if !may_see && evidence.whole {
            violations.add(|| {
                let why = match since_ns {
                    Some(_) => "after all views had been revoked",
                    None => "without ever having been given views",
                };
                format!("{viewer} got the {name} of image {image} of {owner} {why} (operation {op})")
            });
        }
    }
    let unseen = match (judged, unseen) {
        (0, _) => Some("nothing is known of the images that were fetched".to_owned()),
        (_, 0) => None,
        _ => Some(format!("{unseen} times, nothing is known of what was sealed")),
    };
    Examined { result: violations.conclude(evidence.cut_off().or(unseen)), operations: judged, effort: None }
}
