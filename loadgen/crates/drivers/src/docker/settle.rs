//! Waits until the services of a project that has just started are healthy, and its jobs have ended.

use std::time::Duration;

use futures_util::future::try_join_all;
use loadgen_cluster::{DriverError, MemberKind};
use tokio::time::{Instant, sleep};

use crate::docker::{
    cluster::ContainerCluster,
    container::Container,
    health::{Outcome, POLL_INTERVAL},
    process::{self, Listening},
};

/// How long the load waits for what looks like a one-off job.
const JOB_TIMEOUT: Duration = Duration::from_secs(12);

impl ContainerCluster {
    pub(crate) async fn settle(&self) -> Result<(), DriverError> {
        let Some(project) = &self.resources.project else { return Ok(()) };
        let mut waiting = Vec::new();
        for (index, container) in self.resources.containers.iter().enumerate() {
            let is_job = MemberKind::of(container.id) == MemberKind::Service && project.looks_like_job(index);
            waiting.push(self.settle_service(container, is_job));
        }
        try_join_all(waiting).await.map(drop)
    }

    async fn settle_service(&self, service: &Container, is_job: bool) -> Result<(), DriverError> {
        let began = Instant::now();
        while is_job
            && began.elapsed() < JOB_TIMEOUT
            && service.pid().await?.is_some_and(|pid| process::listening(pid) != Listening::Publicly)
        {
            sleep(POLL_INTERVAL).await;
        }
        let limit = self.spec(&self.nodes()[0])?.ready_timeout;
        if let Outcome::Unhealthy = service.health(true).wait(Some(limit)).await? {
            let why = format!(
                "it is not healthy after {limit:?}; if it needs longer, raise node.ready.timeout, and if its health \
                 check is wrong, correct or disable that"
            );
            return Err(service.start_error(&why).await);
        }
        Ok(())
    }
}
