//! Makes system calls in another process, with ptrace(2).

use std::{io, thread, time::Instant};

use rustix::process::{Pid, WaitOptions, waitpid};

use crate::{
    hold::{LIMIT, POLL_INTERVAL, seize},
    memory::Memory,
    sys::{Context, Trace, trace},
};

// Places in `user_regs_struct`.
const RAX: usize = 10;
const ORIG_RAX: usize = 15;
const RIP: usize = 16;
const ARGUMENTS: [usize; 6] = [14, 13, 12, 7, 9, 8];
/// The `orig_rax` of a thread that is in no system call.
const NO_CALL: u64 = u64::MAX;
const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// The stopped main thread of a process. Once this is dropped and the tracer has exited, it goes on where it was.
pub(super) struct Tracee {
    pid: Pid,
    pub(super) memory: Memory,
    saved: Context,
    /// The address of a `syscall` instruction.
    instruction: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum Stop {
    /// By `PTRACE_INTERRUPT`, or because the process is paused.
    Trap,
    /// At the entry or exit of a system call.
    Call,
    Signal(i32),
}

impl Tracee {
    /// Stops it at a system call. Elsewhere, it might be in a restartable sequence, which a detour would break.
    pub(super) fn stop(pid: Pid) -> io::Result<Self> {
        let deadline = Some(Instant::now() + LIMIT);
        seize(pid)?;
        trap(pid, wait(pid, deadline)?, deadline)?;
        let mut saved = Context::of(pid)?;
        while saved.registers[ORIG_RAX] == NO_CALL {
            trace(pid, Trace::UntilCall(0))?;
            trap(pid, wait(pid, deadline)?, deadline)?;
            saved = Context::of(pid)?;
        }
        let memory = Memory::open(pid)?;
        let offset = memory.read_vdso(8 << 10)?.windows(2).position(|bytes| bytes == SYSCALL);
        let offset = offset.ok_or_else(|| io::Error::other("its vDSO makes no system call"))?;
        Ok(Self { pid, instruction: memory.vdso + offset as u64, memory, saved })
    }

    /// Missing arguments are 0. Fails with `WouldBlock` if the process is frozen.
    pub(super) fn call(&self, number: i64, arguments: &[u64]) -> io::Result<u64> {
        let mut registers = self.saved.registers;
        (registers[RAX], registers[ORIG_RAX], registers[RIP]) = (number as u64, NO_CALL, self.instruction);
        for (index, place) in ARGUMENTS.into_iter().enumerate() {
            registers[place] = arguments.get(index).copied().unwrap_or(0);
        }
        Context { registers, blocked_signals: u64::MAX }.apply(self.pid)?;
        self.next_call_stop()?;
        self.next_call_stop()?;
        match Context::of(self.pid)?.registers[RAX].cast_signed() {
            error @ -4095..0 => Err(io::Error::from_raw_os_error(-error as i32)),
            result => Ok(result.cast_unsigned()),
        }
    }

    /// It is stopped afterwards, also after an error.
    fn next_call_stop(&self) -> io::Result<()> {
        let mut signal = 0;
        loop {
            trace(self.pid, Trace::UntilCall(signal))?;
            let stop = wait(self.pid, Some(Instant::now() + LIMIT)).or_else(|late| {
                trace(self.pid, Trace::Interrupt)?;
                Some(wait(self.pid, None)?).filter(|stop| *stop != Stop::Trap).ok_or(late)
            })?;
            signal = match stop {
                Stop::Call => return Ok(()),
                Stop::Trap => 0,
                Stop::Signal(libc::SIGSTOP) => libc::SIGSTOP,
                // All others are blocked, so the call has caused it.
                Stop::Signal(other) => {
                    return Err(io::Error::other(format!("a system call raised signal {other}")));
                }
            };
        }
    }
}

impl Drop for Tracee {
    fn drop(&mut self) {
        // The kernel restarts the interrupted call only on its way out of a trap. This fails if the process was killed.
        let _ = trap(self.pid, Stop::Call, None).and_then(|()| self.saved.apply(self.pid));
    }
}

/// Takes a thread from this stop to a trap.
fn trap(pid: Pid, mut stop: Stop, deadline: Option<Instant>) -> io::Result<()> {
    while stop != Stop::Trap {
        trace(pid, Trace::Interrupt)?;
        trace(pid, Trace::Continue(if let Stop::Signal(signal) = stop { signal } else { 0 }))?;
        stop = wait(pid, deadline)?;
    }
    Ok(())
}

fn wait(pid: Pid, deadline: Option<Instant>) -> io::Result<Stop> {
    loop {
        if let Some((_, status)) = waitpid(Some(pid), WaitOptions::NOHANG)? {
            return Ok(match status.stopping_signal().ok_or(rustix::io::Errno::SRCH)? {
                _ if status.as_raw() >> 16 == libc::PTRACE_EVENT_STOP => Stop::Trap,
                signal if signal == libc::SIGTRAP | 0x80 => Stop::Call,
                signal => Stop::Signal(signal),
            });
        }
        if deadline.is_some_and(|deadline| Instant::now() > deadline) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // A killed main thread is not reported while other threads remain.
        if crate::hold::has_exited(pid) {
            return Err(rustix::io::Errno::SRCH.into());
        }
        thread::sleep(POLL_INTERVAL);
    }
}
