//! What somebody else needs to repeat a run: the system's name and version, and copies of the scenario's programs.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::PermissionsExt as _,
    path::{Component, Path, PathBuf},
    time::Duration,
};

use loadgen_cluster::{
    launch::Launch,
    log::Log,
    mask::Mask,
    spec::{Incarnation, Placement},
};
use loadgen_record::file;
use loadgen_scenario::{UserSystem, client::Driving, node::Source};

/// Larger files are not copied.
const MAX_FILE_BYTES: u64 = 16 << 20;
const MAX_FILES: usize = 50;
const MAX_VERSION_CHARS: usize = 60;
const VERSION_TIMEOUT: Duration = Duration::from_secs(3);
/// Programs that run the system, and are not the system.
const LAUNCHERS: &str = "sh bash dash env exec nice ionice taskset numactl timeout stdbuf nohup setsid strace \
                         python uv java node deno bun ruby perl php go cargo dotnet";
/// The extensions of the files that are copied, beside executables. Others may hold credentials.
const EXTENSIONS: &str = "py sh js mjs ts rb pl php lua go rs c java jar clj exs sql toml yaml yml";
/// No file with one of these in its name is copied.
const SECRETS: [&str; 4] = ["secret", "passw", "token", "cred"];

/// Copies the scenario's programs into the run directory, and returns the name and version of the system.
pub(super) async fn record(
    system: &UserSystem,
    placements: &[Placement],
    options: &crate::RunOptions,
    run: &Path,
) -> Option<String> {
    let node = system.render(placements, 0, Incarnation::FIRST).ok()?;
    let mut words = [node.commands.concat(), node.init.concat()].concat();
    if let Driving::Program { command, env, .. } = &system.client.driving {
        // Only the files matter, so any address will do.
        let ports = system.node.ports.iter().map(|(name, _)| (name.clone(), 0)).collect();
        let context = system.context(&vec![(String::new(), ports); placements.len()], 0);
        words
            .extend(system.launch(command, env, &context).iter().flat_map(|client| client.commands.concat()));
    }
    let tests = system.commands.iter().flat_map(|commands| commands.command.iter().chain(&commands.setup));
    let own = system.checks.iter().map(|check| &check.command).chain(tests).flatten();
    words.extend(own.map(|word| word.source().to_owned()));
    if let Ok((Some(prepare), _)) = system.preparation() {
        words.extend(prepare.commands.concat());
    }
    if let Source::Compose(project) = &system.node.source {
        words.push(project.files[0].to_string_lossy().into_owned());
    }
    if options.copies_sources
        && let Err(error) = copy_sources(&system.folder, &words, &run.join(file::SOURCES))
    {
        tracing::warn!(%error, "the client was not copied into the run directory");
    }
    // The manifest names the image of containers.
    let command = node.commands.first().filter(|_| system.node.source == Source::Commands)?;
    let program = candidates(command).find_map(|word| locate(word, &system.folder))?;
    let name = program.file_name()?.to_string_lossy().into_owned();
    if !options.copies_sources {
        return Some(name);
    }
    let version = match printed_version(&program, &system.folder, &options.program).await {
        Some(version) => version,
        None => {
            let hash = blake3::Hasher::new().update_reader(File::open(&program).ok()?).ok()?.finalize();
            format!("BLAKE3 {}", &hash.to_hex()[..12])
        }
    };
    Some(if version.starts_with(&name) { version } else { format!("{name} ({version})") })
}

/// The words of a command that may name the system. Of a shell script, only what it `exec`s or ends with.
fn candidates(command: &[String]) -> impl Iterator<Item = &str> {
    command.iter().flat_map(|word| {
        let last = word.rsplit("exec ").next().unwrap_or(word);
        let last = last
            .trim_end()
            .rsplit([';', '\n'])
            .next()
            .and_then(|last| last.rsplit("&&").next())
            .unwrap_or(last);
        std::iter::once(word.as_str()).chain(last.split_whitespace().next())
    })
}

/// The file that a word names, unless that is a launcher.
fn locate(word: &str, folder: &Path) -> Option<PathBuf> {
    let name = word.rsplit('/').next()?.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    let search = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::iter::once(folder.to_owned()).chain(std::env::split_paths(&search));
    folders
        .map(|folder| folder.join(word))
        .find(|path| path.is_file() && !LAUNCHERS.split(' ').any(|launcher| launcher == name))
}

/// Only installed binaries are asked. A script or the user's own program may ignore `--version`, and start to serve.
async fn printed_version(program: &Path, folder: &Path, supervisor: &Path) -> Option<String> {
    let mut magic = [0; 4];
    File::open(program).ok()?.read_exact(&mut magic).ok()?;
    let is_installed = program.parent()?.to_string_lossy().ends_with("bin") && !program.starts_with(folder);
    if !is_installed || magic != *b"\x7fELF" {
        return None;
    }
    let scratch = tempfile::tempdir().ok()?;
    let output = scratch.path().join("version.txt");
    let commands = vec![vec![program.to_string_lossy().into_owned(), "--version".to_owned()]];
    let launch = Launch { commands, folder: Some(scratch.path().to_owned()), ..Launch::default() };
    let log = Log::open(&output, Mask::default()).ok()?;
    let status = tokio::time::timeout(VERSION_TIMEOUT, launch.run(supervisor, &log)).await.ok()?.ok()?;
    let text = fs::read_to_string(output).ok().filter(|_| status.success())?;
    let line = text.lines().find(|line| line.contains(|c: char| c.is_ascii_digit()))?;
    // What follows the number is about the build.
    let words: Vec<&str> = line.split_whitespace().collect();
    let head = words.split_inclusive(|word| word.contains('.')).next()?;
    Some(head.join(" ").chars().take(MAX_VERSION_CHARS).collect())
}

/// Whether a file is a program or its configuration, and unlikely to be a secret.
fn is_source(path: &Path) -> bool {
    let Ok(file) = path.metadata() else { return false };
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_program = match path.extension() {
        Some(extension) => EXTENSIONS.split(' ').any(|known| extension == known),
        None => file.permissions().mode() & 0o100 != 0,
    };
    let is_secret = name.starts_with('.') || SECRETS.iter().any(|word| name.contains(word));
    file.is_file() && file.len() <= MAX_FILE_BYTES && is_program && !is_secret
}

/// Copies the sources in `folder` that these words name, and the modules that those import.
fn copy_sources(folder: &Path, words: &[String], to: &Path) -> io::Result<()> {
    let words =
        words.iter().flat_map(|word| word.split([' ', '\n', '=', '"', '\'', ';']).chain([word.as_str()]));
    // `python3 -m` takes the name of a module.
    let paths = words.flat_map(|word| [folder.join(word), folder.join(word.replace('.', "/") + ".py")]);
    let mut pending: Vec<PathBuf> = paths.collect();
    let mut copied = BTreeSet::new();
    while let Some(path) = pending.pop().filter(|_| copied.len() < MAX_FILES) {
        let Ok(relative) = path.strip_prefix(folder) else { continue };
        let is_inside = relative.components().all(|part| part != Component::ParentDir)
            && !to.parent().is_some_and(|run| path.starts_with(run));
        if !is_inside || !is_source(&path) || !copied.insert(path.clone()) {
            continue;
        }
        let copy = to.join(relative);
        fs::create_dir_all(copy.parent().unwrap_or(to))?;
        Mask::of(to).copy(&path, &copy)?;
        let Some(extension) = path.extension() else { continue };
        let text = fs::read_to_string(&path).unwrap_or_default();
        let imports = text
            .lines()
            .filter(|line| ["import", "require", "source "].iter().any(|word| line.contains(word)));
        for name in imports.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && !"_./-".contains(c)))
        {
            let name = name.trim_start_matches(['.', '/']);
            pending.extend(
                [name, &name.replace('.', "/")]
                    .map(|name| path.with_file_name(name).with_extension(extension)),
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_is_copied_with_its_modules_and_without_keys() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["client.py", "wire.py", "other.py", "tls.key", ".env", "secrets.py"] {
            fs::write(folder.path().join(name), "import wire, secrets").unwrap();
        }
        let to = folder.path().join("run/sources");
        copy_sources(folder.path(), &["python3", "-m", "client", "tls.key", ".env"].map(String::from), &to)
            .unwrap();
        let copied: BTreeSet<_> = fs::read_dir(to).unwrap().map(|file| file.unwrap().file_name()).collect();
        assert_eq!(Vec::from_iter(copied), ["client.py", "wire.py"]);
    }
}
