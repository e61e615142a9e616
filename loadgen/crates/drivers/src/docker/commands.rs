//! Runs checks and test commands inside containers.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use bollard::{container::LogOutput, errors::Error, exec::StartExecResults, models::ExecConfig};
use futures_util::StreamExt as _;
use loadgen_cluster::{
    DriverError, DriverFuture,
    exec::{Exec, FoundFile, Host, Invocation, Sink, Stream},
};
use tokio::io::AsyncWriteExt as _;
use veil_types::NodeId;

use crate::docker::{
    cluster::ContainerCluster,
    container::Container,
    error::failed,
    exec::{exit_code, start},
    files,
};

/// The engine cannot kill what it has executed. This kills the processes whose environment has `$1`, with built-in
/// commands only. The second round is for those that were forked during the first.
const ABORT: &str = r#"
for round in 1 2; do
    found=
    for process in /proc/[0-9]*; do
        while read -r line || [ -n "$line" ]; do
            case $line in *"$1"*) found="${process#/proc/} $found" ;; esac
            line=
        done < "$process/environ"
    done
    kill -9 $found || break
done
"#;

/// The variable that all processes of an invocation inherit.
fn marker(invocation: u64) -> String {
    format!("VEIL_INVOCATION={}-{invocation}.", std::process::id())
}

impl Exec for ContainerCluster {
    fn hosts(&self) -> Vec<Host> {
        let project = self.resources.project.iter();
        let mut services = project.flat_map(|project| project.nodes.iter().chain(&project.others));
        let hosts = self.resources.containers.iter().map(|container| Host {
            id: container.id,
            label: container.label(),
            service: services.next().map(|found| found.service.clone()),
        });
        hosts.collect()
    }

    fn run<'a>(&'a self, host: NodeId, command: Invocation<'a>, sink: Sink<'a>) -> DriverFuture<'a, i32> {
        Box::pin(async move {
            let container @ Container { engine, name, order, .. } = self.container(host)?;
            let what = || failed(format!("run a command in {}", container.label()));
            let mut env = Vec::from_iter(command.env.iter().map(|(name, value)| format!("{name}={value}")));
            env.push(marker(command.id));
            let config = ExecConfig {
                cmd: Some(command.words.to_vec()),
                env: Some(env),
                attach_stdin: Some(!command.input.is_empty()),
                attach_stdout: Some(true),
                attach_stderr: Some(true),
                ..ExecConfig::default()
            };
            let (id, started) = start(engine, name, order, config).await.map_err(what())?;
            if let StartExecResults::Attached { mut output, mut input } = started {
                let writing = async {
                    // A command need not read its input.
                    if !command.input.is_empty() && input.write_all(command.input).await.is_ok() {
                        let _ = input.shutdown().await;
                    }
                    std::future::pending::<()>().await;
                };
                let reading = async {
                    while let Some(piece) = output.next().await {
                        match piece? {
                            LogOutput::StdErr { message } => sink(Stream::Err, &message),
                            other => sink(Stream::Out, &other.into_bytes()),
                        }
                    }
                    Ok::<(), Error>(())
                };
                tokio::select! {
                    read = reading => read.map_err(what())?,
                    () = writing => {}
                }
            }
            i32::try_from(exit_code(engine, &id).await.map_err(what())?).map_err(DriverError::new)
        })
    }

    fn abort(&self, host: NodeId, invocation: u64) -> DriverFuture<'_> {
        Box::pin(async move {
            // The command may still be starting, and would not be found.
            drop(self.container(host)?.order.fault().await);
            let words = ["/bin/sh", "-c", ABORT, "sh", &marker(invocation)].map(str::to_owned);
            let command = Invocation { id: u64::MAX, words: &words, env: &BTreeMap::new(), input: &[] };
            match self.run(host, command, &|_, _| {}).await? {
                126 | 127 => {
                    Err(DriverError::new("cannot kill the command, because its image has no /bin/sh"))
                }
                _ => Ok(()),
            }
        })
    }

    fn list_files<'a>(&'a self, host: NodeId, folder: &'a str) -> DriverFuture<'a, Vec<(PathBuf, u32)>> {
        Box::pin(async move {
            let Container { engine, name, .. } = self.container(host)?;
            if !engine.is_up(name).await? {
                return Ok(Vec::new());
            }
            // An image may have neither a shell nor `ls`. The slash follows a link.
            let Some(archive) = files::archive(engine, name, &format!("{folder}/"), u64::MAX).await? else {
                return Ok(Vec::new());
            };
            list(archive).map_err(DriverError::new)
        })
    }

    fn find_files<'a>(&'a self, host: NodeId, magic: &'a [u8]) -> DriverFuture<'a, Vec<FoundFile>> {
        Box::pin(async move {
            let Container { engine, name, .. } = self.container(host)?;
            files::find(engine, name, magic).await
        })
    }

    fn copy_file<'a>(&'a self, host: NodeId, from: &'a str, to: &'a Path) -> DriverFuture<'a, bool> {
        Box::pin(async move {
            let Container { engine, name, .. } = self.container(host)?;
            let Some(archive) = files::archive(engine, name, from, u64::MAX).await? else { return Ok(false) };
            files::extract(archive, to).map_err(|error| DriverError::new(format!("{from}: {error}")))?;
            Ok(true)
        })
    }

    fn exempt(&self, host: NodeId) {
        if let Ok(container) = self.container(host) {
            container.is_exempt.store(true, Ordering::SeqCst);
        }
    }
}

fn list(archive: File) -> io::Result<Vec<(PathBuf, u32)>> {
    let mut paths = Vec::new();
    for entry in tar::Archive::new(archive).entries_with_seek()? {
        let entry = entry?;
        if !entry.header().entry_type().is_dir() {
            paths.push((entry.path()?.components().skip(1).collect(), entry.header().mode()?));
        }
    }
    Ok(paths)
}
