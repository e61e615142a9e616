//! A fake cluster without nodes. Whether a connection can be opened depends on the state of the links, unless a test
//! overrides it.

use std::time::Duration;

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, LinkControl, NodeControl,
    access::NodeAccess,
    link::{DirectedLink, Links, OUTSIDE, Shape},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use veil_types::{Member, NodeId};

/// How long a probe waits, and how often it checks the link.
const TIMEOUT: Duration = Duration::from_millis(400);
const LOOK: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub struct FakeCluster {
    members: Vec<Member>,
    pub links: Links,
    /// If set, the result of every probe, whatever the state of the links.
    pub lie: Option<bool>,
    /// An additional delay for every connection.
    pub lag: Duration,
    /// When each probe began.
    pub probed: Mutex<Vec<Instant>>,
}

impl FakeCluster {
    pub fn new(nodes: u64) -> Self {
        let member = |id| Member { id, client: String::new(), cluster: String::new() };
        let ends: Vec<NodeId> = (OUTSIDE..=nodes).collect();
        Self {
            members: (1..=nodes).map(member).collect(),
            links: Links::between(&ends),
            lie: None,
            lag: Duration::ZERO,
            probed: Mutex::default(),
        }
    }

    /// The links that are still disturbed.
    pub fn disturbed(&self) -> Vec<DirectedLink> {
        self.links.all().filter(|(_, shape)| *shape != Shape::default()).map(|(link, _)| link).collect()
    }
}

fn no_node() -> DriverFuture<'static> {
    Box::pin(async { Err(DriverError::new("there are only links")) })
}

impl NodeControl for FakeCluster {
    fn kill(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn stop(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn restart(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn pause(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn resume(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        no_node()
    }

    fn throttle(&self, _: NodeId, _: Option<f64>) -> DriverFuture<'_> {
        no_node()
    }
}

impl LinkControl for FakeCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        self.links.change(links, change);
        Box::pin(async { Ok(()) })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.links.shape(link)
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            self.probed.lock().push(Instant::now());
            if let Some(lie) = self.lie {
                return Ok(lie.then_some(Duration::ZERO));
            }
            let (there, back) = ((from, to), (to, from));
            let began = Instant::now();
            let deadline = began + TIMEOUT;
            while self.links.shape(there).is_cut() || self.links.shape(back).is_cut() {
                if Instant::now() >= deadline {
                    return Ok(None);
                }
                sleep(LOOK).await;
            }
            sleep(self.links.shape(back).quality().delay + self.lag).await;
            Ok(Some(began.elapsed()))
        })
    }
}

impl Cluster for FakeCluster {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn describe(&self) -> Description {
        Description { links: "on paper", ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}
