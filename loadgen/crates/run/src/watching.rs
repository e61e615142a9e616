//! Watches the load while it runs: shows it, answers Prometheus, and ends it when a limit can no longer hold.

use std::{sync::Arc, time::Duration};

use loadgen_record::Event;
use loadgen_scenario::Scenario;
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, MissedTickBehavior},
};
use veil_env::{
    executor,
    network::{Network as _, Tcp},
};
use veil_node::http::serve_metrics;
use veil_wire::client::Leadership;

use crate::{
    RunError,
    live::{Display, DisplayMode, Model, Observation, Outlook},
    observe::Samples,
    pool::Tally,
};

/// The interval between updates.
const PERIOD: Duration = Duration::from_millis(250);

/// How a run is watched.
#[derive(Debug, Clone, Default)]
pub struct WatchOptions {
    /// How the live view is shown.
    pub shown: DisplayMode,
    /// The address at which metrics are served to Prometheus.
    pub prometheus: Option<String>,
    /// Whether the run ends when a limit can no longer hold.
    pub abort_on_fail: bool,
}

/// The sources of observations.
pub(crate) struct Sources {
    pub(crate) tally: Tally,
    pub(crate) samples: Samples,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) faults: mpsc::UnboundedReceiver<Event>,
    pub(crate) start: Instant,
    pub(crate) stop: watch::Receiver<bool>,
}

impl Sources {
    fn look(&mut self) -> Observation {
        Observation {
            at: Instant::now().saturating_duration_since(self.start),
            counts: self.tally.total(),
            interval: self.tally.take_interval(),
            nodes: self.samples.take(),
            leadership: self.leadership.borrow().clone(),
            faults: std::iter::from_fn(|| self.faults.try_recv().ok()).collect(),
            stopping: *self.stop.borrow(),
        }
    }
}

/// Shows a run while it lasts, and may end it.
pub(crate) struct Watching {
    model: Arc<Mutex<Model>>,
    shown: DisplayMode,
    outlook: Option<Outlook>,
    /// The limit that can no longer hold.
    broken: watch::Sender<Option<String>>,
    _serving: JoinSet<()>,
}

impl Watching {
    /// Prepares everything, and begins to answer Prometheus.
    ///
    /// # Errors
    /// If it cannot listen on the address for Prometheus.
    pub(crate) async fn begin(
        name: &str,
        scenario: &Scenario,
        options: &WatchOptions,
    ) -> Result<Self, RunError> {
        let model = Arc::new(Mutex::new(Model::new(name, scenario)));
        let mut serving = JoinSet::new();
        if let Some(address) = &options.prometheus {
            let error = |source| RunError::Prometheus { address: address.clone(), source };
            let listener = Tcp::default().listen(address).await.map_err(error)?;
            let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
            let model = model.clone();
            serving.spawn(serve_metrics(listener, vec![host], Arc::new(move || model.lock().metrics())));
        }
        let outlook = match options.abort_on_fail {
            true => {
                let scenario = scenario.clone();
                let drawing = executor::spawn_blocking(move || Outlook::of(&scenario)).await;
                Some(drawing.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic())))
            }
            false => None,
        };
        let broken = watch::Sender::default();
        Ok(Self { model, shown: options.shown, outlook, broken, _serving: serving })
    }

    /// The limit that can no longer hold, as soon as there is one.
    pub(crate) fn broken(&self) -> watch::Receiver<Option<String>> {
        self.broken.subscribe()
    }

    /// Watches until the load is `over`.
    pub(crate) async fn until<T>(&self, over: impl Future<Output = T>, mut sources: Sources) -> T {
        let mut display = Display::begin(self.shown);
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut over = std::pin::pin!(over);
        loop {
            let done = tokio::select! {
                done = &mut over => Some(done),
                _ = ticks.tick() => None,
            };
            let model = self.look(&mut sources);
            display.show(&model);
            if let Some(done) = done {
                return done;
            }
            self.judge(&model);
        }
    }

    /// Updates the model. Returns a copy, so that Prometheus does not have to wait for the terminal.
    fn look(&self, sources: &mut Sources) -> Model {
        let mut model = self.model.lock();
        model.observe(sources.look());
        model.clone()
    }

    /// Ends the load if a limit can no longer hold.
    fn judge(&self, model: &Model) {
        if let Some(limit) = self.outlook.as_ref().and_then(|outlook| outlook.broken(model)) {
            self.broken.send_if_modified(|broken| {
                let is_first = broken.is_none();
                broken.get_or_insert_with(|| limit.text.clone());
                is_first
            });
        }
    }
}
