//! A cluster, and a folder in which commands run.

use std::{
    ffi::OsStr,
    fs, io,
    os::unix::process::ExitStatusExt,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Output, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

pub const VEIL: &str = env!("CARGO_BIN_EXE_veil");
/// Time limit for everything, generous because the machine may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// `veil dev`, with anna and ben registered.
pub struct Scene {
    dev: Child,
    /// The number of nodes.
    size: usize,
    /// Deleted on drop.
    folder: tempfile::TempDir,
    environment: Vec<(String, String)>,
}

impl Scene {
    /// A scene with one node, which is enough unless a test is about the cluster.
    pub fn new() -> Self {
        Self::start(1, None)
    }

    /// A scene with a leader and two followers.
    pub fn with_three_nodes() -> Self {
        Self::start(3, None)
    }

    /// A scene whose leader takes changes for some seconds after its followers were paused. Usually it resigns within
    /// 200 ms, which a command may need to start.
    pub fn with_patient_leader() -> Self {
        Self::start(3, Some("5s"))
    }

    fn start(size: usize, lease: Option<&str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (cluster, guide) = (folder.path().join("cluster"), folder.path().join("dev.txt"));
        let port = test_support::ports::reserve();
        let spawn = || {
            let printed = fs::File::create(&guide).unwrap();
            let mut dev = Command::new(VEIL);
            dev.args(["dev", "--size", &size.to_string(), "--port", &port, "--keep"]).arg(&cluster);
            dev.stdin(Stdio::null()).stdout(printed).spawn().unwrap()
        };
        let mut scene = Self { dev: spawn(), size, folder, environment: Vec::new() };
        until("the cluster serves", || cluster.join("env").exists());
        if let Some(lease) = lease {
            signal(&[Pid::from_child(&scene.dev)], Signal::TERM);
            assert!(scene.dev.wait().unwrap().success());
            for id in 1..=size {
                let config = cluster.join(format!("n{id}/node.toml"));
                let text = fs::read_to_string(&config).unwrap();
                fs::write(config, format!("{text}\n[raft]\nlease = \"{lease}\"\n")).unwrap();
                // A cluster that is founded anew elects its leader without waiting for a lease.
                fs::remove_dir_all(cluster.join(format!("n{id}/data"))).unwrap();
            }
            fs::remove_file(cluster.join("n1/cluster.founded")).unwrap();
            scene.dev = spawn();
            until("the cluster serves again", || cluster.join("env").exists());
        }
        let text = fs::read_to_string(cluster.join("env")).unwrap();
        let named = text.split_whitespace().filter_map(|word| word.split_once('='));
        scene.environment = named.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        assert_eq!(scene.environment.len(), 3, "{text}");
        fs::create_dir(scene.work()).unwrap();
        for name in ["ben", "anna"] {
            scene.done(["register", name, "--no-password"]);
        }
        fs::copy(cluster.join("photo.png"), scene.at("photo.png")).unwrap();
        scene
    }

    /// The folder in which commands run.
    pub fn work(&self) -> PathBuf {
        self.folder.path().join("work")
    }

    pub fn at(&self, name: impl AsRef<Path>) -> PathBuf {
        self.work().join(name)
    }

    /// The folder for keys and sessions.
    pub fn home(&self) -> PathBuf {
        self.folder.path().join("cluster/home")
    }

    /// The folder with the operator's certificate.
    pub fn operator(&self) -> PathBuf {
        self.folder.path().join("cluster/operator")
    }

    pub fn veil<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> Command {
        let mut command = self.program(VEIL);
        command.args(arguments);
        command
    }

    /// A program with the cluster in its environment.
    pub fn program(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        command.current_dir(self.work()).stdin(Stdio::null());
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    /// Runs a bash script that can use `veil`.
    pub fn bash(&self, script: &str) -> Output {
        let path =
            format!("{}:{}", Path::new(VEIL).parent().unwrap().display(), std::env::var("PATH").unwrap());
        self.program("bash").args(["-c", script]).env("PATH", path).output().unwrap()
    }

    pub fn run<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> Ended {
        Ended::of(self.veil(arguments).output().unwrap())
    }

    /// Runs a command that must succeed, and returns its output.
    pub fn done<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> String {
        let ended = self.run(arguments);
        assert_eq!(ended.code, Some(0), "{ended:?}");
        ended.out
    }

    /// Runs a command that must fail with this message.
    pub fn refused<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>, words: &str) -> String {
        let ended = self.run(arguments);
        assert_eq!(ended.code, Some(1), "{ended:?}");
        assert!(ended.err.contains(words), "{words:?} is not in {ended:?}");
        assert!(!ended.err.contains("/.veil-"), "{ended:?}");
        ended.err
    }

    /// For each image that a user can see, the number of views left.
    pub fn images(&self, user: &str) -> Vec<Option<u64>> {
        let list: Value = serde_json::from_str(&self.done(["list", "--user", user, "--json"])).unwrap();
        list.as_array().unwrap().iter().map(|row| row["views_left"].as_u64()).collect()
    }

    /// The number of views that ben has left of the only image.
    pub fn left(&self) -> u64 {
        let images = self.images("ben");
        assert_eq!(images.len(), 1);
        images[0].unwrap()
    }

    /// The names in a folder, sorted.
    pub fn names(&self, folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let mut names: Vec<_> =
            entries.map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        names
    }

    /// The ids and processes of all nodes.
    fn nodes(&self) -> Vec<(u64, Pid)> {
        let guide = fs::read_to_string(self.folder.path().join("dev.txt")).unwrap();
        let nodes = guide.lines().filter_map(|line| {
            let (node, pid) = line.trim().strip_prefix('n')?.split_once("  process ")?;
            let id: u64 = node.split(' ').next()?.parse().ok()?;
            Some((id, Pid::from_raw(pid.parse().ok()?)?))
        });
        let nodes: Vec<_> = nodes.collect();
        assert_eq!(nodes.len(), self.size, "{guide}");
        nodes
    }

    /// The processes of the leader and of the followers.
    fn by_leadership(&self) -> (Vec<Pid>, Vec<Pid>) {
        assert!(self.size > 1, "this test needs `Scene::with_three_nodes`");
        let printed = self.done(["leader", "--json"]);
        let leader: Value = serde_json::from_str(&printed).unwrap();
        let leader = leader["leader"]["id"].as_u64().unwrap();
        let (leaders, followers): (Vec<_>, Vec<_>) =
            self.nodes().into_iter().partition(|(id, _)| *id == leader);
        let processes = |nodes: Vec<(u64, Pid)>| nodes.into_iter().map(|(_, pid)| pid).collect();
        (processes(leaders), processes(followers))
    }

    /// Pauses the leader, so that the others elect another one.
    pub fn stop_leader(&self) -> Vec<Pid> {
        let (leader, _) = self.by_leadership();
        signal(&leader, Signal::STOP);
        leader
    }

    /// Pauses all followers, so that nothing can be committed.
    pub fn stop_followers(&self) -> Vec<Pid> {
        let (_, followers) = self.by_leadership();
        signal(&followers, Signal::STOP);
        followers
    }

    /// Pauses all nodes, so that nobody answers.
    pub fn stop_nodes(&self) -> Vec<Pid> {
        let nodes: Vec<_> = self.nodes().into_iter().map(|(_, pid)| pid).collect();
        signal(&nodes, Signal::STOP);
        nodes
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        // The nodes end together with `veil dev`.
        let _ = self.dev.kill();
        let _ = self.dev.wait();
    }
}

pub fn signal(processes: &[Pid], signal: Signal) {
    for process in processes {
        kill_process(*process, signal).unwrap();
    }
}

/// The result of a command.
#[derive(Debug)]
pub struct Ended {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Ended {
    pub fn of(output: Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let err = test_support::delays::without_delays(&text(&output.stderr));
        Self { code: code(output.status), out: text(&output.stdout), err }
    }
}

/// The exit code; `None` after a panic. Fails the test if a signal ended the program.
pub fn code(status: ExitStatus) -> Option<i32> {
    assert_eq!(status.signal(), None, "{status}");
    status.code().filter(|code| *code != 101)
}

pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "not within {TIMEOUT:?}: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A pipe without a reader.
pub fn closed_pipe() -> Stdio {
    let (reader, mut writer) = io::pipe().unwrap();
    drop(reader);
    // A process that another test is starting has a copy of the reader until it calls `exec`.
    io::copy(&mut io::repeat(0), &mut writer).unwrap_err();
    writer.into()
}

/// Writes an executable shell script, from another process: if this one opened the file, a process that another test is
/// starting could inherit it, and running the script would fail with `ETXTBSY`.
pub fn write_script(path: &Path, commands: &str) {
    let write = r#"printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod 700 "$1""#;
    assert!(Command::new("sh").args(["-c", write, "sh"]).arg(path).arg(commands).status().unwrap().success());
}
