//! The table of excuses: the reasons for which something that looks like a failure does not fail a run.

mod doubts;
mod incidents;
mod limits;
mod starved;

use std::time::Duration;

use loadgen_cluster::supervision::SUCCESSFUL_START;
use loadgen_record::{
    excused::Excused,
    limit::LimitReport,
    properties::{Modality, Source},
    quantity::counted,
};

pub(crate) use self::limits::Delayed;
use self::{
    doubts::{Case, Grounds},
    limits::Broken,
};
pub use self::{
    incidents::{Hit, Incident, Symptom},
    limits::Circumstances,
    starved::{can_detect_starvation, starvation},
};
use crate::{Doubt, Finding, InjectedFault, Kind, Member, Observations, Rule, Variant};

/// Requests must go unanswered for this long to show that a system does not serve, s.
pub const DECIDING_S: f64 = 3.0;
/// Clients back off, and a program may take a while to notice an error.
const AFTERMATH: Duration = Duration::from_secs(15);
/// A program notices a broken connection when it next uses it, or when that times out.
const RECONNECT: Duration = Duration::from_secs(60);

/// What an excuse makes of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// A correct system does that. It is listed, and the run can pass.
    Expected,
    /// The test may have caused it. It is reported, and the run is inconclusive.
    Doubt,
}

/// Which member a fault has to hit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The one that has failed.
    Own,
    /// Another one.
    Other,
    /// Any.
    Any,
    /// The excuse needs no fault.
    NoFault,
}

/// For how long a fault is an excuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    /// Until this long after its heal.
    AfterHeal(Duration),
    /// Until this has happened, which the evidence shows.
    Until(&'static str),
}

/// How the evidence of an excuse is examined.
enum Test {
    /// While the run goes on, for each fault within scope and bound.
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

/// The name of the excuse for a deadline that the polling itself may have caused to be missed.
pub const OWN_POLLING: &str = "own_polling";

/// A line in the table of excuses.
pub struct Excuse {
    /// Its name.
    pub name: &'static str,
    /// What it makes of a failure.
    pub effect: Effect,
    /// Which member a fault has to hit.
    pub scope: Scope,
    /// For how long that counts.
    pub bound: Bound,
    /// What it applies to, and the evidence that it needs, for the manual.
    pub about: &'static str,
    test: Test,
}

const PROCESS_ENDS: Bound = Bound::Until("the process ends");
const RUN_ENDS: Bound = Bound::Until("the run ends");

/// All excuses. The first one that applies counts.
pub const EXCUSES: [Excuse; 30] = [
    Excuse {
        name: "disk_error",
        effect: Effect::Expected,
        scope: Scope::Own,
        bound: PROCESS_ENDS,
        about: "A process exits after its disk has returned an error to it.",
        test: Test::AfterFault(incidents::exits_after_disk_error),
    },
    Excuse {
        name: "start_without_dependency",
        effect: Effect::Expected,
        scope: Scope::Other,
        bound: Bound::Until("10 s after the heal, for the start"),
        about: "In a Compose project, a member without a `restart` policy exits while it starts, and the fault can break connections.",
        test: Test::AfterFault(incidents::fails_to_start),
    },
    Excuse {
        name: "lost_connection",
        effect: Effect::Expected,
        scope: Scope::Any,
        bound: Bound::AfterHeal(RECONNECT),
        about: "A member with a `restart` policy exits. It ran during a fault that can break its connections, or failed to start just after one.",
        test: Test::AfterFault(incidents::exits_after_lost_connection),
    },
    Excuse {
        name: "slowed_down",
        effect: Effect::Expected,
        scope: Scope::Any,
        bound: Bound::AfterHeal(SUCCESSFUL_START),
        about: "A member with a `restart` policy exits. It ran during a `throttle`, a `clock`, or another member's `slow_sync` or `disk_hang`.",
        test: Test::AfterFault(incidents::exits_when_slowed_down),
    },
    Excuse {
        name: "panic_after_disk_fault",
        effect: Effect::Expected,
        scope: Scope::Own,
        bound: Bound::AfterHeal(AFTERMATH),
        about: "A member logs a panic or a failed assertion after `disk_error` or `disk_full`.",
        test: Test::AfterFault(incidents::panics_after_disk_fault),
    },
    Excuse {
        name: "panic_about_disk",
        effect: Effect::Expected,
        scope: Scope::Own,
        bound: RUN_ENDS,
        about: "It does so after `bit_rot`. Or the message names an I/O error or a full disk, after a fault that causes those.",
        test: Test::AfterFault(incidents::panics_about_disk),
    },
    Excuse {
        name: "panic_about_connection",
        effect: Effect::Expected,
        scope: Scope::Any,
        bound: Bound::AfterHeal(RECONNECT),
        about: "The message names a connection error.",
        test: Test::AfterFault(|incident, _| incidents::panics_about_connection(incident)),
    },
    Excuse {
        name: "panic_at_start",
        effect: Effect::Expected,
        scope: Scope::NoFault,
        bound: Bound::Until("the load begins"),
        about: "The message names a connection error, while other members may still be starting.",
        test: Test::Alone(|incident| incident.at.is_zero() && incidents::panics_about_connection(incident)),
    },
    Excuse {
        name: "command_during_fault",
        effect: Effect::Expected,
        scope: Scope::Any,
        bound: Bound::Until("the command's first success after the heal"),
        about: "A [test command](../testing/commands.md#exit-codes) that may fail during faults does so, or a repeated one times out.",
        test: Test::AfterFault(incidents::command_is_disturbed),
    },
    Excuse {
        name: "late_exit",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: PROCESS_ENDS,
        about: "As for `lost_connection`, but later. The member is started again.",
        test: Test::AfterFault(incidents::exits_after_lost_connection),
    },
    Excuse {
        name: "late_panic",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: RUN_ENDS,
        about: "As for `panic_about_connection`, but later.",
        test: Test::AfterFault(|incident, _| incidents::panics_about_connection(incident)),
    },
    Excuse {
        name: "unanswered_poll",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A flow misses its deadline, and its last poll got no response, so the state of the job is unknown.",
        test: Test::Alone(incidents::poll_is_unanswered),
    },
    Excuse {
        name: OWN_POLLING,
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A flow misses its deadline, and its last polls got 429 or 503, or took over 250 ms and ten times as long as the fastest. Later flows may have queued behind those.",
        test: Test::Alone(incidents::polls_overload),
    },
    Excuse {
        name: "damaged_files",
        effect: Effect::Doubt,
        scope: Scope::Own,
        bound: RUN_ENDS,
        about: "A member crashed or did not recover after it had started from files that a fault had damaged.",
        test: Test::Finding(doubts::damaged_files),
    },
    Excuse {
        name: "shifted_waits",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: PROCESS_ENDS,
        about: "The system stopped answering after a clock fault had left a thread waiting for a time of the shifted clock.",
        test: Test::Finding(doubts::shifted_waits),
    },
    Excuse {
        name: "unshifted_timers",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: PROCESS_ENDS,
        about: "The system stopped answering, or that member crashed, after a clock fault that could not shift its timers.",
        test: Test::Finding(doubts::unshifted_timers),
    },
    Excuse {
        name: "untraced_syncs",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: RUN_ENDS,
        about: "Data or a member was lost after a power cut, and Veil could not trace its calls of `sync_file_range`.",
        test: Test::Finding(doubts::untraced_syncs),
    },
    Excuse {
        name: "dead_connections",
        effect: Effect::Doubt,
        scope: Scope::Any,
        bound: Bound::Until("a minute after the drop"),
        about: "An outage, a broken implied limit, or lasting errors in a run without trials follow a silent drop of connections, which only a timeout reveals.",
        test: Test::Finding(doubts::dead_connections),
    },
    Excuse {
        name: "overloaded_system",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "After a trial, a request worked while the load was paused, but not under the load. Or it failed in part, at a higher rate than that of its baseline.",
        test: Test::Finding(doubts::overloaded_system),
    },
    Excuse {
        name: "overloaded_machine",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "After a trial, requests were slow, or they or a start timed out, while the machine was overloaded. Timeouts are not excused if the requests had been prompt under such load.",
        test: Test::Finding(doubts::overloaded_machine),
    },
    Excuse {
        name: "raised_rate",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "Requests were slow or timed out, or a check or a log pattern failed, while a hunt had raised the scenario's rate.",
        test: Test::Finding(doubts::raised_rate),
    },
    Excuse {
        name: "machine_stalled",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: Bound::Until("the stall and its backlog are over"),
        about: "A limit is met without the [stalls](verdict.md#machine-stalls) of the machine.",
        test: Test::Delay(limits::machine_stalled),
    },
    Excuse {
        name: "delayed_requests",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: Bound::Until("the delay is over"),
        about: "A limit is met without the pauses of the load generator, or a latency limit without the delays of an overloaded machine.",
        test: Test::Delay(limits::delayed_requests),
    },
    Excuse {
        name: "too_few_users",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A limit on successes is broken, more flows were shed than failed, and the users were too few even for the system at its quickest.",
        test: Test::Limit(limits::too_few_users),
    },
    Excuse {
        name: "unread_responses",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A limit may be met with the responses that the load generator lacked the memory to read in time.",
        test: Test::Limit(limits::unread_responses),
    },
    Excuse {
        name: "defective_client",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A limit is broken in a run that a mistake in one of your requests, or a failed load generator, has ended.",
        test: Test::Limit(limits::defective_client),
    },
    Excuse {
        name: "ended_early",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A count is too low in a run that has ended early, other than by `--abort-on-fail`.",
        test: Test::Limit(limits::ended_early),
    },
    Excuse {
        name: "late_generator",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A limit is broken, and the load generator or the run was more than 1 s late at an unknown time.",
        test: Test::Limit(limits::late_generator),
    },
    Excuse {
        name: "still_in_flight",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "A limit may be met with the requests that were in flight when the recording ended.",
        test: Test::Limit(limits::still_in_flight),
    },
    Excuse {
        name: "starved_nodes",
        effect: Effect::Doubt,
        scope: Scope::NoFault,
        bound: RUN_ENDS,
        about: "In a run without faults, a limit is broken while other programs [starve](verdict.md#machine-stalls) busy nodes.",
        test: Test::Limit(limits::starved_nodes),
    },
];

impl Excuse {
    /// The one with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        EXCUSES.iter().find(|excuse| excuse.name == name)
    }

    fn reaches(&self, incident: &Incident, hit: &Hit) -> bool {
        let is_in_scope = match self.scope {
            Scope::Own => incident.member == Some(hit.member),
            Scope::Other => incident.member != Some(hit.member),
            Scope::Any | Scope::NoFault => true,
        };
        let until = match self.bound {
            Bound::AfterHeal(time) => hit.to.saturating_add(time),
            Bound::Until(_) => Duration::MAX,
        };
        is_in_scope && (hit.from..=until).contains(&incident.at)
    }
}

/// The excuse for an incident, and the index of the hit behind it: the first active one, or else the last one healed.
pub fn explain(incident: &Incident, hits: &[Hit]) -> Option<(&'static Excuse, Option<usize>)> {
    EXCUSES.iter().find_map(|excuse| match excuse.test {
        Test::AfterFault(applies) => {
            let all = hits.iter().enumerate().rev();
            let causes = all.filter(|(_, hit)| excuse.reaches(incident, hit) && applies(incident, hit));
            causes.max_by_key(|(_, hit)| hit.to).map(|(index, _)| (excuse, Some(index)))
        }
        Test::Alone(applies) => applies(incident).then_some((excuse, None)),
        _ => None,
    })
}

/// The excuse with which delays leave a limit undecided, and what that adds to its value.
pub(crate) fn for_delayed(case: &Delayed) -> Option<(&'static str, String)> {
    let applies = !case.judged.holds && limits::delays_can_break(case.limit, case.judged.value);
    EXCUSES.iter().find_map(|excuse| match excuse.test {
        Test::Delay(grounds) if applies => Some((excuse.name, grounds(case)?)),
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
        let doubt = EXCUSES.iter().find_map(|excuse| match excuse.test {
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
        finding.doubt = EXCUSES.iter().find_map(|excuse| {
            let Test::Finding(grounds) = excuse.test else { return None };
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
