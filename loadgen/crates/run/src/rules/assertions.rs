//! The meaning of the lines that Antithesis's SDKs write.

use std::time::Duration;

use loadgen_cluster::sdk;
use loadgen_judge::excuses::{Incident, Symptom, explain};
use loadgen_record::properties::{Modality, Source};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::ledger::{Ledger, Origin};

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

#[derive(Deserialize)]
struct Assertion {
    message: String,
    assert_type: AssertType,
    condition: bool,
    /// Otherwise, the line only declares the property.
    hit: bool,
    must_hit: bool,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

impl Assertion {
    fn record(&self, ledger: &mut Ledger, origin: &Origin, at_s: f64) {
        let (kind, holds) = match (&self.assert_type, self.must_hit) {
            (AssertType::Always, true) => (Modality::Always, self.condition),
            (AssertType::Always, false) => (Modality::AlwaysOrUnreachable, self.condition),
            (AssertType::Sometimes, _) => (Modality::Sometimes, self.condition),
            (AssertType::Reachability, true) => (Modality::Reachable, true),
            (AssertType::Reachability, false) => (Modality::Unreachable, false),
        };
        let key = (Source::Assertion, &*self.message, kind);
        if self.hit && !holds && kind != Modality::Sometimes {
            ledger.fail(key, Some(at_s), origin, &self.describe());
        } else {
            ledger.entry(key).passes += u64::from(self.hit && holds);
            ledger.asserting.extend(origin.name.clone().filter(|_| self.hit && holds));
        }
    }

    fn describe(&self) -> String {
        let details = if self.details.is_null() { "no details".to_owned() } else { self.details.to_string() };
        match (self.location["file"].as_str(), self.location["begin_line"].as_u64()) {
            (Some(file), Some(line)) => format!("{details} ({file}:{line})"),
            _ => details,
        }
    }
}

#[derive(Deserialize)]
struct Violation {
    operation: String,
    node: u64,
    message: String,
    /// Only for a missed deadline.
    #[serde(default)]
    polls: Option<Polls>,
}

#[derive(Deserialize)]
struct Polls {
    /// `None` if the last one got no response.
    status: Option<u16>,
    latency_s: f64,
    fastest_s: f64,
}

/// Records a line. Events and hints for a search mean nothing here.
pub(super) fn record(ledger: &mut Ledger, origin: &Origin, at_s: f64, line: &[u8]) -> serde_json::Result<()> {
    for (key, content) in serde_json::from_slice::<Map<String, Value>>(line)? {
        match &*key {
            "antithesis_setup" => ledger.is_set_up |= content["status"] == "complete",
            "antithesis_assert" => Assertion::deserialize(content)?.record(ledger, origin, at_s),
            sdk::VIOLATION => {
                let Violation { operation, node, message, polls } = Violation::deserialize(content)?;
                let origin = Origin { node: Some(node), name: Some(format!("n{node}")) };
                let key = (Source::Response, &*operation, Modality::Always);
                let excuse = polls.and_then(|Polls { status, latency_s, fastest_s }| {
                    let symptom = Symptom::MissedDeadline {
                        status,
                        latency_s,
                        fastest_s,
                        follows_overload: ledger.missed_in_overload() > 0,
                    };
                    explain(&Incident { member: Some(node), at: Duration::from_secs_f64(at_s), symptom }, &[])
                });
                match excuse {
                    Some(excuse) => ledger.excuse(key, excuse, at_s, &origin, &message),
                    None => ledger.fail(key, Some(at_s), &origin, &message),
                }
            }
            _ => {}
        }
    }
    Ok(())
}
