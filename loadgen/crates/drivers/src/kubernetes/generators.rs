//! Fetches what a load generator has recorded in its pod.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, error::at_path, sdk};

use super::{
    definition::HELPER,
    error::KubernetesError,
    helper::{RUN, Request},
    kubectl::{Kubectl, spawn},
};
use crate::{
    agent::Agent,
    docker::{files, helper::arguments},
};

const FETCH_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(600);

pub(super) struct Generator {
    pub(super) pod: String,
    /// The folder of this machine for its recordings.
    pub(super) out: PathBuf,
    pub(super) helper: Agent,
}

impl Generator {
    /// Adds the wrong answers that it has seen to those of the run with this directory.
    pub(super) async fn pass_on_violations(&self, run: &Path) -> Result<(), DriverError> {
        let new: Vec<(PathBuf, String)> =
            self.helper.call(Request::NewLines(sdk::root(Path::new(RUN)))).await?;
        for (file, lines) in new {
            let (Some(source), Some(name)) = (file.parent().and_then(Path::file_name), file.file_name())
            else {
                continue;
            };
            let folder = sdk::root(run).join(source);
            let append = || {
                File::options().create(true).append(true).open(folder.join(name))?.write_all(lines.as_bytes())
            };
            fs::create_dir_all(&folder).and_then(|()| append()).map_err(at_path(&folder))?;
        }
        Ok(())
    }

    pub(super) async fn fetch(&self, kubectl: &Kubectl) -> Result<(), DriverError> {
        // The recordings may be larger than the memory of this machine.
        let archive = tempfile::NamedTempFile::new_in(&self.out).map_err(at_path(&self.out))?;
        let mut command = kubectl.exec(&self.pod, HELPER, &arguments("pack"));
        let mut child =
            spawn(command.stdout(archive.reopen().map_err(at_path(&self.out))?).kill_on_drop(true))?;
        // The end of its input would let kubectl drop the rest of the output.
        let _input = child.stdin.take();
        match tokio::time::timeout(FETCH_TIMEOUT, child.wait()).await {
            Ok(Ok(status)) if status.success() => {
                files::unpack(archive.path(), &self.out).map_err(at_path(&self.out))
            }
            _ => Err(KubernetesError::NoRecordings(self.pod.clone()).into()),
        }
    }
}
