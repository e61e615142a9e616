//! A load generator. It registers its users, sends every operation when it is due, and records the outcomes.
//!
//! A run has one or several load generators. Each gets its [`Task`] and sends reports over a pair of byte streams: the
//! standard input and output of a process or container, or a pipe within this process. It records in its own folder, in
//! the files of a run directory.

pub mod child;
mod clients;
pub mod clock;
mod closed;
pub mod feedback;
mod fire;
mod flows;
mod launch;
mod leader;
mod message;
mod recorder;
mod setup;
mod steering;
mod target;
mod timer;
mod tokens;
mod work;

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{mpsc, oneshot, watch},
    task::JoinSet,
    time::MissedTickBehavior,
};
use veil_client::ClientError;
use veil_env::network::Network;
use veil_wire::tls::TlsError;

pub use fire::fire;
pub use launch::{InProcess, Processes};
pub use leader::{SetUpError, wait_for_leader};
pub use message::{Counts, MessageReader, MessageWriter, Order, Report, TalkError, Task};

use crate::systems::SystemError;
use loadgen_photos::PhotoError;
use loadgen_record::{Counted, RecordError};
use loadgen_scenario::ScenarioError;

use self::{clock::ClockMismatch, feedback::Feedback, recorder::Counters};

/// The interval between reports of the counts.
pub const REPORT_PERIOD: Duration = Duration::from_millis(200);
/// Connections of a generator's users to each node.
pub const CONNECTIONS: usize = 2;

/// Why a generator cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum GenerateError {
    /// The connection to the run was closed.
    #[error("the run has ended")]
    Orphaned,
    /// Communication with the run has failed.
    #[error("a message from the run is invalid: {0}")]
    Talk(#[from] TalkError),
    /// The first message of the run is not a task.
    #[error("the run sent {0:?} before a task")]
    NoTask(Box<Order>),
    /// The scenario is invalid.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The photos cannot be read.
    #[error(transparent)]
    Photos(#[from] PhotoError),
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// No address to connect to.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The client of the other system cannot be created.
    #[error(transparent)]
    System(#[from] SystemError),
    /// The load cannot begin.
    #[error(transparent)]
    SetUp(#[from] SetUpError),
    /// The client of the user's system has given an answer that cannot be understood.
    #[error("{0}")]
    Defect(String),
    /// The start is on another clock.
    #[error(transparent)]
    Clock(#[from] ClockMismatch),
    /// The timer could not be created.
    #[error("cannot create a timer: {0}")]
    Timer(std::io::Error),
    /// Something cannot be recorded.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// The runtime of a load generator. It has one thread, because passing such short operations to another processor would
/// cost more than it saves. To use several processors, start several generators.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Runs a load generator: receives orders, sends reports, and records in the existing folder `out`. Its users connect
/// to the nodes over `transport`. Ends when all work is done, or when the reports are no longer read. Returns how much
/// was recorded.
///
/// # Errors
/// If the run sends no valid task, or the load cannot be prepared or recorded. The error is also reported to the run.
pub async fn serve(
    transport: Arc<dyn Network>,
    out: PathBuf,
    orders: impl AsyncRead + Send + Unpin + 'static,
    reports: impl AsyncWrite + Send + Unpin + 'static,
) -> Result<Counted, GenerateError> {
    let mut orders = MessageReader::new(orders);
    let (reporter, outgoing) = mpsc::unbounded_channel();
    let counters = Arc::new(Counters::default());
    let feedback = Arc::new(Feedback::default());
    // Separate tasks, so that neither slow reading nor many messages of the run can delay an operation.
    let mut tasks = JoinSet::new();
    tasks.spawn(report(MessageWriter::new(reports), outgoing, counters.clone(), feedback.clone()));
    let counting = counters.clone();
    let served = async {
        let task = match orders.next().await? {
            Some(Order::Prepare(task)) => task,
            Some(other) => return Err(GenerateError::NoTask(Box::new(other))),
            None => return Err(GenerateError::Orphaned),
        };
        let (start_sender, start) = oneshot::channel();
        let (stop_sender, stop) = watch::channel(false);
        let mut listening = JoinSet::new();
        listening.spawn(receive(orders, start_sender, stop_sender, reporter.clone(), feedback.clone()));
        let signals = work::Signals { start, stop, reporter: reporter.clone(), feedback };
        tokio::select! {
            done = work::generate(task, transport, out, counting, signals) => done,
            gone = listening.join_next() => match gone {
                Some(Ok(error)) => Err(error),
                Some(Err(failed)) if failed.is_panic() => std::panic::resume_unwind(failed.into_panic()),
                Some(Err(_)) | None => Err(GenerateError::Orphaned),
            },
        }
    };
    let result = served.await;
    let _ = reporter.send(Report::Interval(counters.take_interval()));
    // If the run has ended, there is no one to inform.
    let _ = reporter.send(match &result {
        Ok(counted) => Report::Done(counted.clone()),
        Err(error) => Report::Failed { reason: error.to_string() },
    });
    drop(reporter);
    while tasks.join_next().await.is_some() {}
    result
}

/// Forwards the orders of the run until the stream ends, and answers questions about the clock.
async fn receive(
    mut orders: MessageReader<impl AsyncRead + Unpin>,
    start: oneshot::Sender<u64>,
    stop: watch::Sender<bool>,
    reporter: mpsc::UnboundedSender<Report>,
    feedback: Arc<Feedback>,
) -> GenerateError {
    let mut start = Some(start);
    loop {
        match orders.next().await {
            // The receiver may have ended already.
            Ok(Some(Order::Start { at_ns })) => drop(start.take().map(|start| start.send(at_ns))),
            Ok(Some(Order::Stop)) => drop(stop.send(true)),
            Ok(Some(Order::Clock { sent_ns })) => {
                let at_ns = clock::machine_ns(Instant::now());
                drop(reporter.send(Report::Clock { sent_ns, at_ns }));
            }
            Ok(Some(Order::Control(control))) => feedback.obey(control),
            Ok(Some(order @ Order::Prepare(_))) => return GenerateError::NoTask(Box::new(order)),
            Ok(None) => return GenerateError::Orphaned,
            Err(error) => return error.into(),
        }
    }
}

/// Sends reports to the run, and the counts at regular intervals.
async fn report(
    mut writer: MessageWriter<impl AsyncWrite + Unpin>,
    mut outgoing: mpsc::UnboundedReceiver<Report>,
    counters: Arc<Counters>,
    feedback: Arc<Feedback>,
) {
    let mut ticks = tokio::time::interval(REPORT_PERIOD);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        let reports = tokio::select! {
            report = outgoing.recv() => match report {
                Some(report) => vec![report],
                None => return,
            },
            _ = ticks.tick() => {
                let observed = feedback.observed().map(Report::Observed);
                let counts = [Report::Counts(counters.now()), Report::Interval(counters.take_interval())];
                observed.into_iter().chain(counts).collect()
            }
        };
        let is_news = |report: &Report| !matches!(report, Report::Interval(interval) if interval.is_empty());
        for report in reports.into_iter().filter(is_news) {
            // If the run is gone, the stream of orders ends as well.
            if writer.say(&report).await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use loadgen_cluster::pool::Part;
    use tokio::io::DuplexStream;
    use veil_env::network::Tcp;

    use super::*;

    /// A running generator, with the streams to and from it.
    fn begin() -> (
        impl Future<Output = Result<Counted, GenerateError>>,
        MessageWriter<DuplexStream>,
        MessageReader<DuplexStream>,
    ) {
        let ((orders, heard), (output, reports)) = (tokio::io::duplex(1 << 16), tokio::io::duplex(1 << 16));
        (
            serve(Arc::new(Tcp::default()), PathBuf::from("nowhere"), heard, output),
            MessageWriter::new(orders),
            MessageReader::new(reports),
        )
    }

    /// Its reports, without the counts.
    async fn received(mut reports: MessageReader<DuplexStream>) -> Vec<Report> {
        let mut received = Vec::new();
        while let Some(report) = reports.next().await.unwrap() {
            if !matches!(report, Report::Counts(_)) {
                received.push(report);
            }
        }
        received
    }

    fn task(scenario: &str) -> Task {
        let nodes = vec!["127.0.0.1:1".to_owned()];
        Task {
            part: Part::WHOLE,
            scenario: scenario.to_owned(),
            nodes,
            routes: Default::default(),
            security: loadgen_cluster::access::Security::Plain,
            names: Default::default(),
            registrar: None,
            libraries: None,
            latencies: true,
        }
    }

    #[tokio::test]
    async fn a_generator_ends_when_the_run_is_gone() {
        let (serving, mut orders, mut reports) = begin();
        let scenario = "version = 1\nload.stages = [{ for = \"1s\", rate = 1 }]";
        let leaving = async {
            orders.say(&Order::Prepare(task(scenario))).await.unwrap();
            // The generator is running. It waits for a leader, because there is no node.
            for _ in 0..3 {
                assert!(matches!(reports.next().await.unwrap(), Some(Report::Counts(_))));
            }
            drop(orders);
        };
        let (served, ()) = tokio::join!(serving, leaving);
        assert!(matches!(served, Err(GenerateError::Orphaned)), "{served:?}");
    }

    #[tokio::test]
    async fn what_makes_no_sense_is_told() {
        for (order, wrong) in [
            (Order::Prepare(task("version = 2")), "scenario:1: version: 2 is not possible; expected 1"),
            (Order::Stop, "the run sent Stop before a task"),
        ] {
            let (serving, mut orders, reports) = begin();
            orders.say(&order).await.unwrap();
            let (served, received) = tokio::join!(serving, received(reports));
            assert_eq!(received, [Report::Failed { reason: wrong.to_owned() }]);
            assert_eq!(served.unwrap_err().to_string(), wrong);
        }
    }
}
