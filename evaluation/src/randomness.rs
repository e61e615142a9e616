//! Replaces the C library's `getrandom` in this executable, so that a seed determines the random numbers of a simulated
//! run. Hash maps, tokio's choice between ready branches, and Raft's ticks depend on them, and cannot be seeded
//! otherwise. Threads without a seed get random numbers from the system.

#![expect(unsafe_code, reason = "it replaces functions of the C library")]

use std::{
    cell::Cell,
    ffi::{CStr, c_char, c_uint, c_void},
};

thread_local! {
    /// The state of the generator, if a seed decides.
    static STATE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// From now on, this seed decides the random numbers of the thread that calls this.
pub fn reseed(seed: u64) {
    STATE.set(Some(seed));
}

/// The next number of SplitMix64.
fn next(state: u64) -> (u64, u64) {
    let state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (state, mixed ^ (mixed >> 31))
}

#[unsafe(no_mangle)]
extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    let Some(mut state) = STATE.get() else {
        // SAFETY: this is what the C library does, with the same arguments.
        return unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) } as isize;
    };
    for at in 0..length {
        let drawn;
        (state, drawn) = next(state);
        // SAFETY: by the contract of `getrandom`, the buffer has this length.
        unsafe { buffer.cast::<u8>().add(at).write(drawn as u8) };
    }
    STATE.set(Some(state));
    length as isize
}

/// A static executable finds no function by its name. The crate `getrandom` looks for the one above like this.
#[cfg(target_feature = "crt-static")]
#[unsafe(no_mangle)]
extern "C" fn dlsym(_library: *mut c_void, name: *const c_char) -> *mut c_void {
    // SAFETY: by the contract of `dlsym`, it is the name of a symbol.
    match unsafe { CStr::from_ptr(name) } == c"getrandom" {
        true => getrandom as *mut c_void,
        false => std::ptr::null_mut(),
    }
}
