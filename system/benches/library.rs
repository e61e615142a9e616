//! Copies a library to a keeper, and back to an empty device. Fails if a peer takes too much memory, or the time grows too fast.
//!
//! ```text
//! cargo bench -p veil --bench library [-- SMALLER LARGER]
//! ```
//!
//! The sizes are 3,000 and 30,000 photos by default. `VEIL_PROGRAM` names another `veil` to measure.

#![expect(clippy::unwrap_used, reason = "without a cluster and peers, there is nothing to measure")]

use std::{
    env, fs,
    path::Path,
    process::{Child, Command, ExitCode, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use image::{Rgb, RgbImage};

const MAX_MEGABYTES: u64 = 300;
/// How much longer each photo of the larger library may take.
const MAX_SLOWDOWN: f64 = 1.5;

/// A cluster or a peer. Killed on drop.
struct Running(Child);

impl Running {
    fn peak_megabytes(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.0.id())).unwrap();
        let kib = status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap();
        kib.parse::<u64>().unwrap() * 1_024 / 1_000_000
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A command line of `veil`, in the environment of the cluster in this folder.
fn veil(folder: &Path, line: &str) -> Command {
    let program = env::var("VEIL_PROGRAM").unwrap_or_else(|_| env!("CARGO_BIN_EXE_veil").to_owned());
    let mut command = Command::new("sh");
    // A new device knows the cluster from its recovery code.
    let setup = if line.contains("--home") { ":" } else { "[ ! -e cluster/env ] || . cluster/env" };
    let script = format!("{setup}; exec \"$0\" {line}");
    command.args(["-c", &script, &program]).current_dir(folder);
    command
}

/// Waits for a condition, and returns the seconds that it took. Checking takes a tenth of the time at most.
fn until(mut holds: impl FnMut() -> bool) -> f64 {
    let begun = Instant::now();
    loop {
        let checked = Instant::now();
        if holds() {
            return begun.elapsed().as_secs_f64();
        }
        assert!(begun.elapsed() < Duration::from_secs(3_600), "the copy is stuck");
        sleep(Duration::from_millis(100).max(10 * checked.elapsed()));
    }
}

/// Returns the seconds for both ways, and the highest peak of any peer, megabytes.
fn measure(photos: u32) -> (f64, u64) {
    let scratch = tempfile::tempdir().unwrap();
    let at = |name: &str| scratch.path().join(name);
    let start = |line: &str| Running(veil(scratch.path(), line).stdout(Stdio::null()).spawn().unwrap());
    let run = |line: &str| {
        let output = veil(scratch.path(), line).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let is_full = |folder: &str| {
        let files = fs::read_dir(at(folder)).into_iter().flatten().flatten();
        files.filter(|file| file.file_name().as_encoded_bytes().ends_with(b".png")).count() == photos as usize
    };
    let _cluster = start("dev --keep cluster");
    until(|| at("cluster/env").exists());
    fs::create_dir(at("photos")).unwrap();
    for number in 0..photos {
        let [red, green, blue, _] = number.to_le_bytes();
        RgbImage::from_pixel(8, 8, Rgb([red, green, blue]))
            .save(at(&format!("photos/{number}.png")))
            .unwrap();
    }
    for line in
        ["register ben --no-password", "register anna --no-password", "keepers add ben", "seal photos -o own"]
    {
        run(line);
    }
    let code = run("recovery-code");
    let owner = start("peer --folder own");
    until(|| !run("online anna").contains("nobody"));

    let keeper = start("peer --user ben --keep-for anna --folder kept");
    let there_s = until(|| {
        is_full("kept") && run("keepers status").contains(&format!("{photos} of {photos} images, verified"))
    });
    let owner_peak = owner.peak_megabytes();
    drop(owner);
    run(&format!("join {} --home new", code.trim()));
    let device = start("peer --home new --folder back");
    let back_s = until(|| is_full("back"));

    let peaks = [owner_peak, keeper.peak_megabytes(), device.peak_megabytes()];
    println!(
        "{photos} photos: {there_s:.1} s to the keeper, {back_s:.1} s back; MB of owner, keeper and new device: {peaks:?}"
    );
    (there_s + back_s, peaks.into_iter().max().unwrap())
}

fn main() -> ExitCode {
    let given: Vec<u32> = env::args().filter_map(|argument| argument.parse().ok()).collect();
    let sizes: [u32; 2] = given.try_into().unwrap_or([3_000, 30_000]);
    let [(smaller_s, first_peak), (larger_s, second_peak)] = sizes.map(measure);
    let (ratio, limit) = (larger_s / smaller_s, MAX_SLOWDOWN * f64::from(sizes[1]) / f64::from(sizes[0]));
    println!(
        "the larger takes {ratio:.1} times as long; the limits are {limit:.0} times and {MAX_MEGABYTES} MB"
    );
    ExitCode::from(u8::from(ratio > limit || first_peak.max(second_peak) >= MAX_MEGABYTES))
}
