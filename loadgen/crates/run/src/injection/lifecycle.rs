//! Injects a fault into the nodes that it has claimed, verifies it, and heals it.

use std::{future::pending, sync::Arc, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::{
    Cluster,
    evidence::{Observation, finding},
    link::DirectedLink,
};
use loadgen_record::{Event, EventKind, evidence::COMMAND_MS, interruption::Cause};
use loadgen_scenario::{
    Target,
    fault::{BreakCall, Capability, Effect, FaultError, FaultFuture, FaultKind, ProcessState},
};
use loadgen_workload::generator::feedback::Control;
use parking_lot::Mutex;
use tokio::{
    sync::Barrier,
    time::{Instant, sleep, sleep_until},
};
use veil_types::NodeId;

use super::{
    Injected, Injector, Progress,
    call_point::AtCall,
    choice::Choice,
    claims::Claim,
    crash_point,
    evidence::{Meter, Site},
};

/// The interval at which the nodes of a fault are verified one after the other. Probes need CPU time. If all ran at
/// once, they would disturb the measurements of the fault.
const VERIFY_APART: Duration = Duration::from_millis(40);

/// A fault that has found its targets.
pub(super) struct Injection<'a> {
    pub(super) injector: &'a Injector,
    pub(super) number: usize,
    pub(super) kind: FaultKind,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) choice: Choice,
    /// When it was due, or had waited for its targets.
    pub(super) asked: Instant,
    /// How long after that it is healed; `None` at the end of the load.
    pub(super) length: Option<Duration>,
    /// The member that has reached the crash point first.
    pub(super) held: Option<NodeId>,
    /// The call that it has reached.
    pub(super) at_call: Option<AtCall>,
    pub(super) log: Mutex<Injected>,
}

/// The fault on one of its nodes.
struct NodeFault {
    claim: Claim,
    effect: Box<dyn Effect>,
    meter: Meter,
}

impl Injection<'_> {
    pub(super) async fn run(mut self, claims: Vec<Claim>) -> Injected {
        let keys = self.kind.downcast::<BreakCall>().and_then(|fault| fault.keys);
        let _narrowed = match keys.zip(self.injector.generators.as_ref()) {
            Some((keys, generators)) => Some(generators.narrow(self.number, keys).await),
            None => None,
        };
        // The supervisor is not told yet: this fault explains no exit during the wait.
        if !self.kind.crash_point().longest_wait().is_zero() && !self.reach(&claims).await {
            claims.into_iter().for_each(Claim::healed);
            return self.log.into_inner();
        }
        if self.kind.process_state() == ProcessState::Untouched {
            self.run_together(claims, None).await;
        } else {
            let is_instant =
                self.kind.capability() == Capability::Power && self.cluster.faulty_disks().is_some();
            let barrier = is_instant.then(|| Barrier::new(claims.len()));
            // Another fault may delay or end it on a single node.
            join_all(claims.into_iter().map(|claim| self.run_together(vec![claim], barrier.as_ref()))).await;
        }
        self.log.into_inner()
    }

    /// Waits for its file operation or its call, and returns whether it is to be injected. If a call does not come, the
    /// caller may be stuck, and a restart would cure it.
    async fn reach(&mut self, claims: &[Claim]) -> bool {
        join_all(claims.iter().map(Claim::before_injection)).await;
        let members = Vec::from_iter(claims.iter().map(|claim| claim.node));
        let is_loading = || *self.injector.load.borrow() == Progress::Running;
        if let Some((point, calls)) = self.kind.crash_point().call().zip(self.injector.calls.clone()) {
            let at_call = AtCall {
                calls,
                fault: self.number,
                kind: self.kind.clone(),
                point,
                targets: members.clone(),
            };
            let reached = at_call.reach(is_loading).await;
            if !matches!(reached, Ok(true)) {
                self.check(reached.map(drop).map_err(FaultError::from));
                self.injector.recorder.add(
                    &self.site(members[0], Vec::new()),
                    self.kind.name(),
                    vec![at_call.missed()],
                );
                return false;
            }
            self.at_call = Some(at_call);
        } else {
            match crash_point::reach(&*self.cluster, self.kind.crash_point(), &members, is_loading).await {
                Ok(held) => self.held = held,
                Err(error) => self.check(Err(error.into())),
            }
        }
        self.asked = Instant::now();
        true
    }

    fn site(&self, node: NodeId, links: Vec<DirectedLink>) -> Site {
        Site { fault: self.number, node, offset: self.choice.offset, cluster: self.cluster.clone(), links }
    }

    fn effect(&self, node: NodeId) -> Box<dyn Effect> {
        let on_node = self.kind.effect_in(&self.choice.topology, node);
        match (self.at_call.clone(), self.kind.downcast().zip(self.injector.generators.as_ref())) {
            (Some(at_call), _) => at_call.around(on_node, node),
            (_, Some((duplicate, generators))) => generators.effect(duplicate),
            _ => on_node,
        }
    }

    /// Takes each step on all of these nodes at once.
    async fn run_together(&self, claims: Vec<Claim>, barrier: Option<&Barrier>) {
        let faults = join_all(claims.into_iter().map(|claim| self.prepare(claim))).await;
        let Injector { calls, generators, start, .. } = self.injector;
        generators.iter().for_each(|all| all.note(Control::Injected));
        calls.iter().for_each(|calls| calls.note_injection(self.number, start.elapsed()));
        join_all(faults.iter().map(|fault| self.inject(fault, barrier))).await;
        join_all((1..).zip(&faults).map(|(place, fault)| self.stay(place, fault))).await;
        let effects = join_all(faults.into_iter().map(|fault| self.heal(fault))).await;
        generators.iter().for_each(|all| all.note(Control::Healed));
        calls.iter().for_each(|calls| calls.note_heal(self.number, start.elapsed()));
        let healthy = |node| self.is_healthy(node);
        for verified in
            join_all(effects.iter().map(|effect| effect.verify_healed(&*self.cluster, &healthy))).await
        {
            self.check(verified);
        }
    }

    async fn prepare(&self, claim: Claim) -> NodeFault {
        claim.before_injection().await;
        if let Some(supervisor) = &self.injector.supervisor {
            supervisor.before_fault(self.number, &self.kind, claim.node).await;
        }
        let node = claim.node - self.choice.offset;
        let effect = self.effect(node);
        let meter = self.injector.recorder.meter(self.site(node, effect.links()), &*self.kind).await;
        self.set_counting(node, false).await;
        NodeFault { claim, effect, meter }
    }

    /// Leaves the file operations of a shutdown and a start uncounted. A crash would wait for them in vain.
    async fn set_counting(&self, node: NodeId, is_on: bool) {
        use ProcessState::{Killed, Stopped, Unstable};
        if let (Some(disks), Killed | Stopped | Unstable) =
            (self.cluster.faulty_disks(), self.kind.process_state())
        {
            self.check(disks.set_counting(node, is_on).await.map_err(FaultError::from));
        }
    }

    /// The barrier is that of all nodes that the fault hits at one instant.
    async fn inject(&self, NodeFault { claim, effect, meter }: &NodeFault, barrier: Option<&Barrier>) {
        if let Some(barrier) = barrier {
            barrier.wait().await;
        }
        let inject = async {
            let armed = effect.arm(&*self.cluster).await;
            if let Some(barrier) = barrier {
                barrier.wait().await;
            }
            self.cluster.states().inspect(|states| states.hurry());
            effect.inject(&*self.cluster).await.and(armed)
        };
        self.step(EventKind::Fault, claim.node, || Box::pin(inject)).await;
        self.check(effect.complete(&*self.cluster).await);
        let left = crash_point::leave(&*self.cluster, self.kind.crash_point(), claim.node, self.held).await;
        self.check(left.map(|observed| meter.note(observed)).map_err(FaultError::from));
        claim.injected();
    }

    /// Keeps a fault active until it is due to be healed, and verifies meanwhile that it has taken effect. `place` is
    /// its position, from 1, among the nodes that are verified.
    async fn stay(&self, place: u32, fault: &NodeFault) {
        let verify = async {
            // Do not delay the healing of a short fault.
            sleep((VERIFY_APART * place).min(self.length.map_or(Duration::MAX, |length| length / 2))).await;
            self.check(fault.effect.verify(&*self.cluster, &|node| self.is_healthy(node)).await);
        };
        let until = async {
            tokio::join!(verify, self.maintain(fault));
        };
        self.check(fault.meter.during(fault.effect.stay(&*self.cluster, Box::pin(until))).await);
    }

    /// Waits until the fault is to be healed, and renews it whenever another one has undone it.
    async fn maintain(&self, NodeFault { claim, effect, .. }: &NodeFault) {
        loop {
            let due = async {
                match self.length {
                    Some(Duration::ZERO) => {}
                    Some(length) => sleep_until(self.asked + length).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                biased;
                _ = self.injector.load_ended() => return,
                () = due => return,
                () = claim.until_displaced() => return,
                () = claim.before_renewal() => {}
            }
            self.check(effect.inject(&*self.cluster).await);
            claim.injected();
        }
    }

    async fn heal(&self, NodeFault { claim, effect, meter }: NodeFault) -> Box<dyn Effect> {
        let is_down = claim.before_healing().await;
        let heal =
            || if is_down { effect.heal_while_down(&*self.cluster) } else { effect.heal(&*self.cluster) };
        let healing = async {
            match heal().await {
                Err(error) if self.is_retried(claim.node, &error).await => Ok(()),
                healed => healed,
            }
        };
        let is_healed = self.step(EventKind::Heal, claim.node, || Box::pin(healing)).await;
        if let Some(supervisor) = &self.injector.supervisor {
            supervisor.after_fault(self.number, claim.node, is_healed).await;
        }
        self.set_counting(claim.node - self.choice.offset, true).await;
        if self.kind.capability() == Capability::Rollout && *self.injector.load.borrow() != Progress::Running
        {
            let why = "the load ended before the update did, so not all lost requests are counted; raise --duration";
            meter.note(Some(Observation::text(finding::UNVERIFIED, why)));
        }
        meter.finish(effect.take_observations()).await;
        if is_healed {
            claim.healed();
        }
        effect
    }

    /// Whether a heal has only failed to start a member, and the supervisor goes on trying.
    async fn is_retried(&self, node: NodeId, error: &FaultError) -> bool {
        let Some(supervisor) = &self.injector.supervisor else { return false };
        // A replacement has further steps after the start.
        self.kind.capability() != Capability::Membership
            && crate::failures::classify(error).0 == Cause::NotStarted
            && supervisor.retries(self.number, node).await
    }

    /// Makes a change, and records it. Returns whether it has succeeded.
    async fn step<'a>(
        &self,
        event: EventKind,
        node: NodeId,
        change: impl FnOnce() -> FaultFuture<'a>,
    ) -> bool {
        let invoked = self.injector.start.elapsed();
        let done = change().await;
        // A command, such as a compaction, disturbs while it runs, even if it then fails.
        let is_immediate = event == EventKind::Fault && self.kind.capability() == Capability::Command;
        let completed = if is_immediate { invoked } else { self.injector.start.elapsed() };
        if is_immediate {
            let ms = (self.injector.start.elapsed() - invoked).as_secs_f64() * 1e3;
            let site = self.site(node - self.choice.offset, Vec::new());
            self.injector.recorder.add(&site, self.kind.name(), vec![Observation::new(COMMAND_MS, ms)]);
        }
        tracing::info!(?event, kind = self.kind.name(), node, ?completed, "fault");
        let has_failed = done.is_err();
        self.check(done);
        if has_failed && !is_immediate {
            return false;
        }
        if let Some(search) = self.injector.search.as_ref().filter(|_| event == EventKind::Fault) {
            search.hear_injected();
        }
        let event = Event {
            event,
            fault: Some(self.number),
            node,
            term: None,
            invoked_s: invoked.as_secs_f64(),
            completed_s: completed.as_secs_f64(),
            detail: self.kind.name().to_owned(),
        };
        // There may be no receiver.
        let _ = self.injector.told.send(event.clone());
        self.log.lock().events.push(event);
        !has_failed
    }

    /// Whether the node is expected to work, apart from the effects of this fault.
    fn is_healthy(&self, node: NodeId) -> bool {
        let Injector { claims, supervisor, .. } = self.injector;
        let node = node + self.choice.offset;
        !claims.has_other(node, self.number)
            && supervisor.as_ref().is_none_or(|supervisor| !supervisor.is_recovering(node))
    }

    /// Records a failure. Errors do not know the names of services, or of the servers of a database.
    fn check(&self, result: Result<(), FaultError>) {
        let Err(error) = result else { return };
        let place = match &self.choice.target {
            server if server.is_database() => format!(" at {server}, in the database"),
            names @ Target::Members(members) if members.len() > 1 || !names.is_nodes() => {
                format!(" at {names}")
            }
            _ => String::new(),
        };
        let (cause, member) = crate::failures::classify(&error);
        let mut failure =
            self.injector.failure(self.number, cause, format!("fault {}{place}: {error}", self.number));
        failure.member = member.map(|member| member + self.choice.offset);
        self.log.lock().failures.push(failure);
    }
}
