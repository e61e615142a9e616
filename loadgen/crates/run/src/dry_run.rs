//! A user's own system, started for single requests instead of a load. `try` and probes use it.

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_client::{Answered, Op, SystemClient};
use loadgen_cluster::{Cluster, DriverError};
use loadgen_record::{calls::CallRecord, properties::Property};
use loadgen_scenario::UserSystem;
use tokio::time::{Instant, sleep};

use crate::{
    RunError, RunOptions,
    calls::Calls,
    progress::Step,
    system::{
        SystemUnderTest as _,
        user_system::{self, StartedUserSystem},
    },
};

/// For how long the calls in the background are watched after the last request.
const BACKGROUND: Duration = Duration::from_secs(2);

/// A system whose nodes listen.
pub struct DryRun {
    /// Its members.
    pub cluster: Arc<dyn Cluster>,
    /// The times of calls are relative to this.
    pub start: Instant,
    pub(crate) started: SystemTime,
    pub(crate) system: StartedUserSystem,
    pub(crate) calls: Option<Calls>,
    folder: PathBuf,
}

impl DryRun {
    /// Starts the nodes, with their files in the output folder.
    pub async fn start(options: &RunOptions, described: &UserSystem) -> Result<Self, RunError> {
        let _step = Step::begin("starting the system");
        let system = user_system::start(options, described, &options.out).await?;
        let cluster =
            system.nodes().cluster.clone().ok_or_else(|| DriverError::new("no node was started"))?;
        let (start, started) = (Instant::now(), SystemTime::now());
        let calls = Calls::new(&cluster, &options.scenario, started);
        Ok(Self { cluster, start, started, system, calls, folder: options.out.clone() })
    }

    /// Makes the nodes ready for requests. `witness` is given each operation of that, with the index of its node.
    pub async fn set_up(&self, witness: &mut dyn FnMut((usize, &Answered))) -> Result<(), DriverError> {
        self.system.set_up_with(witness).await
    }

    /// The index of the node that gets the requests.
    pub fn node(&self) -> usize {
        self.system.asked().first().copied().unwrap_or_default()
    }

    /// The client, for logins and flows.
    pub fn client(&self) -> &SystemClient {
        &self.system.client
    }

    /// Performs one operation.
    pub async fn ask(&self, op: &Op) -> Answered {
        self.system.ask(self.node(), op).await
    }

    /// Says what is wrong with an answer.
    pub fn explain(&self, op: &Op, answered: &Answered) -> String {
        self.system.explain(self.node(), op, answered)
    }

    /// What has kept requests from being answered, if that is the fault of the scenario.
    pub fn failure(&self) -> Option<String> {
        self.system.failure()
    }

    /// Completes `work`. Also returns the calls between members during it and soon after it, if they can be observed.
    pub async fn observe<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<(T, Option<Vec<CallRecord>>), DriverError> {
        let Some(calls) = &self.calls else { return Ok((work.await, None)) };
        let (result, observed) = calls.during(work).await;
        observed.and(calls.during(sleep(BACKGROUND)).await.1)?;
        Ok((result, Some(calls.records())))
    }

    /// Runs each test command and each check once.
    pub async fn try_rules(&self) {
        self.system.rules.try_each().await;
    }

    /// Ends the members. Returns what became of the user's rules, or the crash of a member.
    pub async fn end(self) -> Result<Vec<Property>, DriverError> {
        let seen = self.system.rules.finish(self.start).await;
        drop(self.system);
        self.cluster.end().await;
        self.cluster.crash().map_or(Ok(()), |crash| Err(DriverError::new(crash)))?;
        Ok(seen.complete(&self.folder, &[], self.started).0.all)
    }
}
