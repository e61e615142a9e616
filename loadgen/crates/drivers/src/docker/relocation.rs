//! Runs this process's command line in a container of the engine, if this machine cannot reach the engine's containers.

mod terminal;

use std::{
    collections::{BTreeMap, HashMap},
    ffi::OsString,
    fs,
    io::{self, Write as _},
    os::unix::fs::FileTypeExt as _,
    path::{Path, PathBuf},
    process::ExitCode,
};

use bollard::{
    container::{AttachContainerResults, LogOutput},
    exec::{CreateExecOptions, StartExecResults},
    models::{ContainerCreateBody, DeviceMapping, HostConfig, NetworkCreateRequest, VolumeCreateRequest},
    query_parameters::AttachContainerOptionsBuilder,
};
use futures_util::{StreamExt as _, TryStreamExt as _};
use loadgen_cluster::{
    DriverError, Host,
    relocation::{self, SHARED},
};
use loadgen_console::signals::Stops;
use loadgen_sandbox::{
    mirror::{self, Entry},
    network::has_device,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixDatagram,
};
use tokio_util::{io::StreamReader, task::AbortOnDropHandle};

use crate::docker::{
    Boxed,
    definition::{HOST_NETWORK, create_container, no_health_check},
    engine::Engine,
    error::{EngineError, failed},
    guard::Guard,
    helper::arguments,
    image,
    mount::{Access, bind, volume},
    owner, sdk,
};

/// Where the container has the engine's socket.
const SOCKET: &str = "/dev/docker.sock";

/// Returns the command's exit code; `None` if it can run here, or will find out for itself that there is no engine.
///
/// # Errors
/// If the container cannot be started.
pub fn relocate() -> Boxed<'static, Option<ExitCode>> {
    Box::pin(async {
        if relocation::is_relocated() {
            return Ok(None);
        }
        let Ok(engine) = Engine::connect().await else { return Ok(None) };
        let is_reachable = shares_network(&engine).await?;
        if is_reachable && sdk::sees_engine_files(&engine).await {
            return Ok(None);
        }
        match try_relocate(&engine).await {
            // Only assertions need the engine's files, and a run that collects them says so.
            Err(Failure::NotStarted(error)) if is_reachable => {
                tracing::info!(%error, "the command runs here");
                Ok(None)
            }
            Err(Failure::NotStarted(error) | Failure::Lost(error)) => Err(error),
            Ok(code) => Ok(Some(code)),
        }
    })
}

/// Why a relocated command has no exit code.
enum Failure {
    NotStarted(DriverError),
    Lost(DriverError),
}

async fn try_relocate(engine: &Engine) -> Result<ExitCode, Failure> {
    let prepared = async {
        let host = &engine.endpoint.host;
        let is_local = ["unix://", "tcp://localhost:", "tcp://127.0.0.1:", "tcp://[::1]:"]
            .iter()
            .any(|start| host.starts_with(start));
        if !is_local && std::env::var_os("VEIL_TRUST_ENGINE").is_none_or(|value| value != "1") {
            return Err(EngineError::Untrusted { engine: host.clone() }.into());
        }
        let is_pipe = |word: &OsString| {
            word == "-" || fs::metadata(word).is_ok_and(|found| found.file_type().is_fifo())
        };
        if std::env::args_os().any(|word| is_pipe(&word)) {
            return Err(EngineError::Pipe.into());
        }
        owner::sweep(engine).await?;
        Guard::of_process(engine).map_err(DriverError::new)
    };
    let guard = prepared.await.map_err(Failure::NotStarted)?;
    let ended = run(engine, guard.scratch()).await;
    if let Err(error) = owner::remove_own(engine).await {
        tracing::warn!(%error, "containers are left");
    }
    ended
}

/// Whether the engine creates its networks in this process's network namespace.
pub(crate) async fn shares_network(engine: &Engine) -> Result<bool, DriverError> {
    let name = format!("veil-{:08x}", rand::random::<u32>());
    let request = NetworkCreateRequest {
        name: name.clone(),
        internal: Some(true),
        options: Some(HashMap::from([("com.docker.network.bridge.name".to_owned(), name.clone())])),
        labels: Some(owner::labels(&name)),
        ..NetworkCreateRequest::default()
    };
    // The engine's own subnets may be used up. A run chooses others.
    if engine.docker.create_network(request).await.is_err() {
        return Ok(has_device("docker0"));
    }
    let is_here = has_device(&name);
    engine.remove_network(&name).await.map(|()| is_here)
}

async fn run(engine: &Engine, scratch: &Path) -> Result<ExitCode, Failure> {
    let mut stops = Stops::listen().map_err(|error| Failure::NotStarted(DriverError::new(error)))?;
    let name = format!("veil-command-{:08x}", rand::random::<u32>());
    let has_terminal = terminal::is_wanted();
    let (AttachContainerResults { mut output, input: _input }, _files) = tokio::select! {
        started = start(engine, &name, scratch, has_terminal) => started.map_err(Failure::NotStarted)?,
        () = stops.next() => return Ok(ExitCode::from(3)),
    };
    loadgen_console::remark(
        "the Docker engine is apart from this machine, so Veil runs in one of its containers",
    );
    let connected = async {
        if has_terminal {
            // The command can do with another size.
            let _ = terminal::follow(engine, &name).await;
        }
        std::future::pending::<()>().await;
    };
    let shown = async {
        loop {
            tokio::select! {
                piece = output.next() => {
                    // A reader that has gone does not end a run.
                    let _ = match piece.transpose().map_err(failed("read the output of the command"))? {
                        None => return Ok::<_, DriverError>(()),
                        Some(LogOutput::StdErr { message }) => io::stderr().write_all(&message),
                        Some(other) => io::stdout().write_all(&other.into_bytes()).and_then(|()| io::stdout().flush()),
                    };
                }
                // It may just have ended.
                () = stops.next() => drop(engine.signal(&name, "SIGINT").await),
            }
        }
    };
    tokio::select! {
        shown = shown => shown.map_err(Failure::Lost)?,
        never = connected => never,
    }
    engine.until_ended(&name, std::time::Duration::ZERO).await.map_err(Failure::Lost)?;
    let code = engine.state(&name).await.map_err(Failure::Lost)?.and_then(|state| state.exit_code);
    Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(2).into())
}

/// Starts the container. Returns its streams, and the task that serves its files.
async fn start(
    engine: &Engine,
    name: &str,
    scratch: &Path,
    has_terminal: bool,
) -> Result<(AttachContainerResults, AbortOnDropHandle<io::Result<()>>), DriverError> {
    let image = image::ensure(engine, &std::env::current_exe().map_err(DriverError::new)?).await?.id;
    let labels = Some(owner::labels(name));
    let request =
        VolumeCreateRequest { name: Some(name.to_owned()), labels: labels.clone(), ..Default::default() };
    let shared =
        engine.docker.create_volume(request).await.map_err(failed(format!("make the volume {name}")))?;
    let entry = entry(name, &shared.mountpoint, scratch).map_err(DriverError::new)?;
    let fuse = Some("/dev/fuse".to_owned());
    let attempt = async |socket: &str| {
        let mut mounts = vec![bind(Path::new(socket), SOCKET, Access::Write)?, volume(name, SHARED)];
        if socket != Host::SOCKET {
            // A rootless engine may not mount a new /proc for the processes of its host.
            mounts.push(bind(Path::new("/proc"), "/proc", Access::Write)?);
        }
        let body = ContainerCreateBody {
            image: Some(image.clone()),
            cmd: Some(arguments("enter")),
            env: Some(vec![format!("DOCKER_HOST=unix://{SOCKET}"), format!("{}={name}", owner::CONTAINER)]),
            user: Some("0".to_owned()),
            labels: labels.clone(),
            tty: Some(has_terminal),
            healthcheck: Some(no_health_check()),
            host_config: Some(HostConfig {
                network_mode: Some(HOST_NETWORK.to_owned()),
                // A run follows the processes of its containers.
                pid_mode: Some("host".to_owned()),
                mounts: Some(mounts),
                cap_add: Some(vec!["SYS_ADMIN".to_owned()]),
                security_opt: Some(["apparmor=unconfined", "label=disable"].map(str::to_owned).to_vec()),
                devices: Some(vec![DeviceMapping {
                    path_on_host: fuse.clone(),
                    path_in_container: fuse.clone(),
                    cgroup_permissions: Some("rw".to_owned()),
                }]),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        create_container(engine, name, body).await?;
        let streams = AttachContainerOptionsBuilder::default().stdout(true).stderr(true);
        let attached = engine.docker.attach_container(name, Some(streams.stream(true).build())).await;
        let attached = attached.map_err(failed(format!("attach to {name}")))?;
        engine.docker.start_container(name, None).await.map_err(failed(format!("start {name}")))?;
        Ok::<_, DriverError>((attached, serve_files(engine, name, &entry).await?))
    };
    // A rootless engine has its socket where this machine has it, and one in a virtual machine at the usual place.
    if let Some(own) = engine.endpoint.host.strip_prefix("unix://").filter(|own| *own != Host::SOCKET) {
        match attempt(own).await {
            Err(error) => tracing::info!(%error, own, "the engine does not have its socket there"),
            started => return started,
        }
        engine.remove_container(name).await?;
    }
    attempt(Host::SOCKET).await.map_err(|source| EngineError::NotRelocated { source }.into())
}

/// This process's command line, and its environment with the engine as the container has it.
fn entry(name: &str, shared: &str, scratch: &Path) -> io::Result<Entry> {
    let mut env = BTreeMap::from_iter(std::env::vars_os());
    let own = [
        ("DOCKER_HOST", format!("unix://{SOCKET}").into()),
        ("DOCKER_CONFIG", settings_without_helpers(scratch)?.into()),
        (relocation::VARIABLE, shared.into()),
        (owner::CONTAINER, name.into()),
        (owner::INHERITED, owner::this().into()),
    ];
    env.retain(|name, _| ["DOCKER_CONTEXT", "DOCKER_TLS_VERIFY"].iter().all(|unwanted| name != unwanted));
    env.extend(own.map(|(name, value): (&str, OsString)| (name.into(), value)));
    let umask = rustix::process::umask(0o077.into());
    rustix::process::umask(umask);
    Ok(Entry {
        words: std::env::args_os().collect(),
        env: env.into_iter().collect(),
        folder: std::env::current_dir()?.into(),
        user: rustix::process::geteuid().as_raw(),
        umask: umask.bits(),
        group_of: SOCKET.into(),
        own_folder: SHARED.into(),
    })
}

/// Docker's settings without its credential helpers. They need the user's session, and would fail even for public images.
fn settings_without_helpers(scratch: &Path) -> io::Result<PathBuf> {
    let (own, copy) =
        (super::engine::settings_folder(|name| std::env::var(name).ok()), scratch.join("docker"));
    fs::create_dir(&copy)?;
    std::os::unix::fs::symlink(std::path::absolute(own.join("cli-plugins"))?, copy.join("cli-plugins"))?;
    let text = fs::read(own.join("config.json")).unwrap_or_default();
    let mut settings: serde_json::Map<_, _> = serde_json::from_slice(&text).unwrap_or_default();
    settings.retain(|key, _| !["credsStore", "credHelpers", "currentContext"].contains(&key.as_str()));
    fs::write(copy.join("config.json"), serde_json::to_vec(&settings)?).map(|()| copy)
}

/// Has the container mount this machine's files, and run the entry among them.
async fn serve_files(
    engine: &Engine,
    name: &str,
    entry: &Entry,
) -> Result<AbortOnDropHandle<io::Result<()>>, DriverError> {
    let relay = CreateExecOptions {
        cmd: Some([vec!["/veil".to_owned()], arguments("files")].concat()),
        attach_stdin: Some(true),
        attach_stdout: Some(true),
        ..CreateExecOptions::default()
    };
    let id = engine.docker.create_exec(name, relay).await.map_err(failed(format!("enter {name}")))?.id;
    let started = engine.docker.start_exec(&id, None).await.map_err(failed(format!("enter {name}")))?;
    let StartExecResults::Attached { output, mut input } = started else { unreachable!("it is attached") };
    let mut output =
        BufReader::new(StreamReader::new(output.map_ok(LogOutput::into_bytes).map_err(io::Error::other)));
    let greeted = async {
        input.write_all(format!("{}\n", serde_json::json!(entry)).as_bytes()).await?;
        let mut answer = String::new();
        output.read_line(&mut answer).await?;
        serde_json::from_str::<Result<(), String>>(&answer)?.map_err(io::Error::other)?;
        // The container's kernel has applied it.
        rustix::process::umask(0.into());
        let files = mirror::serve()?;
        files.set_nonblocking(true).and_then(|()| UnixDatagram::from_std(files))
    };
    let files = greeted.await.map_err(DriverError::new)?;
    Ok(AbortOnDropHandle::new(tokio::spawn(async move {
        let requests = async {
            loop {
                // Each message begins with its length.
                let mut message = vec![0; 4];
                output.read_exact(&mut message).await?;
                message
                    .resize(u32::from_ne_bytes([message[0], message[1], message[2], message[3]]) as usize, 0);
                output.read_exact(&mut message[4..]).await?;
                files.send(&message).await?;
            }
        };
        let replies = async {
            let mut message = vec![0; mirror::MAX_MESSAGE];
            loop {
                let length = files.recv(&mut message).await?;
                input.write_all(&message[..length]).await?;
            }
        };
        tokio::select! {
            ended = requests => ended,
            ended = replies => ended,
        }
    })))
}

/// The main function of the process that mounts the user's files in the container.
pub fn files_main() -> ExitCode {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
        return ExitCode::FAILURE;
    };
    let name = std::env::var(owner::CONTAINER).unwrap_or_default();
    let engine = runtime.block_on(async {
        let engine = Engine::connect().await?;
        engine.state(&name).await?.map(|_| engine).ok_or_else(|| DriverError::from(EngineError::OtherEngine))
    });
    let Err(_ended) = mirror::relay(engine.as_ref().map(drop).map_err(ToString::to_string));
    // The user's machine is gone, and the command cannot go on without its files. The next run removes what is left.
    let _ = engine.map(|engine| runtime.block_on(engine.signal(&name, "SIGKILL")));
    ExitCode::FAILURE
}
