//! Makes the release executable smaller, which is copied into every image, with flags that not every linker and C
//! library supports.

use std::{env, fs, path::PathBuf, process::Command};

/// Merges identical functions, and packs the relocations.
const FLAGS: [&str; 2] = ["-Wl,--icf=all", "-Wl,-z,pack-relative-relocs"];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is = |name: &str, value: &str| env::var(name).is_ok_and(|found| found == value);
    // A profiler would confuse merged functions.
    if is("PROFILE", "release") && is("DEBUG", "false") {
        for flag in FLAGS.into_iter().filter(|flag| works(flag) == Some(true)) {
            println!("cargo::rustc-link-arg-bins={flag}");
        }
    }
}

/// Whether an empty program that is linked with this flag runs.
fn works(flag: &str) -> Option<bool> {
    let program = PathBuf::from(env::var_os("OUT_DIR")?).join("probe");
    let source = program.with_extension("rs");
    fs::write(&source, "fn main() {}").ok()?;
    let mut rustc = Command::new(env::var_os("RUSTC")?);
    rustc.arg(&source).arg("-o").arg(&program).arg("--target").arg(env::var_os("TARGET")?);
    rustc.args(env::var("CARGO_ENCODED_RUSTFLAGS").ok()?.split_terminator('\x1f'));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    let is_linked = rustc.arg(format!("-Clink-arg={flag}")).output().ok()?.status.success();
    Some(is_linked && Command::new(program).output().ok()?.status.success())
}
