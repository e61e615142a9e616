//! The table of excuses: the reasons for which something that looks like a failure does not fail a run.

mod disturbed;
mod doubts;
mod incidents;
mod limits;

use loadgen_record::{
    excused::Excused,
    limit::LimitReport,
    properties::{Modality, Source},
    quantity::counted,
};

pub(crate) use self::disturbed::Delayed;
pub(crate) use self::disturbed::decisive;
pub use self::{
    disturbed::{can_detect_starvation, starvation},
    incidents::{Hit, Incident, Symptom},
    limits::Circumstances,
};
use self::{
    doubts::{Case, Grounds},
    limits::Broken,
};
use crate::{
    Doubt, Finding, InjectedFault, Kind, Member, Observations, Rule, Variant,
    service::{AFTERMATH, DECIDING_S},
};

/// What an excuse makes of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// A correct system does that. It is listed, and the run can pass.
    Expected,
    /// The test may have caused it. It is reported, and the run is inconclusive.
    Doubt,
}

/// How the evidence of an excuse is examined.
enum Test {
    /// While the run goes on, for each fault that has begun.
    AfterFault(fn(&Incident, &Hit) -> bool),
    /// The same without a fault.
    Alone(fn(&Incident) -> bool),
    /// Afterwards, for each failure.
    Finding(fn(&Case) -> Grounds),
    /// For each limit that delays can have broken, by measuring it without them.
    Delay(fn(&Delayed) -> Option<String>),
    /// For each limit that is still broken after that.
    Limit(fn(&Broken) -> Option<String>),
}

/// The names of the excuses on which other decisions depend.
pub const OWN_POLLING: &str = "own_polling";
pub(crate) const LOST_CONNECTION: &str = "lost_connection";
pub(crate) const CONTROL: &str = "control";

/// A line in the table of excuses.
pub struct Excuse {
    /// Its name.
    pub name: &'static str,
    /// What it makes of a failure.
    pub effect: Effect,
    /// Until when it applies, for the manual.
    pub until: &'static str,
    /// What it applies to, and the evidence that it needs, for the manual.
    pub about: &'static str,
    /// Any of them is enough.
    tests: &'static [Test],
}

const PROCESS_ENDS: &str = "the process ends";
const RUN_ENDS: &str = "the run ends";

/// All excuses. The first one that applies counts.
pub const EXCUSES: [Excuse; 13] = [
    Excuse {
        name: "disk_error",
        effect: Effect::Expected,
        until: "the process ends; for a panic that does not name the disk, 15 s after the heal",
        about: "A member exits or logs a panic after its own disk has returned an error, or after `bit_rot`.",
        tests: &[Test::AfterFault(incidents::follows_disk_error)],
    },
    Excuse {
        name: "start_without_dependency",
        effect: Effect::Expected,
        until: "10 s after the heal, or the load begins",
        about: "A member starts while another is away. In a Compose project it exits, and has no `restart` policy; or before the load, it logs a panic that names a connection error.",
        tests: &[Test::AfterFault(incidents::fails_to_start), Test::Alone(incidents::panics_at_start)],
    },
    Excuse {
        name: LOST_CONNECTION,
        effect: Effect::Expected,
        until: "60 s after the heal; 10 s if the fault breaks no connection",
        about: "A member that ran during a fault, or failed to start just after it, exits and has a `restart` policy. A [control](verdict.md#the-control) shows that it does not exit without the fault. Or a member logs a panic that names a connection error.",
        tests: &[Test::AfterFault(incidents::loses_connection)],
    },
    Excuse {
        name: "command_during_fault",
        effect: Effect::Expected,
        until: "the command's first success after the heal",
        about: "A [test command](../testing/commands.md#exit-codes) that may fail during faults does so, or a repeated one times out.",
        tests: &[Test::AfterFault(incidents::command_is_disturbed)],
    },
    Excuse {
        name: "late_lost_connection",
        effect: Effect::Doubt,
        until: PROCESS_ENDS,
        about: "As for `lost_connection`, but later. The member is started again.",
        tests: &[Test::AfterFault(incidents::has_lost_connection)],
    },
    Excuse {
        name: "unanswered_poll",
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "A flow misses its deadline, and its last poll got no response, so the state of the job is unknown.",
        tests: &[Test::Alone(incidents::poll_is_unanswered)],
    },
    Excuse {
        name: OWN_POLLING,
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "A flow misses its deadline, and its last polls got 429 or 503, or took over 250 ms and ten times as long as the fastest. Later flows may have queued behind those.",
        tests: &[Test::Alone(incidents::polls_overload)],
    },
    Excuse {
        name: "side_effect",
        effect: Effect::Doubt,
        until: "the run ends; for a clock, the process ends; for connections, a minute after the drop",
        about: "The evidence of an earlier fault taints this kind of finding. Damaged files taint a member's crash or failure to recover; a clock that was only partly shifted, a lack of service or that member's crash; untraced calls of `sync_file_range`, a loss of data or of a member; a silent drop of connections, a lack of service in a run without trials.",
        tests: &[Test::Finding(doubts::tainted), Test::Finding(doubts::dead_connections)],
    },
    Excuse {
        name: "overloaded_system",
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "After a trial, a request timed out under the load, but worked while the load was paused. Or a hunt had raised the scenario's rate when requests were slow or timed out, or a check or a log pattern failed.",
        tests: &[Test::Finding(doubts::overloaded_system)],
    },
    Excuse {
        name: "disturbed",
        effect: Effect::Doubt,
        until: "the disturbance and its backlog are over",
        about: "The finding is of service or of a limit, and the tester was [disturbed](verdict.md#a-busy-machine): the machine stalled, the load generator was late, or other programs took the CPUs.",
        tests: &[
            Test::Finding(disturbed::trial),
            Test::Delay(disturbed::delayed),
            Test::Limit(disturbed::whole_run),
        ],
    },
    Excuse {
        name: "too_few_users",
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "A limit on successes is exceeded, more flows were shed than failed, and the users were too few even for the system at its quickest.",
        tests: &[Test::Limit(limits::too_few_users)],
    },
    Excuse {
        name: "not_measured",
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "A limit may be met with answers that Veil did not get: they were still in flight, the load generator lacked the memory to read them, or the run ended early, as by a mistake in one of your requests.",
        tests: &[Test::Limit(limits::not_measured)],
    },
    Excuse {
        name: CONTROL,
        effect: Effect::Doubt,
        until: RUN_ENDS,
        about: "A [control](verdict.md#the-control) without faults failed in the same way, or could not be made.",
        tests: &[],
    },
];

/// Each test with its excuse.
fn tests() -> impl Iterator<Item = (&'static Excuse, &'static Test)> {
    EXCUSES.iter().flat_map(|excuse| excuse.tests.iter().map(move |test| (excuse, test)))
}

impl Excuse {
    /// The one with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        EXCUSES.iter().find(|excuse| excuse.name == name)
    }
}

/// The excuse for an incident, and the index of the hit behind it: the first active one, or else the last one healed.
pub fn explain(incident: &Incident, hits: &[Hit]) -> Option<(&'static Excuse, Option<usize>)> {
    tests().find_map(|(excuse, test)| match test {
        Test::AfterFault(applies) => {
            let all = hits.iter().enumerate().rev();
            let causes = all.filter(|(_, hit)| hit.from <= incident.at && applies(incident, hit));
            causes.max_by_key(|(_, hit)| hit.to).map(|(index, _)| (excuse, Some(index)))
        }
        Test::Alone(applies) => applies(incident).then_some((excuse, None)),
        _ => None,
    })
}

/// What to add to the value of a limit that delays leave undecided.
pub(crate) fn for_delayed(case: &Delayed) -> Option<String> {
    let applies = !case.judged.holds && limits::delays_can_break(case.limit, case.judged.value);
    tests().find_map(|(_, test)| match test {
        Test::Delay(grounds) if applies => grounds(case),
        _ => None,
    })
}

/// Leaves those limits undecided that are broken, but have an excuse.
pub fn doubt_limits(run: &Circumstances, reports: &mut [LimitReport]) {
    for (place, report) in reports.iter_mut().enumerate().filter(|(_, one)| !one.holds && !one.undecided) {
        let limit = run
            .scenario
            .pass
            .limits
            .iter()
            .find(|limit| report.implied.is_none() && limit.text == report.text);
        let case = Broken { run, limit, report, at_best: run.at_best.get(place) };
        let doubt = tests().find_map(|(_, test)| match test {
            Test::Limit(grounds) => grounds(&case),
            _ => None,
        });
        report.undecided = doubt.is_some();
        report.shown.extend(doubt);
    }
}

/// The part of an outage between the aftermath of earlier faults and the next one; `None` if it began during a fault, or
/// just after its heal.
pub(crate) fn unexplained_outage(
    (began_s, mut to_s): (f64, f64),
    faults: &[InjectedFault],
) -> Option<(f64, f64)> {
    let mut from_s = began_s;
    for &InjectedFault { asked_s, healed_s, .. } in faults {
        match healed_s.filter(|healed_s| healed_s + DECIDING_S < began_s) {
            // Retries back off for about as long as the fault has lasted.
            Some(healed_s) => from_s = from_s.max(healed_s + AFTERMATH.as_secs_f64().max(healed_s - asked_s)),
            None => to_s = to_s.min(asked_s),
        }
    }
    (to_s > from_s).then_some((from_s, to_s))
}

/// Whether the excuse of this row is only a doubt. So is one that a later release has added.
pub fn is_doubt(row: &Excused) -> bool {
    Excuse::named(&row.excuse).is_none_or(|excuse| excuse.effect == Effect::Doubt)
}

/// `2 exits of worker (lost_connection)`.
pub fn describe(Excused { excuse, source, subject, count, .. }: &Excused) -> String {
    let what = match source {
        None => format!("{} of {subject}", counted(*count, "exit")),
        Some(Source::Log) => format!("{} with the pattern \"{subject}\"", counted(*count, "log line")),
        Some(Source::Response) => format!("{} of {subject}", counted(*count, "missed deadline")),
        Some(_) => format!("{} of the command \"{subject}\"", counted(*count, "failure")),
    };
    format!("{what} ({excuse})")
}

/// The findings of the incidents whose excuse is only a doubt.
pub(crate) fn in_doubt(run: &Observations) -> Vec<Finding> {
    let findings = run.excused.iter().filter(|row| is_doubt(row)).map(|row| {
        let Excused { subject, detail, at_s, .. } = row;
        let late = "a connection may have been broken since an earlier fault";
        let (kind, rule, what, doubt) = match row.source {
            None => (Kind::Crash, Rule::NoCrash, format!("{subject} exited"), late),
            Some(Source::Log) => {
                let what = format!("the log pattern \"{subject}\" matches");
                (Kind::LogMatch, Rule::Property(Source::Log, Modality::Unreachable), what, late)
            }
            Some(source) => (
                Kind::WrongAnswer,
                Rule::Property(source, Modality::Always),
                format!("{subject} missed its deadline"),
                if row.excuse == OWN_POLLING {
                    "the polling may have overloaded the system; raise the step's `every`, or lower --rate"
                } else {
                    "its last poll got no response, so the state of the job is unknown"
                },
            ),
        };
        let reason = Excuse::named(&row.excuse).map_or("unknown", |excuse| excuse.name);
        let member =
            |id| if row.source.is_none() { Member { id, name: subject.clone() } } else { run.member(id) };
        Finding {
            variant: row.source.map(|_| Variant::Property(subject.clone())),
            members: Vec::from_iter(row.node.map(member)),
            span_s: Some((*at_s, *at_s)),
            fault: row.fault.or_else(|| run.fault_before(*at_s)),
            evidence: vec![detail.clone()],
            doubt: Some(Doubt { reason, fault: None, text: doubt.to_owned() }),
            ..Finding::new(kind, rule, format!("{what} at {at_s:.1} s: {detail}"))
        }
    });
    findings.collect()
}

/// Gives each failure its doubt, if there is one.
pub(crate) fn cast_doubts(run: &Observations, findings: &mut [Finding]) {
    for finding in findings.iter_mut().filter(|finding| finding.is_failure()) {
        finding.doubt = tests().find_map(|(excuse, test)| {
            let Test::Finding(grounds) = test else { return None };
            grounds(&Case { run, finding }).map(|(fault, text)| Doubt { reason: excuse.name, fault, text })
        });
    }
    // What has kept requests from working may have kept a queue from draining.
    let of_requests = findings.iter().find(|one| one.rule == Rule::Steady).and_then(|one| one.doubt.clone());
    for finding in findings.iter_mut().filter(|one| one.is_failure()) {
        if finding.rule == Rule::Property(Source::Check, Modality::Eventually) {
            finding.doubt.clone_from(&of_requests);
        }
    }
}
