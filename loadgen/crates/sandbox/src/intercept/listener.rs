//! Answers the calls that one filter intercepts.

use std::{collections::BTreeMap, io, os::fd::OwnedFd, time::UNIX_EPOCH};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::Pid,
};

use super::calls::Call;
use crate::{
    clock::{Skew, skew_of},
    disk::write_out,
    memory::Memory,
    sys::{Answer, answer_call, receive_call},
};

/// How often waits are checked. A futex of another process cannot wake this one.
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 1_000_000 };
const SECOND: i64 = 1_000_000_000;

/// Returns when no process has the filter any more.
pub(super) fn serve(listener: &OwnedFd) {
    // By thread, so that a call that is repeated after a signal replaces the first.
    let mut waits = BTreeMap::new();
    loop {
        let mut polled = [PollFd::new(listener, PollFlags::IN)];
        // After a signal, there are no events.
        let _ = poll(&mut polled, (!waits.is_empty()).then_some(&POLL_INTERVAL));
        let events = polled[0].revents();
        if events.contains(PollFlags::HUP) {
            return;
        }
        if events.contains(PollFlags::IN)
            && let Ok(call) = receive_call(listener)
        {
            match begin(&call) {
                Some(wait) => drop(waits.insert(call.pid, (call.id, wait))),
                None => answer_call(listener, call.id, Answer::Continue),
            }
        }
        waits.retain(|_, (id, wait)| {
            let Some(answer) = wait.check().unwrap_or(Some(Answer::Continue)) else { return true };
            answer_call(listener, *id, answer);
            false
        });
    }
}

/// `None` if the kernel is to carry out the call, which includes reporting bad arguments.
fn begin(call: &libc::seccomp_notif) -> Option<Wait> {
    let thread = Pid::from_raw(call.pid.cast_signed())?;
    match Call::decode(&call.data) {
        Call::WriteOut { descriptor, range } => {
            write_out(format!("/proc/{thread}/fd/{descriptor}").as_ref(), &range);
            None
        }
        Call::Wait { deadline, futex } => {
            let memory = Memory::open(thread).ok()?;
            let skew = skew_of(&memory)?;
            let seconds = i64::from_ne_bytes(memory.read(deadline).ok()?);
            let nanos = i64::from_ne_bytes(memory.read(deadline + 8).ok()?);
            let deadline = seconds.saturating_mul(SECOND).saturating_add(nanos);
            (0..SECOND).contains(&nanos).then(|| Wait {
                memory,
                skew,
                futex,
                end: deadline.saturating_sub(skew.offset_at(now())),
            })
        }
    }
}

/// A wait that has begun under a wrong clock.
struct Wait {
    memory: Memory,
    skew: Skew,
    futex: Option<(u64, u32)>,
    /// By the right clock, ns.
    end: i64,
}

impl Wait {
    /// `None` while it lasts.
    fn check(&self) -> io::Result<Option<Answer>> {
        if let Some((address, value)) = self.futex
            && u32::from_ne_bytes(self.memory.read(address)?) != value
        {
            return Ok(Some(Answer::Success));
        }
        if now() >= self.end {
            return Ok(Some(self.futex.map_or(Answer::Success, |_| Answer::Error(libc::ETIMEDOUT))));
        }
        // The heal is a jump, which moves the deadline as on a real machine.
        Ok((skew_of(&self.memory) != Some(self.skew)).then_some(Answer::Continue))
    }
}

fn now() -> i64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64
}
