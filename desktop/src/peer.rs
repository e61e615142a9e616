//! Runs `veil`, which finds or becomes the user's peer.

use std::{
    env,
    ffi::OsString,
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
    sync::Mutex,
    thread,
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::lock;

/// The peer that this program has started, if there was none. It ends together with this program.
#[derive(Default)]
pub struct Peer(Mutex<Option<Child>>);

/// The `veil` beside this program, or that in the `PATH`.
fn veil() -> Command {
    let beside = env::current_exe().ok().and_then(|own| Some(own.parent()?.join("veil")));
    Command::new(beside.filter(|path| path.is_file()).map_or_else(|| "veil".into(), OsString::from))
}

impl Peer {
    /// The address that lets this window in. Starts a peer if there is none.
    pub fn open(&self) -> anyhow::Result<String> {
        let mut own = lock(&self.0);
        let mut open = veil();
        open.args(["open", "--print"]).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = open.spawn().context("`veil` does not start: install it first")?;
        let (output, complaints) = (child.stdout.take(), child.stderr.take());
        let mut lines = BufReader::new(output.context("no output")?).lines().map_while(Result::ok);
        let complaints = BufReader::new(complaints.context("no output")?).lines().map_while(Result::ok);
        // A peer may say a lot in the days that it runs.
        let last_complaint = thread::spawn(move || complaints.last());
        let Some(address) = lines.find(|line| line.starts_with("http://127.0.0.1:")) else {
            child.wait()?;
            bail!(
                last_complaint.join().ok().flatten().unwrap_or_else(|| "`veil open` says nothing".to_owned())
            );
        };
        thread::spawn(move || lines.for_each(drop));
        // If there is a peer already, this one ends by itself.
        match own.as_mut().map(Child::try_wait) {
            Some(Ok(None)) => drop(thread::spawn(move || child.wait())),
            _ => *own = Some(child),
        }
        Ok(address)
    }

    /// Ends the peer, if this program has started it.
    pub fn end(&self) {
        if let Some(mut child) = lock(&self.0).take()
            && let Ok(None) = child.try_wait()
        {
            // It may end just now.
            let _ = kill_process(Pid::from_child(&child), Signal::TERM);
            let _ = child.wait();
        }
    }
}

/// Joins a cluster on this device.
pub fn join(invitation: &str, name: &str) -> anyhow::Result<()> {
    let mut join = veil();
    // Other users of this machine see arguments. The invitation is for one person.
    join.args(["join", "--no-password", "--", "-", name]);
    let join = join.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = join.spawn().context("`veil` does not start: install it first")?;
    // If it does not read to the end, it says why.
    let _ = writeln!(child.stdin.take().context("no input")?, "{}", invitation.trim());
    let ended = child.wait_with_output()?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr).trim());
    Ok(())
}
