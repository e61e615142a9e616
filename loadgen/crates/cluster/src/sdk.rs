//! Where programs write the lines of Antithesis's SDKs. Each source has a folder, which is on no faulty disk.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// The maximum length of a counter-example or an output, characters.
pub const MAX_DETAIL: usize = 1000;
/// How many wrong answers of one node to one operation a client reports.
pub const MAX_REPORTED: u64 = 10_000;
/// Where a container sees its folder.
pub const MOUNT: &str = "/.veil-sdk";
/// The file of a member's or a command's SDK.
pub const LOCAL: &str = "sdk-local.jsonl";
/// The file of programs without an SDK.
const FALLBACK: &str = "sdk.jsonl";
/// The key of a line with which a client of the run reports a wrong answer.
pub const VIOLATION: &str = "veil_violation";

/// The folder with a folder for each source of this run directory.
pub fn root(run: &Path) -> PathBuf {
    crate::work::of(run).join("sdk")
}

/// The environment of a program whose SDK is to write to this file of this folder.
pub fn env(folder: &Path, file: &str) -> [(String, String); 2] {
    [("ANTITHESIS_OUTPUT_DIR", folder), ("ANTITHESIS_SDK_LOCAL_OUTPUT", &folder.join(file))]
        .map(|(name, path)| (name.to_owned(), path.to_string_lossy().into_owned()))
}

/// Whether a file has such lines. Programs keep other output in the same folder.
pub fn is_output(name: &str) -> bool {
    name.strip_suffix(".jsonl").is_some_and(|stem| stem == "sdk" || stem.starts_with("sdk-"))
}

/// Whether a line is what the Python SDK prints on standard output when it starts.
pub fn is_notice(line: &str) -> bool {
    line.starts_with("Assertion output will be sent to: ")
}

/// Sets the files of a member aside before it starts, because some SDKs truncate theirs.
///
/// # Errors
/// If one cannot be renamed.
pub fn rotate(folder: &Path) -> io::Result<()> {
    for path in [LOCAL, FALLBACK].map(|name| folder.join(name)) {
        if let Ok(file) = path.symlink_metadata() {
            let inode = std::os::unix::fs::MetadataExt::ino(&file);
            fs::rename(path, folder.join(format!("sdk-{inode}.jsonl")))?;
        }
    }
    Ok(())
}
