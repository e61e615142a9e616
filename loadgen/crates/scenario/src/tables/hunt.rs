//! `[hunt]`. Like `[matrix]`, it is about many runs, and so is no part of a [`Scenario`](crate::Scenario).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use crate::{
    Cluster,
    document::{Invalid, Item, Section},
    keys::{format::*, table},
};

const SIGNATURE: &str = "the signature of a finding, as a hunt prints it";

table! {
    HuntKeys "hunt" "`[hunt]`" {
        /// lists of values for `[vars]`, from which each run of a [hunt](../testing/hunt.md#what-else-varies) draws
        vars = map(list(any()));
        /// [known findings](../testing/hunt.md#known-findings), which do not fail a hunt
        accept = list(subtable("accept"));
        /// in `least.toml`, what [`replay`](../testing/hunt.md#from-finding-to-fix) looks for
        finding = subtable("finding");
    }
}

table! {
    AcceptKeys "accept" "`[[hunt.accept]]`" {
        /// the whole signature of the finding
        signature: String = words(SIGNATURE);
        /// why it is acceptable
        reason: String = words("why the finding is acceptable, or a link to its issue");
        /// it is accepted only in trials with one of these types of faults
        faults = list(text()).by_default("in any trial");
    }
}

table! {
    FindingKeys "finding" "`[hunt.finding]`" {
        /// its signature
        signature: String = words(SIGNATURE);
        /// how often the scenario was repeated
        runs: u32 = count(0..=10_000).or(0);
        /// how many of those runs had the finding
        failed: u32 = count(0..=10_000).or(0);
        /// for the finding of a [probe](../testing/probes.md), its request
        request: Option<String> = name().optional();
        /// and the probe, with which `replay` begins
        probe: Option<String> = name().optional();
    }
}

/// What a scenario file says about hunts.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct HuntSettings {
    /// The values to draw for each variable.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub vars: BTreeMap<String, Vec<Value>>,
    /// The finding that the scenario reproduces.
    pub finding: Option<Reproduces>,
    /// The findings that do not fail a hunt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<Accepted>,
    /// The scenario as the user has written it, with the changes of the options.
    #[serde(skip)]
    pub written: Table,
}

impl HuntSettings {
    /// Whether the user has set a key such as `workload.keys`. A hunt does not vary those.
    pub fn is_set(&self, key: &str) -> bool {
        let mut names = key.split('.');
        let first = names.next().and_then(|name| self.written.get(name));
        first.and_then(|first| names.try_fold(first, |table, name| table.get(name))).is_some()
    }
}

/// A finding that does not fail a hunt.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Accepted {
    /// Its signature.
    pub signature: String,
    /// Why it is acceptable.
    pub reason: String,
    /// Unless this is empty, a run must have had one of these types of faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
}

/// A finding, and how often a scenario has shown it.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Reproduces {
    /// Its signature.
    pub signature: String,
    /// The runs that had it.
    pub failed: u32,
    /// All runs.
    pub runs: u32,
    /// The request, if a probe has found it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// That probe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub probe: Option<String>,
}

fn name() -> Format<String> {
    text().read(|item: &Item| item.string("a name, as a hunt writes it").map(str::to_owned))
}

fn words(expected: &'static str) -> Format<String> {
    let read = move |item: &Item| match item.string(expected)?.trim() {
        "" => Err(item.invalid("is empty", expected)),
        words => Ok(words.to_owned()),
    };
    text().read(read).required(expected)
}

/// Reads the table from the scenario with this `text`.
pub(super) fn read(root: &Section, text: &str, cluster: &Cluster) -> Result<HuntSettings, Invalid> {
    let keys = HuntKeys::within(root, "hunt")?;
    let list = keys.accept().map(|list| list.array("[[hunt.accept]], in double brackets")).transpose()?;
    let written: Table = text.parse().unwrap_or_default();
    let mut accept: Vec<_> =
        list.iter().flatten().map(|item| accepted(item, cluster)).collect::<Result<_, _>>()?;
    for rule in cluster.data_rules().iter() {
        let own = rule.accept.clone().map(|reason| Accepted {
            signature: rule.signature(),
            reason,
            faults: Vec::new(),
        });
        accept.extend(own.filter(|own| !accept.contains(own)));
    }
    Ok(HuntSettings {
        vars: keys.vars().map(|table| vars(&table, &written)).transpose()?.unwrap_or_default(),
        finding: keys.finding().as_ref().map(finding).transpose()?,
        accept,
        written,
    })
}

fn vars(table: &Item, all: &Table) -> Result<BTreeMap<String, Vec<Value>>, Invalid> {
    const EXPECTED: &str = "a list of values, such as [100, 5000]";
    let mut vars = BTreeMap::new();
    for item in table.entries("a table with a list of values for each variable")? {
        let name = item.name_in(table);
        if all.get("vars").and_then(|vars| vars.get(name)).is_none() {
            return Err(item.invalid("is not in [vars]", "a variable that has its usual value there"));
        }
        if item.array(EXPECTED)?.is_empty() {
            return Err(item.invalid("is empty", EXPECTED));
        }
        let values = all.get("hunt").and_then(|hunt| hunt.get("vars")?.get(name)?.as_array());
        vars.extend(values.map(|values| (name.to_owned(), values.clone())));
    }
    Ok(vars)
}

fn finding(item: &Item) -> Result<Reproduces, Invalid> {
    let keys = FindingKeys::of(item)?;
    let (failed, runs) = (keys.failed()?, keys.runs()?);
    if failed > runs {
        return Err(keys.invalid("failed", "is more than runs", format!("at most {runs}")));
    }
    Ok(Reproduces {
        signature: keys.signature()?,
        failed,
        runs,
        request: keys.request()?,
        probe: keys.probe()?,
    })
}

fn accepted(item: &Item, cluster: &Cluster) -> Result<Accepted, Invalid> {
    let keys = AcceptKeys::of(item)?;
    let known = Vec::from_iter(cluster.fault_types().iter().map(|kind| (kind.name(), kind.name())));
    let list = keys.faults().map(|list| list.array("a list such as [\"power_cut\"]")).transpose()?;
    let faults = list.iter().flatten().map(|name| name.choice(&known).map(str::to_owned));
    Ok(Accepted {
        signature: keys.signature()?,
        reason: keys.reason()?,
        faults: faults.collect::<Result<_, _>>()?,
    })
}
