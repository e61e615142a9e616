//! Turns the rows that queries return into violations: how harmful each is, and which have the same cause. No I/O.

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
};

use loadgen_cluster::requests::Write;
use loadgen_record::{properties::Harm, quantity::counted};
use loadgen_scenario::{
    rules::{DataRule, RuleKind},
    secrets::is_secret,
};

use crate::{Cell, Row, sql::comparable};

/// For how many of the latest writes of a request the rows are looked for.
const MAX_LOOKED_FOR: usize = 5000;
/// How many rows a violation shows.
const SHOWN: usize = 3;
/// How many characters of a value it shows.
const MAX_SHOWN: usize = 60;

/// The columns in which a counted rule returns the bounds of a sum.
pub(crate) const BOUNDS: [&str; 2] = ["at_least", "at_most"];
/// The names of the column in which it returns an exact sum, or an exact difference.
pub(crate) const EXACT: [&str; 2] = ["total", "difference"];

/// A rule that does not hold at rest.
#[derive(Debug, Clone, PartialEq)]
pub struct Violation {
    /// The name of the rule.
    pub rule: String,
    /// What it means to users.
    pub harm: Harm,
    /// The rule whose violation has the same cause, and is the finding.
    pub follows: Option<String>,
    /// When it was first seen, in seconds since the load began.
    pub at_s: f64,
    /// When the write of its first row ended, on the same clock, if that is known.
    pub written_s: Option<f64>,
    /// The rule, and its first rows with the requests that wrote them.
    pub detail: String,
}

/// A row that violates a rule, or a write whose row is missing.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Wrong {
    /// What is wrong, in words. It also identifies the row from one check to the next.
    pub(crate) text: String,
    /// The index of the write that it is from, if that is known.
    pub(crate) write: Option<usize>,
    pub(crate) harm: Harm,
    /// Whether there is one too many. Waiting will hardly undo that.
    pub(crate) is_duplicate: bool,
    /// Whether it may have been like this before the load. It is the user's own data then, and is not quoted.
    pub(crate) may_be_older: bool,
    /// Its sum, if the rule is a counted one.
    pub(crate) sum: Option<Sum>,
    /// The smallest change of that sum since the load began, if the rule was learned.
    pub(crate) excess: Option<f64>,
}

/// What a row of a counted rule adds up to.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Sum {
    pub(crate) key: Cell,
    /// The least and the most that it can be.
    pub(crate) bounds: [f64; 2],
    /// Whether the query returns one number. Its text then tells whether it has changed, since that has all digits.
    is_exact: bool,
}

/// How many rows have each value, by its hash.
#[derive(Debug, Clone, Default)]
pub(crate) struct Copies(HashMap<u64, Stored>);

#[derive(Debug, Clone, Copy, Default)]
struct Stored {
    all: u32,
    /// Those in a state in which they count as copies.
    counting: u32,
}

impl Copies {
    /// A second column says whether a row is in a state in which it counts as a copy.
    pub(crate) fn add(&mut self, row: &[Cell]) {
        let stored = self.0.entry(hash(&comparable(row[0].as_deref().unwrap_or_default()))).or_default();
        stored.all += 1;
        stored.counting +=
            u32::from(row.get(1).is_none_or(|flag| matches!(flag.as_deref(), Some("1" | "t"))));
    }

    fn of(&self, value: &str) -> Stored {
        self.0.get(&hash(&comparable(value))).copied().unwrap_or_default()
    }
}

fn hash(value: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// The writes of a rule's request, by the value of its field.
pub(crate) struct Sent<'a> {
    rule: &'a DataRule,
    writes: &'a [Write],
    /// Each comparable value as it was first sent, with the indexes of its writes.
    by_value: HashMap<Cow<'a, str>, (&'a str, Vec<usize>)>,
}

impl<'a> Sent<'a> {
    pub(crate) fn new(rule: &'a DataRule, writes: &'a [Write]) -> Self {
        let mut by_value = HashMap::new();
        for (index, write) in writes.iter().enumerate() {
            let source = rule.source.as_ref().filter(|source| source.request == write.request);
            if let Some(value) = source.and_then(|source| write.fields.get(&source.field)) {
                by_value.entry(comparable(value)).or_insert((value.as_str(), Vec::new())).1.push(index);
            }
        }
        Self { rule, writes, by_value }
    }

    /// The values of the latest writes, the oldest first.
    pub(crate) fn latest(&self) -> Vec<&'a str> {
        let mut all = Vec::from_iter(self.by_value.values());
        all.sort_by_key(|(_, writes)| writes.last());
        all[all.len().saturating_sub(MAX_LOOKED_FOR)..].iter().map(|(value, _)| *value).collect()
    }

    /// The indexes of the writes of a value.
    fn writes_of(&self, value: &str) -> &[usize] {
        self.by_value.get(&*comparable(value)).map_or(&[], |(_, writes)| writes)
    }

    /// Those that have acknowledged it.
    fn successes(&self, value: &str) -> impl Iterator<Item = usize> {
        self.writes_of(value).iter().copied().filter(|index| {
            let Write { is_ok, status, is_redirected, .. } = self.writes[*index];
            is_ok
                && (is_redirected || !self.rule.redirects)
                && (self.rule.status.is_empty()
                    || status.is_some_and(|status| self.rule.status.contains(&status.into())))
        })
    }

    /// Whether the rule has anything to look at.
    pub(crate) fn is_reached(&self) -> bool {
        self.rule.kind != RuleKind::Acknowledged || !self.by_value.is_empty()
    }

    /// What is wrong with the rows that a query has returned. `older` has the copies of each value before the load.
    pub(crate) fn wrong(&self, header: &[String], rows: &[Row], older: &Copies) -> Vec<Wrong> {
        match self.rule.kind {
            RuleKind::Acknowledged => self.miscounted(rows, older),
            _ => rows.iter().map(|row| self.attribute(header, row)).collect(),
        }
    }

    fn miscounted(&self, rows: &[Row], older: &Copies) -> Vec<Wrong> {
        let mut copies = Copies::default();
        rows.iter().for_each(|row| copies.add(row));
        let field = self.rule.source.as_ref().map_or("", |source| &source.field);
        let wrong = self.latest().into_iter().filter_map(|value| {
            let (success, writes, stored) =
                (self.successes(value).next(), self.writes_of(value), copies.of(value));
            let new = stored.counting.saturating_sub(older.of(value).counting);
            // A sent value may be that of a retry. But an ID that two successes got was lost, and handed out again.
            let owed =
                if Write::is_received(field) { self.successes(value).count() } else { success.iter().len() };
            let (what, is_duplicate) = match stored.all {
                0 if owed > 0 => ("no row for".to_owned(), false),
                all if (all as usize) < owed => {
                    (format!("{} for {owed} successes with", counted(all.into(), "row")), false)
                }
                _ if new as usize > writes.len() => (format!("{new} rows for"), true),
                _ => return None,
            };
            let harm = if success.is_some() { Harm::Acknowledged } else { Harm::Inconsistent };
            Some(Wrong {
                text: format!("{what} {field} = {}", shown(Some(value))),
                write: success.or(Some(writes[0])),
                harm,
                is_duplicate,
                may_be_older: false,
                sum: None,
                excess: None,
            })
        });
        wrong.collect()
    }

    fn attribute(&self, header: &[String], row: &[Cell]) -> Wrong {
        let value = row[0].as_deref();
        let success = value.and_then(|value| self.successes(value).next());
        let write = success.or_else(|| self.writes_of(value?).first().copied());
        // A request that fails receives nothing.
        let is_unanswered = value.is_some()
            && self.rule.source.as_ref().is_some_and(|source| Write::is_received(&source.field));
        let is_duplicate = self.rule.kind == RuleKind::Unique;
        let harm = match success {
            Some(_) if is_duplicate => Harm::Acknowledged,
            None if !is_duplicate && (write.is_some() || is_unanswered) => Harm::Leftover,
            _ => Harm::Inconsistent,
        };
        let cells = header.iter().zip(row).map(|(name, cell)| match cell {
            // It still has to tell the rows apart.
            Some(secret) if is_secret(name, secret) => format!("{name} = #{:04x}", hash(secret) as u16),
            _ => format!("{name} = {}", shown(cell.as_deref())),
        });
        let sum = match (self.rule.kind, header, row) {
            (RuleKind::Counted, [_, least, most], [key, Some(low), Some(high)])
                if [least, most] == BOUNDS =>
            {
                Sum::parse(key, [low, high], false)
            }
            (RuleKind::Counted, [_, name], [key, Some(sum)]) if EXACT.contains(&name.as_str()) => {
                Sum::parse(key, [sum, sum], true)
            }
            _ => None,
        };
        Wrong {
            text: Vec::from_iter(cells).join(", "),
            write,
            harm,
            is_duplicate,
            may_be_older: false,
            sum,
            excess: None,
        }
    }
}

impl Sum {
    fn parse(key: &Cell, [least, most]: [&String; 2], is_exact: bool) -> Option<Self> {
        Some(Self { key: key.clone(), bounds: [least.parse().ok()?, most.parse().ok()?], is_exact })
    }

    /// Whether its bounds overlap those `before` the load.
    pub(crate) fn may_be_unchanged(&self, before: &HashMap<Cell, [f64; 2]>) -> bool {
        let [least, most] = self.bounds;
        !self.is_exact && before.get(&self.key).is_some_and(|[low, high]| least <= *high && *low <= most)
    }

    /// Its smallest change since then. A sum of 0 is no row of a learned query.
    pub(crate) fn excess(&self, before: &HashMap<Cell, [f64; 2]>) -> Option<f64> {
        let ([least, most], [low, high]) = (self.bounds, before.get(&self.key).copied().unwrap_or_default());
        let excess = 0_f64.max(least - high).min(most - low);
        Some((excess * 1e6).round() / 1e6).filter(|excess| *excess != 0.0)
    }
}

fn shown(value: Option<&str>) -> String {
    match value.unwrap_or("NULL") {
        value if value.chars().nth(MAX_SHOWN).is_some() => {
            value.chars().take(MAX_SHOWN).chain(['…']).collect()
        }
        value => value.to_owned(),
    }
}

/// The wrong rows of each rule that has any, by its index.
pub(crate) type Wrongs = BTreeMap<usize, Vec<Wrong>>;

fn harm(rows: &[Wrong]) -> Harm {
    rows.iter().map(|row| row.harm).min().unwrap_or(Harm::Inconsistent)
}

/// Groups the violated rules by their causes. Each group begins with its most harmful rule, and so do the groups.
/// A rule that was `reported` only explains the rules that it did then, so that no other is violated unseen.
pub(crate) fn group(
    rules: &[DataRule],
    wrongs: &Wrongs,
    reported: &BTreeMap<usize, Vec<usize>>,
) -> Vec<Vec<usize>> {
    let mut order = Vec::from_iter(wrongs.keys().copied());
    order.sort_by_key(|rule| (harm(&wrongs[rule]), rules[*rule].kind));
    let explains = |first: usize, other: usize| {
        let is_near = rules[first].database == rules[other].database
            && rules[first].tables.iter().any(|table| rules[other].tables.contains(table));
        wrongs[&other].iter().all(|row| {
            wrongs[&first].iter().any(|cause| match cause.write.zip(row.write) {
                Some((one, another)) => one == another,
                None => is_near,
            })
        })
    };
    let mut groups = Vec::<Vec<usize>>::new();
    for rule in order {
        let is_open = |group: &[usize]| reported.get(&group[0]).is_none_or(|earlier| earlier.contains(&rule));
        match groups
            .iter_mut()
            .find(|group| is_open(group) && group.iter().any(|first| explains(*first, rule)))
        {
            Some(group) => group.push(rule),
            None => groups.push(vec![rule]),
        }
    }
    groups
}

/// The violations of a group. `began_s` is the start of the load on the clock of the writes.
pub(crate) fn describe(
    rules: &[DataRule],
    wrongs: &Wrongs,
    group: &[usize],
    writes: &[Write],
    began_s: f64,
    at_s: f64,
) -> Vec<Violation> {
    let violation = |(place, index): (usize, &usize)| {
        let (rule, mut rows) = (&rules[*index], Vec::from_iter(&wrongs[index]));
        rows.sort_by_key(|row| row.harm);
        let line = |row: &&Wrong| match row.write.map(|write| &writes[write]) {
            Some(Write { request, status, at_s, .. }) => {
                let answer = status.map_or("no response".to_owned(), |status| status.to_string());
                format!("{}, from {request} at {:.1} s, which got {answer}", row.text, at_s - began_s)
            }
            None if row.may_be_older => "a row that may be from before the load".to_owned(),
            None if row.harm == Harm::Leftover => format!("{}, from no successful request", row.text),
            None => row.text.clone(),
        };
        let learned = rule
            .support
            .map(|rows| format!(", under a rule learned from {}", counted(rows.into(), "row")))
            .unwrap_or_default();
        let excess =
            |by: f64| format!(", which is {} too {}", by.abs(), if by > 0.0 { "high" } else { "low" });
        let mut lines = Vec::from_iter(
            rows.iter().take(SHOWN).map(|row| line(row) + &row.excess.map(excess).unwrap_or_default()),
        );
        lines[0] = format!("{}, but found {}{learned}", rule.description, lines[0]);
        if rule.kind == RuleKind::Settles {
            lines[0] += "; if a lease or a timer ends that later, raise client.timeouts.convergence";
        }
        lines.extend((rows.len() > SHOWN).then(|| format!("and {} more", rows.len() - SHOWN)));
        lines.push(format!("harm: {}", rows[0].harm.label()));
        if place == 0 && group.len() > 1 {
            lines.push(format!(
                "it also violates {}",
                Vec::from_iter(group[1..].iter().map(|other| &*rules[*other].name)).join(", ")
            ));
        }
        let follows = (place > 0).then(|| rules[group[0]].name.clone());
        let written_s = rows[0].write.map(|write| writes[write].at_s - began_s);
        Violation {
            rule: rule.name.clone(),
            harm: rows[0].harm,
            follows,
            at_s,
            written_s,
            detail: lines.join("\n"),
        }
    };
    group.iter().enumerate().map(violation).collect()
}
