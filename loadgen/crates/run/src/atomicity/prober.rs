//! The course of the probes: samples without a fault, a probe at each call, and the confirmation of each suspect.

use std::{collections::BTreeSet, time::Duration};

use loadgen_client::Twice;
use loadgen_data::{Deviation, Expectation, Judgement};
use loadgen_record::quantity::counted;
use tokio::time::{Instant, sleep};

use super::{
    Broken, Order, ProbeError, Probed,
    bench::{Attempt, Bench, PATIENCE, Pace},
    probe::{self, Deliveries, Probe},
    reply::Reply,
    sender::{Ready, Target},
};
use crate::progress::Step;

/// How many samples a request gets, after one that fills caches.
const SAMPLES: usize = 3;
/// How often a request is tried until it works. An earlier probe may have left a broken connection, or a full basket.
const TRIES: u32 = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// What is known of a request.
struct Subject<'a> {
    target: Target<'a>,
    /// That of the steps before it, and its own.
    lead: Pace,
    pace: Pace,
    expectation: Expectation,
    replies: Vec<Reply>,
    deliveries: Deliveries,
    /// Those that are yet to be made.
    probes: Vec<Probe>,
    /// Whether its last probe has failed and changed nothing, so that the next needs no new steps before it.
    is_undone: bool,
    /// Whether it works when it is sent again like that; `None` until that is tried. A form's token may work only once.
    may_go_back: Option<bool>,
}

/// A probe that has broken its call.
struct Made {
    attempt: Attempt,
    reply: Reply,
}

impl Subject<'_> {
    fn judge(&self, attempt: &Attempt, reply: &Reply) -> Option<Deviation> {
        let mut deviation = self.expectation.judge(&attempt.effect, reply.acknowledges(&self.replies))?;
        // The next page may show an error.
        if reply.leads_back && deviation.judgement == Judgement::Lost {
            deviation.judgement = Judgement::Review;
        }
        Some(deviation)
    }

    fn signature(&self, Deviation { judgement, subjects, .. }: &Deviation) -> String {
        let kind = match judgement {
            Judgement::HalfDone => "half_done",
            Judgement::DoneTwice => "done_twice",
            Judgement::Lost => "lost",
            Judgement::Review => "review",
        };
        format!("{kind}/{}/{}", self.target.name, Vec::from_iter(subjects.iter().cloned()).join("+"))
    }
}

pub(super) struct Prober<'a> {
    bench: Bench<'a>,
    order: &'a Order,
    tell: &'a dyn Fn(String),
    probed: &'a mut Probed,
    /// When the samples were made, s.
    usual_s: &'a mut Vec<(f64, f64)>,
    deadline: Instant,
    /// How long a suspect has to be put right.
    grace: Duration,
}

impl<'a> Prober<'a> {
    pub(super) fn new(
        bench: Bench<'a>,
        order: &'a Order,
        tell: &'a dyn Fn(String),
        probed: &'a mut Probed,
        usual_s: &'a mut Vec<(f64, f64)>,
    ) -> Self {
        let (deadline, grace) = (Instant::now() + order.time_limit, bench.system.client.timeouts.convergence);
        Self { bench, order, tell, probed, usual_s, deadline, grace }
    }

    /// A hunt cannot pass until each write was reset. For requests that are meant to write, that `is_required`, and has twice the time.
    fn goes_on(&self, is_required: bool) -> bool {
        let overtime = if is_required { self.order.time_limit } else { Duration::ZERO };
        let has_failed = self.probed.broken.iter().any(|one| one.is_finding() && one.accepted.is_none());
        Instant::now() < self.deadline + overtime && (self.order.keeps_going || !has_failed)
    }

    /// Breaks the most telling calls of all requests first.
    pub(super) async fn run(mut self) -> Result<(), ProbeError> {
        let (mut subjects, mut reads) = (Vec::new(), Vec::new());
        let mut targets = self.bench.targets.clone();
        targets.retain(|target| self.order.request.as_ref().is_none_or(|only| only == target.name));
        for target in targets {
            let learned = match self.goes_on(target.may_write) {
                true if !target.may_write && !self.bench.commits(target).await? => continue,
                true => self.learn(target).await?,
                false if target.may_write => Err("its turn did not come".to_owned()),
                false => {
                    reads.push(target.name);
                    continue;
                }
            };
            match learned {
                Ok(mut subject) => {
                    (self.tell)(format!(
                        "{}: {}",
                        target.name,
                        counted(subject.probes.len() as u64, "probe")
                    ));
                    self.probe_rank(&mut subject, Some(0)).await?;
                    subjects.push(subject);
                }
                Err(why) => {
                    self.probed.skipped.insert(target.name.to_owned());
                    self.probed.unchecked.insert(0, format!("{} is not probed: {why}", target.name));
                }
            }
        }
        self.probed.unchecked.extend(
            (!reads.is_empty()).then(|| {
                format!("there was no time to see whether these requests write: {}", reads.join(", "))
            }),
        );
        for rank in [None, Some(1), Some(2)] {
            for subject in &mut subjects {
                self.probe_rank(subject, rank).await?;
            }
        }
        for Subject { target, expectation, probes, .. } in &subjects {
            self.probed.left += probes.len() as u64;
            for (tables, what) in [
                (expectation.varying_tables(), "varies"),
                (expectation.excused_tables(), "is only listed for review"),
            ] {
                let tables = Vec::from_iter(tables).join(", ");
                self.probed.unchecked.extend(
                    (!tables.is_empty()).then(|| format!("what {} does to {tables} {what}", target.name)),
                );
            }
        }
        Ok(())
    }

    /// The inner error says why the request cannot be sent, or fails without a probe.
    async fn send(
        &self,
        subject: &mut Subject<'a>,
        probe: Option<(&Probe, Duration)>,
    ) -> Result<Result<(Attempt, Reply), String>, ProbeError> {
        let goes_back = std::mem::take(&mut subject.is_undone) && probe.is_some();
        match (self.bench.sender.go_back_to(subject.target).filter(|_| goes_back), subject.may_go_back) {
            (Some(ready), Some(true)) => {
                let sent = self.bench.send(ready, probe).await?;
                subject.may_go_back = Some(sent.as_ref().is_ok_and(|(attempt, _)| attempt.hit.is_some()));
                return Ok(sent);
            }
            (Some(ready), None) => subject.may_go_back = Some(self.works(subject, ready).await?),
            _ => {}
        }
        match self.bench.lead_to(subject.target, &mut subject.lead).await? {
            Ok(ready) => self.bench.send(ready, probe).await,
            Err(why) => Ok(Err(why)),
        }
    }

    /// Whether a request that is `ready` has its usual response and effect without a fault.
    async fn works(&self, subject: &Subject<'a>, ready: Ready<'a>) -> Result<bool, ProbeError> {
        let Ok((mut attempt, reply)) = self.bench.send(ready, None).await? else { return Ok(false) };
        let is_done = |attempt: &Attempt| subject.pace.is_at_rest(attempt);
        self.bench.watch(&mut attempt, PATIENCE, &subject.deliveries, is_done).await?;
        Ok(reply.acknowledges(&subject.replies) && subject.judge(&attempt, &reply).is_none())
    }

    /// Sends a request without a fault until it works, and lets it come to rest.
    async fn sample(
        &mut self,
        subject: &mut Subject<'a>,
    ) -> Result<Result<(Attempt, Reply), String>, ProbeError> {
        let mut sent = self.send(subject, None).await?;
        for _ in 1..TRIES {
            if sent.is_err() {
                sleep(RETRY_PAUSE).await;
                sent = self.send(subject, None).await?;
            }
        }
        let Subject { pace, deliveries, .. } = subject;
        if let Ok((attempt, _)) = &mut sent {
            self.bench.watch(attempt, PATIENCE, deliveries, |attempt| pace.is_at_rest(attempt)).await?;
            pace.learn(attempt);
            self.usual_s.push((attempt.from_s, self.bench.now_s()));
        }
        Ok(sent)
    }

    /// The inner error says why a request cannot be probed.
    async fn learn(&mut self, target: Target<'a>) -> Result<Result<Subject<'a>, String>, ProbeError> {
        let (lead, pace, expectation, replies, deliveries, probes) = Default::default();
        let (is_undone, may_go_back) = (false, (!target.has_lead()).then_some(false));
        let mut subject =
            Subject { target, lead, pace, expectation, replies, deliveries, probes, is_undone, may_go_back };
        let _step = Step::begin(format!("learning the effect of {}", target.name));
        let mut samples = Vec::new();
        for _ in 0..=SAMPLES {
            match self.sample(&mut subject).await? {
                Ok(sample) => samples.push(sample),
                Err(why) => return Ok(Err(why)),
            }
        }
        samples.remove(0);
        let calls = Vec::from_iter(samples.iter().map(|(attempt, _)| attempt.calls.clone()));
        subject.deliveries = Deliveries::new(&calls, &self.bench.idle);
        for (mut attempt, reply) in samples {
            subject.deliveries.add_to(&mut attempt.effect, &attempt.calls, None);
            subject.expectation.add_sample(attempt.effect);
            subject.replies.push(reply);
        }
        subject.probes = probe::all(&calls, &self.bench.idle);
        if self.bench.system.idempotent_requests().contains(&target.name) {
            subject.probes.splice(..0, probe::duplicates(&subject.probes));
        }
        subject.probes.retain(|probe| self.order.excluded.iter().all(|fault| fault != probe.fault()));
        if let Some(place) =
            subject.probes.iter().position(|probe| Some(probe.to_string()) == self.order.first)
        {
            subject.probes[place].rank = 0;
            subject.probes[..=place].rotate_right(1);
        }
        Ok(match () {
            () if !subject.expectation.has_rows() => {
                Err("it does not change the same tables each time".to_owned())
            }
            () if subject.probes.is_empty() => Err("it makes no call that can be broken".to_owned()),
            () => Ok(subject),
        })
    }

    /// Makes the probes of a rank, or else one at each write that has had none.
    async fn probe_rank(&mut self, subject: &mut Subject<'a>, rank: Option<u8>) -> Result<(), ProbeError> {
        let is_due = |probe: &Probe, reset: &BTreeSet<String>| match rank {
            Some(rank) => probe.rank == rank,
            None => probe.rank < 2 && probe.reset_call().is_some_and(|call| !reset.contains(&call)),
        };
        while self.goes_on(rank.is_none())
            && let Some(place) =
                subject.probes.iter().position(|probe| is_due(probe, &self.probed.reset_calls))
        {
            let probe = subject.probes.remove(place);
            if let Err(why) = self.examine(subject, &probe).await? {
                self.probed.is_cut_short = true;
                let left = counted(std::mem::take(&mut subject.probes).len() as u64, "probe");
                self.probed
                    .unchecked
                    .insert(0, format!("{} lacks {left}: after {probe}, {why}", subject.target.name));
            }
        }
        Ok(())
    }

    /// Why the scenario accepts a finding.
    fn accepted(&self, signature: &str, probe: &Probe) -> Option<String> {
        let mut alike = self.order.accept.iter().filter(|one| one.signature == signature);
        let entry =
            alike.find(|one| one.faults.is_empty() || one.faults.iter().any(|fault| fault == probe.fault()));
        entry.map(|one| one.reason.clone())
    }

    fn is_known(&self, signature: &str, probe: &Probe) -> bool {
        let accepted = self.accepted(signature, probe);
        self.probed.broken.iter().any(|one| one.signature == signature && one.accepted == accepted)
    }

    /// Makes a probe, and waits until its effect is right or known. `None` if its call did not come.
    async fn make(&self, subject: &mut Subject<'a>, probe: &Probe) -> Result<Option<Made>, ProbeError> {
        let wait = subject.pace.quiet();
        let Ok((mut attempt, reply)) = self.send(subject, Some((probe, wait))).await? else {
            return Ok(None);
        };
        attempt.hit.iter().for_each(|hit| subject.expectation.add_passing(&hit.passing));
        // A job that a fault has hit may be repeated after all looks done.
        let quiet =
            if attempt.hit.as_ref().is_some_and(|hit| hit.is_late) { wait.max(PATIENCE / 2) } else { wait };
        let is_done = |attempt: &Attempt| {
            let deviation = subject.judge(attempt, &reply);
            attempt.quiet() >= quiet
                && deviation.is_none_or(|one| self.is_known(&subject.signature(&one), probe))
        };
        self.bench.watch(&mut attempt, PATIENCE, &subject.deliveries, is_done).await?;
        subject.is_undone = attempt.effect.is_empty() && !reply.is_ok;
        Ok(attempt.hit.is_some().then_some(Made { attempt, reply }))
    }

    /// Adds a sample, which shows what is due to chance or to the age of the data. The error says how the request has stopped
    /// working.
    async fn control(&mut self, subject: &mut Subject<'a>) -> Result<Result<(), String>, ProbeError> {
        for _ in 0..TRIES {
            match self.sample(subject).await? {
                Ok((attempt, reply)) if subject.expectation.is_like(&attempt.effect) => {
                    subject.expectation.add_sample(attempt.effect);
                    subject.replies.push(reply);
                    return Ok(Ok(()));
                }
                Ok(_) => {}
                Err(why) => return Ok(Err(why)),
            }
        }
        Ok(Err("it no longer has its usual effect".to_owned()))
    }

    /// Gives the system time to put a suspect right. Returns what is wrong after that.
    async fn await_repair(
        &mut self,
        subject: &Subject<'a>,
        made: &mut Made,
        probe: &Probe,
    ) -> Result<Option<Deviation>, ProbeError> {
        let Made { attempt, reply } = made;
        let may_heal = |attempt: &Attempt| {
            subject.judge(attempt, reply).filter(|one| {
                let signature = subject.signature(one);
                matches!(one.judgement, Judgement::HalfDone | Judgement::Lost)
                    && !self.is_known(&signature, probe)
                    && self.accepted(&signature, probe).is_none()
            })
        };
        if let Some(Deviation { subjects, .. }) = may_heal(attempt) {
            let (name, from_s) = (subject.target.name, self.bench.now_s());
            (self.tell)(format!(
                "{name} is incomplete in {} after {probe}; waiting up to {:?} for a repair",
                Vec::from_iter(subjects).join(", "),
                self.grace
            ));
            let _step = Step::begin(format!("waiting for the data of {name} to be repaired"));
            let is_done = |attempt: &Attempt| may_heal(attempt).is_none() && attempt.quiet() >= PATIENCE / 2;
            self.bench.watch(attempt, self.grace, &subject.deliveries, is_done).await?;
            // A system that has done nothing for so long has no job that repairs.
            let is_vain = may_heal(attempt).is_some() && !self.bench.tracker.has_embedded_database();
            if is_vain && !self.bench.has_calls(from_s).await? {
                self.grace = self.grace.min(PATIENCE);
            }
        }
        Ok(subject.judge(attempt, reply))
    }

    /// Makes a probe, and records what it shows. The inner error says how the request has stopped working.
    async fn examine(
        &mut self,
        subject: &mut Subject<'a>,
        probe: &Probe,
    ) -> Result<Result<(), String>, ProbeError> {
        let (name, more) = (subject.target.name, subject.probes.len());
        let _step = Step::begin(format!("{name}, with {} to go", counted(more as u64 + 1, "probe")));
        let mut made = self.make(subject, probe).await?;
        if made.is_none() {
            if let Err(why) = self.control(subject).await? {
                return Ok(Err(why));
            }
            made = self.make(subject, probe).await?;
        }
        let Some(mut made) = made else {
            self.probed.is_cut_short |= Some(probe.to_string()) == self.order.first;
            self.probed
                .unchecked
                .push(format!("the call of {probe} did not come for {}", subject.target.name));
            return Ok(Ok(()));
        };
        self.probed.probes += 1;
        self.probed.reset_calls.extend(probe.reset_call());
        self.probed.requests.insert(subject.target.name.to_owned());
        let suspect = self.await_repair(subject, &mut made, probe).await?;
        if suspect.is_none_or(|one| self.is_known(&subject.signature(&one), probe)) {
            return Ok(Ok(()));
        }
        let mut is_allowed = false;
        if probe.twice() == Some(Twice::InARow) {
            // Two copies at once would show the same, and no race.
            subject.probes.retain(|probe| probe.twice().is_none());
            // HTTP lets each PUT add a revision.
            is_allowed = !self.bench.system.stated_idempotent_requests().contains(&subject.target.name);
        }
        let span_s = (made.attempt.from_s, self.bench.now_s());
        let works = self.control(subject).await?;
        let Some(mut deviation) = subject.judge(&made.attempt, &made.reply) else { return Ok(works) };
        if is_allowed {
            deviation.judgement = Judgement::Review;
        }
        let (mut failed, mut runs) = (1, 1);
        if works.is_ok() && deviation.judgement != Judgement::Review {
            // What an earlier probe had left may have caused it.
            while failed < 2 && runs < 3 {
                subject.is_undone = false;
                let again = self
                    .make(subject, probe)
                    .await?
                    .and_then(|again| subject.judge(&again.attempt, &again.reply));
                let is_same = |again: Deviation| {
                    again.judgement == deviation.judgement && !again.subjects.is_disjoint(&deviation.subjects)
                };
                failed += u32::from(again.is_some_and(is_same));
                runs += 1;
            }
        }
        // Half of a request can keep all later ones from working. A request that does nothing any more loses nothing.
        if failed < 2 && !(works.is_err() && deviation.judgement == Judgement::HalfDone) {
            deviation.judgement = Judgement::Review;
        }
        let signature = subject.signature(&deviation);
        if !self.is_known(&signature, probe) {
            let broken = Broken {
                accepted: self.accepted(&signature, probe),
                signature,
                request: subject.target.name.to_owned(),
                probe: probe.to_string(),
                response: made.reply.text,
                deviation,
                lasted_s: made.attempt.quiet().as_secs_f64(),
                failed,
                runs,
                span_s,
                logs: Vec::new(),
            };
            if broken.is_finding() && broken.accepted.is_none() {
                (self.tell)(format!("found: {}", broken.text()));
            }
            self.probed.broken.push(broken);
        }
        Ok(works)
    }
}
