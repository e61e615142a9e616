//! Which system calls of x86-64 are intercepted, and what their arguments mean.

use std::ops::Range;

const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
const FUTEX: u32 = 202;
const CLOCK_NANOSLEEP: u32 = 230;
const SYNC_FILE_RANGE: u32 = 277;

/// An intercepted call. Addresses are the caller's.
pub(super) enum Call {
    /// Waits until these bytes have reached the drive.
    WriteOut { descriptor: i32, range: Range<u64> },
    /// Waits until the `timespec` at `deadline`, or until the futex at an address no longer has a value.
    Wait { deadline: u64, futex: Option<(u64, u32)> },
}

impl Call {
    /// Reads a call that [`filter`] has picked.
    pub(super) fn decode(call: &libc::seccomp_data) -> Self {
        match (call.nr as u32, call.args) {
            (FUTEX, [address, _, value, deadline, ..]) => {
                Self::Wait { deadline, futex: Some((address, value as u32)) }
            }
            (CLOCK_NANOSLEEP, [_, _, deadline, ..]) => Self::Wait { deadline, futex: None },
            (_, [descriptor, offset, length, ..]) => {
                let end = if length == 0 { u64::MAX } else { offset.saturating_add(length) };
                Self::WriteOut { descriptor: descriptor as i32, range: offset..end }
            }
        }
    }
}

/// A condition on the 32 bits at an offset in `seccomp_data`.
#[derive(Clone, Copy)]
enum Test {
    Is(u32, u32),
    HasAny(u32, u32),
}

const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;

const fn argument(index: u32) -> u32 {
    16 + 8 * index
}

/// A call is intercepted if it passes all tests of a rule.
fn rules() -> Vec<Vec<Test>> {
    use Test::{HasAny, Is};
    // Without these it is a hint, as in PostgreSQL, and promises nothing.
    let waits = libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    let mut rules = vec![
        vec![Is(NUMBER, SYNC_FILE_RANGE), HasAny(argument(3), waits)],
        vec![
            Is(NUMBER, CLOCK_NANOSLEEP),
            Is(argument(0), libc::CLOCK_REALTIME as u32),
            HasAny(argument(1), libc::TIMER_ABSTIME as u32),
        ],
    ];
    for private in [0, libc::FUTEX_PRIVATE_FLAG] {
        let operation = (libc::FUTEX_WAIT_BITSET | libc::FUTEX_CLOCK_REALTIME | private) as u32;
        // It has a deadline if either half of the pointer is not zero.
        for half in [argument(3), argument(3) + 4] {
            rules.push(vec![Is(NUMBER, FUTEX), Is(argument(1), operation), HasAny(half, u32::MAX)]);
        }
    }
    rules
}

/// A `sock_fprog` and its instructions, to be placed at this address.
pub(super) fn filter(address: u64) -> Vec<u8> {
    let mut code = Vec::new();
    for mut rule in rules() {
        rule.push(Test::Is(ARCHITECTURE, AUDIT_ARCH_X86_64));
        for (index, test) in rule.iter().enumerate() {
            let (jump, offset, value) = match *test {
                Test::Is(offset, value) => (libc::BPF_JEQ, offset, value),
                Test::HasAny(offset, bits) => (libc::BPF_JSET, offset, bits),
            };
            code.push(instruction(libc::BPF_LD | libc::BPF_ABS, 0, offset));
            code.push(instruction(libc::BPF_JMP | jump, 2 * (rule.len() - index) - 1, value));
        }
        code.push(instruction(libc::BPF_RET, 0, libc::SECCOMP_RET_USER_NOTIF));
    }
    code.push(instruction(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW));
    [code.len() as u64, address + 16].into_iter().chain(code).flat_map(u64::to_le_bytes).collect()
}

/// A `sock_filter`.
fn instruction(operation: u32, skip_if_false: usize, operand: u32) -> u64 {
    u64::from(operation) | (skip_if_false as u64) << 24 | u64::from(operand) << 32
}
