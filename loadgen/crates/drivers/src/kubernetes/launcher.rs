//! Starts each load generator in a pod.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError,
    error::at_path,
    link::OUTSIDE,
    pool::{Handle, Launched, Launcher, Part},
};
use tokio::process::Child;

use super::{
    definition::{self, HELPER, Rights},
    generators::Generator,
    helper::RECORDS,
    kubectl::spawn,
    shared::Shared,
};
use crate::{
    agent::{Agent, Helper},
    docker::{definition::DATA, files},
};

pub(super) struct InPods(pub(super) Arc<Shared>);

impl Launcher for InPods {
    fn launch<'a>(&'a self, part: Part, out: &'a Path) -> BoxFuture<'a, io::Result<Launched>> {
        Box::pin(async move { self.start(part, out).await.map_err(io::Error::other) })
    }
}

impl InPods {
    async fn start(&self, part: Part, out: &Path) -> Result<Launched, DriverError> {
        let (Shared { kubectl, pods, options, links, driver, .. }, name) = (&*self.0, format!("veil-{part}"));
        let folders =
            options.files.iter().filter_map(|path| if path.is_dir() { Some(&**path) } else { path.parent() });
        let folders = Vec::from_iter(BTreeSet::from_iter(folders.chain([Path::new(DATA)])));
        let mut helper = definition::helper(&options.image, Rights::None);
        helper["envFrom"] = serde_json::json!([{ "secretRef": { "name": name } }]);
        // More people may read a pod than a secret.
        let variables = BTreeMap::from_iter(options.env.iter().cloned());
        let secret = serde_json::json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": variables });
        kubectl
            .create("a load generator", &[secret, definition::pod(&name, "generator", helper, &folders)])
            .await?;
        let pod = pods.until_running(&name, self.0.ready_timeout).await?;
        if let Some((links, address)) = links.as_ref().zip(pod.address()) {
            links.add_address(OUTSIDE, address).await?;
        }
        self.0.send(&name, inputs(&options.files).map_err(DriverError::new)?).await?;
        let helper = Agent::new(&name, kubectl.helper(&name, HELPER, "pod")?);
        self.0.generators.lock().push(Arc::new(Generator { pod: name.clone(), out: out.to_owned(), helper }));
        let log = driver.folder.join(format!("{part}.txt"));
        let mut command = kubectl.exec(&name, HELPER, &["generate", "--out", RECORDS].map(str::to_owned));
        let mut child = spawn(command.stderr(File::create(&log).map_err(at_path(&log))?))?;
        let Helper { input, output } = Helper::of(&mut child);
        Ok(Launched { orders: Box::new(input), reports: Box::new(output), handle: Box::new(Remote(child)) })
    }
}

/// An archive with a generator's folder, and with those of these paths that are files.
fn inputs(paths: &[PathBuf]) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let mut folder = files::header(0, 0o755, 0);
    folder.set_entry_type(tar::EntryType::Directory);
    archive.append_data(&mut folder, &RECORDS[1..], io::empty())?;
    for path in paths.iter().filter(|path| path.is_file()) {
        let bytes = fs::read(path)?;
        archive.append_data(
            &mut files::header(bytes.len(), 0o600, 0),
            path.strip_prefix("/").unwrap_or(path),
            &*bytes,
        )?;
    }
    archive.into_inner()
}

/// The `kubectl` through which a generator runs.
struct Remote(Child);

impl Handle for Remote {
    fn ended(&mut self) -> BoxFuture<'_, String> {
        self.0.ended()
    }

    fn shares_clock(&self) -> bool {
        false
    }
}
