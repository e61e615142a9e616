//! Makes sure that a fault of the scenario's own is healed, however the run ends. Its effect may outlast the run.

use std::{
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
};

use loadgen_cluster::{launch::Launch, mask::Mask};
use loadgen_console::reminders;

/// Runs its arguments unless a line on standard input dismisses it. The pause lets an interrupted command end first.
const STANDBY: &str =
    r#"read -r line && exit; sleep 1; command -v timeout && exec timeout "$0" "$@"; exec "$@""#;

/// The heal of a fault that has been injected. If it is dropped before [`Self::end`], as when the run is killed, the heal
/// runs in the background.
pub(super) struct OwedHeal {
    /// The fault and its node.
    subject: String,
    /// The command to type.
    typed: String,
    standby: Option<Child>,
}

impl OwedHeal {
    /// `heal` has one command, which may take `timeout_s`.
    pub(super) fn new(subject: String, heal: &Launch, timeout_s: u64, mask: &Mask) -> io::Result<Self> {
        let folder = heal.folder.clone().unwrap_or_else(|| ".".into());
        let quoted = |word: &str| shlex::try_quote(word).map_or_else(|_| word.to_owned(), Into::into);
        let words = Vec::from_iter(heal.commands[0].iter().map(|word| quoted(&mask.redact(word))));
        let typed = format!("cd {} && {}", quoted(&folder.to_string_lossy()), words.join(" "));
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", STANDBY, &timeout_s.to_string()])
            .args(&heal.commands[0])
            .envs(&heal.env)
            .current_dir(folder);
        // Signals for the run's group must not reach it.
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        // An isolated network ends with the run, and its commands must not act on the machine's.
        let standby = heal.namespace.is_none().then(|| command.spawn()).transpose()?;
        let this = Self { subject, typed, standby };
        this.remind(match this.standby {
            Some(_) => "its heal was interrupted, and runs again in the background",
            None => "its heal was interrupted",
        });
        Ok(this)
    }

    /// Says that the heal has run to its end.
    pub(super) fn end(mut self, has_succeeded: bool) {
        if let Some(mut standby) = self.standby.take() {
            // It may have been killed.
            let _ = standby.stdin.take().map(|mut input| input.write_all(b"\n"));
            let _ = standby.wait();
        }
        match has_succeeded {
            true => reminders::set(&self.subject, ""),
            false => self.remind("its heal has failed"),
        }
    }

    fn remind(&self, why: &str) {
        let Self { subject, typed, .. } = self;
        let secret = if typed.contains(Mask::TEXT) { " this, with your secret for [redacted]" } else { "" };
        reminders::set(
            subject,
            &format!("{subject} may still be in effect: {why}. To heal it, type{secret}: {typed}"),
        );
    }
}
