//! What a run has created at its engines, and how that is removed.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::disks::Disks;
use futures_util::future::{join_all, try_join_all};
use loadgen_cluster::{Crash, DriverError, error::at_path, relocation::is_relocated, spec::DriverOptions};
use parking_lot::Mutex;
use veil_types::NodeId;

use crate::docker::{
    compose::Project,
    container::Container,
    definition::HOST_NETWORK,
    disk,
    engine::Engine,
    files,
    guard::Guard,
    image::{self, NodeImage},
    network::subnet::Subnet,
    owner,
    storage::Storage,
    watchdog::Watchdog,
};

/// The containers, networks and volumes of a run. Dropping it removes them.
#[derive(Debug)]
pub(crate) struct Resources {
    pub(crate) options: DriverOptions,
    /// The unique name of the run.
    pub(crate) run: String,
    /// The engine of this machine, or those of the hosts; at least one.
    pub(crate) engines: Vec<Engine>,
    /// The addresses of the run's own network, if it has one.
    pub(crate) subnet: Option<Subnet>,
    pub(crate) project: Option<Project>,
    /// Set if there are disk faults.
    pub(crate) storage: OnceLock<Storage>,
    /// Without it, the containers of a killed run would keep their faulty disks mounted. A project has its own.
    pub(crate) guard: Option<Guard>,
    /// The nodes in their order, and then the other services.
    pub(crate) containers: Vec<Arc<Container>>,
    /// Load generators, by the names of their containers.
    pub(crate) generators: Mutex<BTreeMap<String, Generator>>,
    /// The first node that was found to have crashed.
    pub(crate) crash: OnceLock<Crash>,
    /// The images of executables that all engines have.
    images: tokio::sync::Mutex<HashMap<PathBuf, NodeImage>>,
    watchdogs: Vec<Watchdog>,
    is_removed: AtomicBool,
}

/// The container of a load generator.
#[derive(Debug, Clone)]
pub(crate) struct Generator {
    pub(crate) engine: Engine,
    /// The folder of this machine to which its recordings are copied at the end, unless they are written there
    /// directly.
    pub(crate) fetch_to: Option<PathBuf>,
}

impl Resources {
    /// Connects to the engines, removes the remains of crashed runs, and starts a watchdog on each host.
    pub(crate) async fn open(options: DriverOptions, run: String) -> Result<Self, DriverError> {
        let mut engines = try_join_all(options.hosts.iter().map(Engine::at)).await?;
        if engines.is_empty() {
            let engine = Engine::connect().await?;
            if !is_relocated() {
                engine.ensure_reachable().await?;
            }
            engines.push(engine);
        }
        if let Some(root) = &options.assertions
            && !(options.hosts.is_empty()
                && root.to_str().is_some()
                && crate::docker::sdk::can_mount(&engines[0], root).await)
        {
            return Err(DriverError::new(
                "assertions in containers cannot be collected, because the Docker engine does not share this machine's \
                 files; with a snap, keep TMPDIR and --output in your home folder. If your programs make none, set workload.assertions = false",
            ));
        }
        let swept: usize = try_join_all(engines.iter().map(owner::sweep)).await?.into_iter().sum();
        if swept > 0 {
            tracing::info!(swept, "removed what an earlier run had left");
        }
        let mut this = Self {
            options,
            run,
            engines,
            subnet: None,
            project: None,
            storage: OnceLock::new(),
            guard: None,
            containers: Vec::new(),
            generators: Mutex::default(),
            crash: OnceLock::new(),
            images: Default::default(),
            watchdogs: Vec::new(),
            is_removed: AtomicBool::new(false),
        };
        if this.is_remote() {
            let image = this.own_image().await?;
            let hosts = this.engines.iter().zip(&this.options.hosts);
            let starting =
                hosts.map(|(engine, host)| Watchdog::start(engine, host, &image, &this.run, this.labels()));
            // If one fails to start, the others end, because their connections close.
            this.watchdogs = join_all(starting).await.into_iter().collect::<Result<_, _>>()?;
        }
        Ok(this)
    }

    /// Whether the containers are on other hosts.
    pub(crate) fn is_remote(&self) -> bool {
        !self.options.hosts.is_empty()
    }

    /// The faulty disks, if there are any.
    pub(crate) fn disks(&self) -> Option<&Disks> {
        self.storage.get().map(|storage| &storage.disks)
    }

    /// Whether an exit of a container is left to the run: a disk fault or its restart policy may explain it.
    pub(crate) fn excuses(&self, container: &Container) -> bool {
        container.is_supervised.load(Ordering::SeqCst)
            || self.disks().is_some_and(|disks| disks.excuses(container.id))
    }

    /// See [`Disks::forget_errors`].
    pub(crate) fn forget_disk_errors(&self, node: NodeId) {
        if let Some(disks) = self.disks() {
            disks.forget_errors(node);
        }
    }

    /// The labels of everything that the run creates.
    pub(crate) fn labels(&self) -> HashMap<String, String> {
        owner::labels(&self.run)
    }

    /// The network of the containers, or their Compose project.
    pub(crate) fn network(&self) -> String {
        match &self.project {
            Some(project) => project.name.clone(),
            None if self.is_remote() => HOST_NETWORK.to_owned(),
            None => format!("veil-{}", self.run),
        }
    }

    /// The image of the run's own executable.
    pub(crate) async fn own_image(&self) -> Result<NodeImage, DriverError> {
        self.image_of(&self.options.program).await
    }

    /// The image of an executable. The first call builds it, and sends it to all engines.
    pub(crate) async fn image_of(&self, program: &Path) -> Result<NodeImage, DriverError> {
        let mut images = self.images.lock().await;
        if let Some(image) = images.get(program) {
            return Ok(image.clone());
        }
        let mut image = image::ensure(&self.engines[0], program).await?;
        if self.is_remote() {
            image::send(&image.tag, &self.engines[0], &self.engines[1..]).await?;
            // Engines may compute different ids for the same image.
            image.id.clone_from(&image.tag);
        }
        images.insert(program.to_owned(), image.clone());
        Ok(image)
    }

    /// Saves logs, recordings and the data that is kept, and removes everything. Failures are logged.
    pub(crate) async fn remove(&self) {
        if self.is_removed.load(Ordering::SeqCst) {
            return;
        }
        // All are saved before the first is removed, which could make others crash.
        let saving = self.containers.iter().map(|container| async move {
            self.answers(&container.engine, &container.name).await.then_some(())?;
            self.save(container).await;
            Some((&container.engine, &container.name))
        });
        let mut saved = join_all(saving).await;
        let generators = self.generators.lock().clone();
        let saving = generators.iter().map(|(name, generator)| async move {
            self.answers(&generator.engine, name).await.then_some(())?;
            log_failure(self.save_generator(name, generator).await);
            Some((&generator.engine, name))
        });
        saved.extend(join_all(saving).await);
        if let Some(storage) = self.storage.get() {
            storage.detach();
        }
        let mut removing = Vec::new();
        for (engine, name) in saved.into_iter().flatten() {
            removing.push(engine.remove_container(name));
        }
        join_all(removing).await.into_iter().for_each(log_failure);
        if self.is_remote() {
            join_all(self.watchdogs.iter().map(Watchdog::end)).await.into_iter().for_each(log_failure);
        } else {
            log_failure(owner::remove_run(&self.engines[0], &self.run).await);
        }
        // Set last, so that an interrupted cleanup is repeated.
        self.is_removed.store(true, Ordering::SeqCst);
    }

    /// The same from within `drop`, which may run on a thread of the runtime.
    pub(crate) fn remove_blocking(&self) {
        if self.is_removed.load(Ordering::SeqCst) {
            return;
        }
        let remove = || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(self.remove()),
            Err(error) => tracing::warn!(%error, "containers are left"),
        };
        let _ = std::thread::scope(|scope| scope.spawn(remove).join());
    }

    /// Whether the engine of a container answers. If not, its host is lost.
    async fn answers(&self, engine: &Engine, container: &str) -> bool {
        let answers = !self.is_remote() || engine.is_there().await;
        if !answers {
            tracing::warn!(container, "its engine does not answer: its log and its files are lost");
        }
        answers
    }

    /// Records the first crash that is not left to the run.
    pub(crate) async fn note_crash(&self, container: &Container) {
        if !self.excuses(container)
            && let Some(crash) = container.crash().await
        {
            self.crash.get_or_init(|| crash);
        }
    }

    async fn save(&self, container: &Container) {
        self.note_crash(container).await;
        log_failure(container.save_log().await);
        let Container { engine, name, folder, .. } = container;
        if !self.options.retention.keeps() {
            crate::docker::save::hold_volumes(engine, name, folder, &self.options.retention).await;
        } else if self.project.is_none() {
            log_failure(disk::copy(engine, name, folder).await);
        } else {
            log_failure(crate::docker::save::volumes(engine, name, &folder.join("data"), usize::MAX).await);
        }
    }

    /// Fetches its recordings, and saves its standard error beside the folders of the nodes.
    async fn save_generator(
        &self,
        name: &str,
        Generator { engine, fetch_to }: &Generator,
    ) -> Result<(), DriverError> {
        if engine.state(name).await?.is_none() {
            return Ok(());
        }
        if let Some(folder) = fetch_to {
            log_failure(files::fetch(engine, name, folder).await);
        }
        let short = name.rsplit('-').next().unwrap_or(name);
        let path = self.options.folder.join(format!("{short}.txt"));
        fs::write(&path, engine.complaints(name).await?).map_err(at_path(&path))
    }
}

impl Drop for Resources {
    fn drop(&mut self) {
        self.remove_blocking();
    }
}

fn log_failure<T>(result: Result<T, DriverError>) {
    if let Err(error) = result {
        tracing::warn!(%error, "the containers were not fully cleaned up");
    }
}
