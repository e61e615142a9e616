//! Which failures of a run only follow from others.

use loadgen_record::properties::{Modality, Source};
use loadgen_scenario::HistoryCheck;

use crate::{Finding, Kind, Rule, Variant, service::DECIDING_S};

/// Anomalies that one bug tends to cause together, by the beginnings of their names. Each explains the later ones.
const FAMILIES: [&[&str]; 2] = [
    &["lost", "dirty read", "back again", "stale"],
    &["incompatible-order", "G0", "G1c", "G-single", "lost-update", "G-nonadjacent", "G2"],
];

impl Finding {
    /// Whether another failure among all findings of its run explains this one. At least one failure is no consequence.
    pub fn is_consequence(&self, all: &[Self]) -> bool {
        all.iter().any(|other| other.is_failure() && other.explains(self))
    }

    /// Whether accepting the failure that explains it covers it too. That holds for a lack of service. A checker, a check or
    /// a test command may have seen another bug, unless the command fails because a member is down, or never recovers itself.
    pub fn is_accepted_with_cause(&self, all: &[Self]) -> bool {
        let name = |one: &Self| one.variant.as_ref().map(Variant::name);
        let mut causes = all.iter().filter(|other| other.is_failure() && other.explains(self));
        match self.rule {
            Rule::Check(_) | Rule::Property(Source::Check, _) => false,
            Rule::Property(Source::Command, _) => {
                causes.any(|cause| cause.unavailability() == Some(0) || name(cause) == name(self))
            }
            _ => true,
        }
    }

    fn explains(&self, other: &Self) -> bool {
        let is_down = self.unavailability() == Some(0);
        match (other.kind, &other.rule) {
            // A control may still show that it needs no fault.
            _ if matches!(self.variant, Some(Variant::Slow(_))) => false,
            (_, Rule::NoCrash | Rule::Restarts) => {
                is_down && other.members.is_empty() && !self.members.is_empty()
            }
            (_, Rule::Property(Source::Log, _)) => {
                is_down && self.cause.is_some() && self.cause == other.cause
            }
            _ if self.harm.is_some() && other.follows.is_some() => {
                self.variant == other.follows.clone().map(Variant::Property)
            }
            // A run may go on after wrong data, and have an outage much later.
            (_, Rule::Property(Source::Check, Modality::Eventually)) => {
                self.rule == Rule::Steady && (other.harm.is_none() || other.trial == self.trial)
            }
            // A wrong answer counts as an error of its request.
            (_, Rule::Steady) if matches!(self.rule, Rule::Property(Source::Response, _)) => {
                other.unsteady.as_ref().is_some_and(|one| {
                    self.variant == Some(Variant::Property(one.subject.clone()))
                        && (1..=self.violations).contains(&one.failed)
                })
            }
            (Kind::Diverged, _) => self.kind == Kind::WrongAnswer && matches!(self.rule, Rule::Check(_)),
            (Kind::WrongAnswer, Rule::Check(HistoryCheck::Consistency)) => FAMILIES.iter().any(|family| {
                self.rank(family).zip(other.rank(family)).is_some_and(|(own, others)| own < others)
            }),
            // It covers what these two check.
            (Kind::WrongAnswer, Rule::Check(HistoryCheck::Linearizable)) => {
                matches!(self.rule, Rule::Check(HistoryCheck::NoLostAck | HistoryCheck::Quota))
            }
            _ => self.unavailability().zip(other.unavailability()).is_some_and(|(own, others)| {
                // What was over before a member failed has another cause. A command may notice an exit before the run does.
                let was_over = self.span_s.zip(other.span_s).is_some_and(|(own, earlier)| match other.kind {
                    Kind::Outage => earlier.1 < own.0,
                    Kind::CommandFailed => is_down && earlier.1 + DECIDING_S < own.0,
                    _ => false,
                });
                own < others && !was_over
            }),
        }
    }

    /// For a lack of service, how far it is from naming a cause.
    fn unavailability(&self) -> Option<u8> {
        match (self.kind, &self.rule) {
            (_, Rule::NoCrash | Rule::Restarts) => Some(0),
            (_, Rule::Serves | Rule::Steady) => Some(1),
            (Kind::NotRecovered, _) => Some(2),
            (Kind::Outage, _) => Some(3),
            (Kind::Unavailable | Kind::CommandFailed, _) => Some(4),
            _ => None,
        }
    }

    /// The place of its anomaly in a family. `G0` comes before `G0-realtime`.
    fn rank(&self, family: &[&str]) -> Option<(usize, usize)> {
        let Some(Variant::Anomaly(name)) = self.variant else { return None };
        Some((family.iter().position(|start| name.starts_with(start))?, name.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Member;

    fn of(kind: Kind, rule: Rule, cause: Option<&str>) -> Finding {
        let members = vec![Member { id: 1, name: "n1".into() }];
        Finding { members, cause: cause.map(str::to_owned), ..Finding::new(kind, rule, String::new()) }
    }

    fn anomaly(name: &'static str) -> Finding {
        Finding {
            variant: Some(Variant::Anomaly(name)),
            ..of(Kind::WrongAnswer, Rule::Check(HistoryCheck::Consistency), None)
        }
    }

    #[test]
    fn only_causes_are_left() {
        let all = [
            anomaly("lost"),
            anomaly("duplicate"),
            of(Kind::Crash, Rule::NoCrash, Some("KeyError")),
            of(Kind::NotRecovered, Rule::Restarts, Some("bad log")),
            of(Kind::Leak, Rule::NoLeak, None),
            anomaly("stale"),
            of(Kind::Diverged, Rule::ReplicasAgree, None),
            of(Kind::NotRecovered, Rule::Serves, None),
            of(Kind::Outage, Rule::NoOutage, None),
        ];
        for (at, one) in all.iter().enumerate() {
            assert_eq!(one.is_consequence(&all), at >= 5, "{one:?}");
            assert!(!one.is_consequence(std::slice::from_ref(one)), "{one:?}");
        }
    }

    #[test]
    fn a_slow_request_explains_no_other_failure() {
        let steady =
            |variant| Finding { variant: Some(variant), ..of(Kind::NotRecovered, Rule::Steady, None) };
        let backlog = of(Kind::WrongAnswer, Rule::Property(Source::Check, Modality::Eventually), None);
        assert!(backlog.is_consequence(&[steady(Variant::Request("order".into()))]));
        assert!(!backlog.is_consequence(&[steady(Variant::Slow("order".into()))]));
    }

    #[test]
    fn accepting_an_outage_covers_a_command_only_if_it_is_its_own_or_a_member_is_down() {
        let command = |name: &str, at_s| Finding {
            variant: Some(Variant::Property(name.to_owned())),
            span_s: Some((at_s, at_s)),
            ..of(Kind::CommandFailed, Rule::Property(Source::Command, Modality::Always), None)
        };
        let at_9_s = |finding| Finding { span_s: Some((9.0, 9.0)), ..finding };
        let stuck = at_9_s(Finding {
            variant: Some(Variant::Property("order".to_owned())),
            ..of(Kind::NotRecovered, Rule::Property(Source::Command, Modality::Eventually), None)
        });
        let crash = at_9_s(of(Kind::Crash, Rule::NoCrash, None));
        for (cause, command, is_covered) in [
            (&stuck, command("order", 2.0), true),
            (&stuck, command("audit", 2.0), false),
            (&crash, command("audit", 10.0), true),
            (&crash, command("audit", 8.5), true),
            (&crash, command("audit", 2.0), false),
        ] {
            let all = [cause.clone(), command];
            assert_eq!(all[1].is_accepted_with_cause(&all), is_covered, "{all:?}");
        }
    }

    #[test]
    fn an_exit_has_the_signature_of_its_cause_whenever_it_is_noticed() {
        for (kind, rule) in [(Kind::Crash, Rule::NoCrash), (Kind::NotRecovered, Rule::Restarts)] {
            assert_eq!(of(kind, rule, Some("bad log")).signature(), "crash/no_crash/bad log");
        }
    }
}
