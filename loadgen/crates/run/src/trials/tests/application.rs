//! A scripted application, whose truth is known. It is its own driver, service manager and check.

use std::{future::ready, path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    Cluster, Description, DriverFuture, LinkControl, NodeControl,
    access::NodeAccess,
    exec::{Exec, Host, Invocation, Sink, Stream},
    link::{DirectedLink, Shape},
    supervision::{Exit, Restart, Supervision},
};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::{Instant, sleep};
use veil_env::network::{Network, Pipes};
use veil_types::{Member, NodeId};

/// How a correct application behaves. Times are seconds.
#[derive(Debug, Clone, Default)]
pub(super) struct Script {
    pub replicas: u32,
    /// The usual latency of each request.
    pub latencies: Vec<f64>,
    /// The share of the first request that fails at any time.
    pub background_errors: f64,
    /// For how long a process answers 503 after each start.
    pub start: f64,
    /// For how long it is then 30 times slower, as its cache is cold.
    pub cold: f64,
    /// After a heal, it backs off for this share of the fault's length.
    pub back_off: f64,
    /// For how long a circuit breaker then lets requests through only in every other half second.
    pub breaker: f64,
    /// For how long a rate limit refuses half of them after that.
    pub rate_limit: f64,
    /// Whether the other replicas exit when one is killed, and a policy restarts them.
    pub exits: bool,
    /// For how long its queue is not empty after a heal.
    pub queue: f64,
    /// For how long after its first start it is 30 times slower, and fails every fifth request.
    pub warm_up: f64,
    /// A token bucket that refuses requests with or without a fault: its rate and its burst.
    pub bucket: Option<(f64, f64)>,
    /// When the machine stands still.
    pub stalls: Vec<(f64, f64)>,
    /// When the machine is so busy that everything is 15 times slower.
    pub busy: std::ops::Range<f64>,
    /// After how many requests it refuses all.
    pub quota: Option<u64>,
    /// After how many requests its table has grown so much that the first request is 40 times slower.
    pub growth: Option<u64>,
    /// What a kill does to it.
    pub bugs: Vec<Bug>,
}

/// The lasting effect of the first kill.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Bug {
    /// This share of a request fails, at one replica or at all. They get an error, or no answer.
    Errors { request: usize, replica: Option<usize>, share: f64, hangs: bool },
    /// A request fails until a replica is next restarted.
    StuckUntilRestart { request: usize },
    /// So long after each kill, a request begins to fail until a replica is next restarted.
    Late { request: usize, after_s: f64 },
    /// A request fails for the last 30 % of each such period, s.
    ComesAndGoes { request: usize, period_s: f64 },
    /// Every request succeeds, but no job ends.
    StuckJobs,
    /// All requests are refused, until none has come for a fifth of a second.
    RetryStorm,
    /// A request takes 30 times as long, and at least 150 ms.
    Slow { request: usize },
    /// A request gets one wrong answer, after this many right ones.
    WrongAnswer { request: usize, after: u64 },
    /// A replica has a segmentation fault after this many requests.
    Crash { after: u64 },
    /// Data is lost, which the check sees only after the next fault.
    Loss,
}

/// What a request gets.
pub(super) enum Answer {
    Ok,
    Wrong,
    Error(&'static str),
}

#[derive(Debug)]
struct Process {
    /// `None` while it is down.
    started: Option<Instant>,
    is_paused: bool,
    exit: Option<Exit>,
}

#[derive(Debug)]
struct State {
    processes: Vec<Process>,
    /// When the last fault began, and when it was healed.
    fault: Option<(Instant, Instant)>,
    /// How many faults were healed since the first kill, that included.
    heals: u32,
    was_killed: bool,
    /// When the first kill was, and the last one unless a stop has followed it.
    kills: [Option<Instant>; 2],
    /// The tokens in the bucket, and when they were counted.
    tokens: (f64, Instant),
    is_stuck: bool,
    has_crashed: bool,
    /// When a storm last refused a request, and whether it is over.
    last_refusal: Option<Instant>,
    has_calmed: bool,
    requests: u64,
    /// How many of each request have followed the first kill.
    since_kill: Vec<u64>,
    rng: ChaCha8Rng,
}

#[derive(Debug)]
pub(super) struct Application {
    script: Script,
    members: Vec<Member>,
    began: Instant,
    state: Mutex<State>,
}

impl Application {
    pub(super) fn start(script: Script, seed: u64) -> Arc<Self> {
        let (began, ids) = (Instant::now(), 1..=u64::from(script.replicas));
        let state = State {
            processes: ids
                .clone()
                .map(|_| Process { started: Some(began), is_paused: false, exit: None })
                .collect(),
            fault: None,
            heals: 0,
            was_killed: false,
            kills: [None; 2],
            tokens: (f64::MAX, began),
            is_stuck: false,
            has_crashed: false,
            last_refusal: None,
            has_calmed: false,
            requests: 0,
            since_kill: vec![0; script.latencies.len()],
            rng: ChaCha8Rng::seed_from_u64(seed),
        };
        let members = ids.map(|id| Member { id, client: String::new(), cluster: String::new() }).collect();
        Arc::new(Self { script, members, began, state: Mutex::new(state) })
    }

    pub(super) async fn answer(&self, request: usize, replica: usize) -> Answer {
        while self.state.lock().processes[replica].is_paused {
            sleep(Duration::from_millis(20)).await;
        }
        let (answer, latency_s) = self.decide(request, replica);
        sleep(Duration::from_secs_f64(latency_s)).await;
        let now_s = self.began.elapsed().as_secs_f64();
        if let Some((_, to_s)) =
            self.script.stalls.iter().find(|(from_s, to_s)| (*from_s..*to_s).contains(&now_s))
        {
            sleep(Duration::from_secs_f64(to_s - now_s)).await;
        }
        answer
    }

    pub(super) fn ends_jobs(&self) -> bool {
        self.state.lock().heals == 0 || !self.script.bugs.contains(&Bug::StuckJobs)
    }

    /// The answer, and its latency.
    fn decide(&self, request: usize, replica: usize) -> (Answer, f64) {
        let (script, state) = (&self.script, &mut *self.state.lock());
        let Some(age_s) = state.processes[replica].started.map(|at| at.elapsed().as_secs_f64()) else {
            return (Answer::Error("connection refused"), 0.0);
        };
        state.requests += 1;
        // For how long the back-off has been over.
        let calm_s = state.fault.map_or(f64::MAX, |(from, to)| {
            to.elapsed().as_secs_f64() - script.back_off * (to - from).as_secs_f64()
        });
        let is_warming = self.began.elapsed().as_secs_f64() < script.start + script.warm_up;
        let is_limited = script.bucket.is_some_and(|(rate, burst)| {
            let tokens = burst.min(state.tokens.0 + rate * state.tokens.1.elapsed().as_secs_f64());
            state.tokens = (if tokens < 1.0 { tokens } else { tokens - 1.0 }, Instant::now());
            tokens < 1.0
        });
        let error = match () {
            () if is_limited => Some("429 rate limit"),
            () if is_warming && state.rng.random_ratio(1, 5) => Some("503 warming up"),
            () if age_s < script.start || calm_s < 0.0 => Some("503 not ready"),
            () if calm_s < script.breaker && calm_s.fract() < 0.5 => Some("503 circuit open"),
            () if calm_s < script.breaker + script.rate_limit && state.rng.random() => Some("429 slow down"),
            () if script.quota.is_some_and(|quota| state.requests > quota) => Some("429 quota used up"),
            () if request == 0 && state.rng.random_bool(script.background_errors) => Some("500 now and then"),
            () => None,
        };
        if let Some(error) = error {
            return (Answer::Error(error), 0.001);
        }
        let is_cold = state.fault.is_some() && age_s < script.start + script.cold;
        let has_grown = request == 0 && script.growth.is_some_and(|after| state.requests > after);
        let factor = match () {
            () if has_grown => 40.0,
            () if is_cold || is_warming => 30.0,
            () if script.busy.contains(&self.began.elapsed().as_secs_f64()) => 15.0,
            () => 1.0,
        };
        let mut latency_s = factor * script.latencies[request] * state.rng.random_range(0.7..1.3);
        state.since_kill[request] += u64::from(state.heals > 0);
        for bug in script.bugs.iter().filter(|_| state.heals > 0) {
            match *bug {
                Bug::Errors { request: own, replica: at, share, hangs }
                    if own == request
                        && at.is_none_or(|at| at == replica)
                        && state.rng.random_bool(share) =>
                {
                    return (Answer::Error("500 broken"), if hangs { 3600.0 } else { 0.001 });
                }
                Bug::StuckUntilRestart { request: own } if own == request && state.is_stuck => {
                    return (Answer::Error("500 stuck"), 0.001);
                }
                Bug::Late { request: own, after_s }
                    if own == request
                        && state.kills[1].is_some_and(|at| at.elapsed().as_secs_f64() > after_s) =>
                {
                    return (Answer::Error("502 expired"), 0.001);
                }
                Bug::ComesAndGoes { request: own, period_s }
                    if own == request
                        && state.kills[0]
                            .is_some_and(|at| (at.elapsed().as_secs_f64() / period_s).fract() > 0.7) =>
                {
                    return (Answer::Error("500 again"), 0.001);
                }
                Bug::RetryStorm if !state.has_calmed => {
                    let last = state.last_refusal.replace(Instant::now());
                    state.has_calmed = last.is_some_and(|last| last.elapsed().as_secs_f64() > 0.2);
                    return (Answer::Error("429 slow down"), 0.001);
                }
                Bug::Slow { request: own } if own == request => {
                    latency_s = (30.0 * latency_s).clamp(0.15, 0.9);
                }
                Bug::WrongAnswer { request: own, after }
                    if own == request && state.since_kill[own] == after + 1 =>
                {
                    return (Answer::Wrong, latency_s);
                }
                Bug::Crash { after }
                    if !state.has_crashed && state.since_kill.iter().sum::<u64>() > after =>
                {
                    state.has_crashed = true;
                    self.exit(&mut state.processes[replica], true);
                }
                _ => {}
            }
        }
        (Answer::Ok, latency_s)
    }

    fn exit(&self, process: &mut Process, is_fatal: bool) {
        let restart =
            if self.script.exits { Restart::After(Duration::from_millis(500)) } else { Restart::NoPolicy };
        if let Some(started) = process.started.take() {
            process.exit = Some(Exit {
                evidence: "it exited".to_owned(),
                is_fatal,
                age: started.elapsed(),
                restart,
                ..Exit::default()
            });
        }
    }

    /// Begins or ends a fault on a node.
    fn change(&self, node: NodeId, is_heal: bool, change: impl FnOnce(&mut Process)) -> DriverFuture<'_> {
        let (state, now) = (&mut *self.state.lock(), Instant::now());
        change(&mut state.processes[node as usize - 1]);
        state.fault = Some((state.fault.filter(|_| is_heal).map_or(now, |(from, _)| from), now));
        state.heals += u32::from(is_heal && state.was_killed);
        done()
    }
}

fn done<'a>() -> DriverFuture<'a> {
    Box::pin(ready(Ok(())))
}

impl NodeControl for Application {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        {
            let state = &mut *self.state.lock();
            state.is_stuck = !std::mem::replace(&mut state.was_killed, true);
            state.kills = [state.kills[0].or(Some(Instant::now())), Some(Instant::now())];
            let others =
                state.processes.iter_mut().zip(1..).filter(|(_, id)| *id != node && self.script.exits);
            others.for_each(|(process, _)| self.exit(process, false));
        }
        self.change(node, false, |process| process.started = None)
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        {
            let mut state = self.state.lock();
            (state.is_stuck, state.kills[1]) = (false, None);
        }
        self.change(node, false, |process| process.started = None)
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        self.change(node, true, |process| process.started = Some(Instant::now()))
    }

    fn pause(&self, node: NodeId) -> DriverFuture<'_> {
        self.change(node, false, |process| process.is_paused = true)
    }

    fn resume(&self, node: NodeId) -> DriverFuture<'_> {
        self.change(node, true, |process| process.is_paused = false)
    }

    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        unreachable!("no script has this fault")
    }

    fn throttle(&self, _: NodeId, _: Option<f64>) -> DriverFuture<'_> {
        unreachable!("no script has this fault")
    }
}

impl LinkControl for Application {
    fn change_links<'a>(
        &'a self,
        _: &'a [DirectedLink],
        _: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        unreachable!("no script has this fault")
    }

    fn shape(&self, _: DirectedLink) -> Shape {
        Shape::default()
    }

    fn comes_through(&self, _: NodeId, _: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(ready(Ok(Some(Duration::ZERO))))
    }
}

impl Supervision for Application {
    fn is_supervised(&self, _: NodeId) -> bool {
        true
    }

    fn release(&self, _: NodeId) {}

    fn take_exit(&self, member: NodeId) -> BoxFuture<'_, Option<Exit>> {
        Box::pin(ready(self.state.lock().processes[member as usize - 1].exit.take()))
    }

    fn respawn(&self, member: NodeId) -> DriverFuture<'_> {
        self.state.lock().processes[member as usize - 1].started.get_or_insert_with(Instant::now);
        done()
    }

    fn until_ready(&self, _: NodeId) -> DriverFuture<'_> {
        done()
    }
}

impl Exec for Application {
    fn hosts(&self) -> Vec<Host> {
        vec![Host { id: 1, label: "n1".to_owned(), service: None }]
    }

    /// The check `queue` or `data`, which prints what is wrong.
    fn run<'a>(&'a self, _: NodeId, command: Invocation<'a>, sink: Sink<'a>) -> DriverFuture<'a, i32> {
        let state = self.state.lock();
        let is_violated = match &*command.words[0] {
            "queue" => {
                state.fault.is_some_and(|(_, healed)| healed.elapsed().as_secs_f64() < self.script.queue)
            }
            _ => state.heals > 1 && self.script.bugs.contains(&Bug::Loss),
        };
        if is_violated {
            sink(Stream::Out, b"one row");
        }
        Box::pin(ready(Ok(0)))
    }

    fn abort(&self, _: NodeId, _: u64) -> DriverFuture<'_> {
        done()
    }

    fn list_files<'a>(&'a self, _: NodeId, _: &'a str) -> DriverFuture<'a, Vec<(PathBuf, u32)>> {
        Box::pin(ready(Ok(Vec::new())))
    }

    fn find_files<'a>(
        &'a self,
        _: NodeId,
        _: &'a [u8],
    ) -> DriverFuture<'a, Vec<loadgen_cluster::exec::FoundFile>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn copy_file<'a>(&'a self, _: NodeId, _: &'a str, _: &'a std::path::Path) -> DriverFuture<'a, bool> {
        Box::pin(async { Ok(false) })
    }

    fn exempt(&self, _: NodeId) {}
}

impl Cluster for Application {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn supervision(&self) -> Option<&dyn Supervision> {
        Some(self)
    }

    fn exec(&self) -> Option<&dyn Exec> {
        Some(self)
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn transport(&self) -> Arc<dyn Network> {
        Arc::new(Pipes::default())
    }

    fn describe(&self) -> Description {
        Description::default()
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
