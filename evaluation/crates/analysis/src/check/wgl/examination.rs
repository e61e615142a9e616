//! Examines one object after the other, and records the findings and the effort.

use loadgen_record::{quantity::thousands, read::escape::line};

use super::{
    decide::decide,
    draw,
    model::{Model, Operation, Source},
    search::{Budget, Exhausted, Found, Searched},
    shrink,
};
use crate::check::{Examined, Violations};

/// Budget for all objects, in steps, in addition to what each gets for its length. A history with few overlaps takes one or two for each operation.
const ALL_STEPS: u64 = 1_000_000_000;
/// Maximum number of undecided objects that are named.
const NAMED: usize = 3;

/// Knows the principal of each operation, by its number.
pub(crate) trait Principals {
    /// The name of the principal.
    fn who(&self, op: u64) -> Option<&str>;
}

/// A check in progress.
pub(crate) struct Examination<'o, O> {
    objects: &'o O,
    steps_left: u64,
    violations: Violations,
    /// How many objects were examined.
    looked_at: u64,
    steps: u64,
    /// The maximum number of configurations that were kept at the same time.
    most: usize,
    /// The number of undecided objects, and the first of them in words.
    undecided: (u64, Vec<String>),
    /// Further remarks about what was examined.
    remarks: Vec<String>,
}

impl<'o, O: Principals> Examination<'o, O> {
    pub(crate) fn new(objects: &'o O) -> Self {
        Self {
            objects,
            steps_left: ALL_STEPS,
            violations: Violations::default(),
            looked_at: 0,
            steps: 0,
            most: 0,
            undecided: (0, Vec::new()),
            remarks: Vec::new(),
        }
    }

    /// Searches for an order, without a verdict yet.
    pub(crate) fn search<M: Model>(
        &mut self,
        model: &M,
        from: &M::State,
        operations: &[Operation<M>],
        most: Budget,
    ) -> Found {
        let budget = Budget { steps: most.steps.min(self.steps_left), ..most };
        let Searched { found, steps, most, .. } =
            decide(model, std::slice::from_ref(from), operations, budget);
        self.steps_left -= steps.min(self.steps_left);
        self.steps += steps;
        self.most = self.most.max(most);
        found
    }

    /// Records the final result for an object.
    pub(crate) fn judge<M: Model>(
        &mut self,
        model: &M,
        from: &M::State,
        operations: &[Operation<M>],
        found: Found,
        subject: impl Fn() -> String,
    ) {
        self.looked_at += 1;
        match found {
            Found::Linearizable => {}
            Found::Undecided(exhausted) => {
                let (count, named) = &mut self.undecided;
                *count += 1;
                if named.len() < NAMED {
                    let why = match exhausted {
                        Exhausted::Steps => "too many steps",
                        Exhausted::Configurations => "too many candidate states",
                    };
                    named.push(format!("{} ({why})", line(&subject())));
                }
            }
            Found::Violation { at } => {
                let objects = self.objects;
                self.violations.add(|| {
                    let example = shrink::shrink(model, std::slice::from_ref(from), operations, at);
                    let who = |source: &Source| match source {
                        Source::Operation(op) => {
                            objects.who(*op).map(|who| format!("{} ", line(who))).unwrap_or_default()
                        }
                        Source::ReadBack(_) => String::new(),
                    };
                    let answers = match example.answered.len() {
                        1 => "this answer".to_owned(),
                        count => format!("these {count} answers together"),
                    };
                    format!(
                        "{}: no order explains {answers}\n{}",
                        line(&subject()),
                        draw::draw(model, &example, who)
                    )
                });
            }
        }
    }

    /// Reports an error that is visible without a search. The description may ask who has sent an operation.
    pub(crate) fn accuse(&mut self, describe: impl FnOnce(&dyn Fn(u64) -> Option<&'o str>) -> String) {
        let objects = self.objects;
        self.violations.add(|| describe(&|op| objects.who(op)));
    }

    /// Adds a remark about what was examined, or was not.
    pub(crate) fn remark(&mut self, remark: String) {
        self.remarks.push(remark);
    }

    /// The result: how many operations on `objects` were examined, in words.
    pub(crate) fn conclude(self, operations: u64, objects: &str, blind_spot: Option<String>) -> Examined {
        let mut effort = format!(
            "{} operations on {} {objects}, in {} steps with at most {} candidate states",
            thousands(operations),
            thousands(self.looked_at),
            thousands(self.steps),
            thousands(self.most as u64),
        );
        for remark in self.remarks {
            effort += &format!("; {remark}");
        }
        let (undecided, mut named) = self.undecided;
        let open = (undecided > 0).then(|| {
            let more = undecided - named.len() as u64;
            if more > 0 {
                named.push(format!("{} more", thousands(more)));
            }
            format!(
                "{} of {} could not be decided: {}",
                thousands(undecided),
                thousands(self.looked_at),
                named.join(", ")
            )
        });
        let unseen: Vec<String> = [blind_spot, open].into_iter().flatten().collect();
        let unseen = (!unseen.is_empty()).then(|| unseen.join("; "));
        Examined { result: self.violations.conclude(unseen), operations, effort: Some(effort) }
    }
}
