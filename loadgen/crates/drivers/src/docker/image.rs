//! The image of a node. It contains only this program and, if that is linked dynamically, its libraries.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use bollard::{
    models::ImageInspect,
    query_parameters::{BuildImageOptionsBuilder, ImportImageOptionsBuilder},
};
use bytes::Bytes;
use futures_util::{StreamExt, future::try_join_all};
use loadgen_cluster::{DriverError, error::at_path};

use crate::docker::{
    engine::Engine,
    error::{EngineError, failed},
};

/// The Dockerfile, which `docker/build.sh` uses as well.
const RECIPE: &str = include_str!("../../../../../docker/Dockerfile");
/// The further step for a program that is linked dynamically.
const COPY_LIBRARIES: &str = "COPY libraries /\n";
/// The name of all images that are built here. The tag is the hash of their content.
const NAME: &str = "veil-node";
/// How long another host may take to unpack an image, during which it is silent.
const LOAD_TIMEOUT: Duration = Duration::from_secs(600);

/// An image that the engine has.
#[derive(Debug, Clone)]
pub(crate) struct NodeImage {
    /// Its name, which contains the hash of the executable.
    pub(crate) tag: String,
    /// The id that the engine computes from its content.
    pub(crate) id: String,
}

/// Makes sure that the engine has the image of this executable. It is only built if there is none with exactly these
/// bytes.
pub(crate) async fn ensure(engine: &Engine, program: &Path) -> Result<NodeImage, DriverError> {
    let path = program.to_owned();
    let read = tokio::task::spawn_blocking(move || Executable::read(&path));
    let executable = read.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?;
    let tag = format!("{NAME}:{}", executable.tag());
    let found = engine.image(&tag).await;
    if let Ok(found) = found {
        return Ok(image(tag, found));
    }
    let packing = tokio::task::spawn_blocking(move || executable.context());
    let context = packing.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?;
    let options = BuildImageOptionsBuilder::default().t(&tag).rm(true).forcerm(true).build();
    let mut steps = engine.docker.build_image(options, None, Some(bollard::body_full(context.into())));
    while let Some(step) = steps.next().await {
        step.map_err(failed(format!("make the image {tag}")))?;
    }
    let found = engine.image(&tag).await;
    let found = found.map_err(failed(format!("make the image {tag}")))?;
    Ok(image(tag, found))
}

/// Sends the image to those engines that do not have it.
pub(crate) async fn send(tag: &str, from: &Engine, to: &[Engine]) -> Result<(), DriverError> {
    // A user's tag may name an earlier build there, and engines may compute different ids for the same image.
    let content = async |engine: &Engine| engine.image(tag).await.map(|found| (found.root_fs, found.created));
    let wanted = content(from).await.map_err(failed(format!("find the image {tag}")))?;
    let mut lacking = Vec::new();
    for engine in to {
        if !content(engine).await.is_ok_and(|found| found == wanted) {
            lacking.push(engine);
        }
    }
    if lacking.is_empty() {
        return Ok(());
    }
    let (mut saved, mut pieces) =
        (Vec::new(), from.docker.export_image(tag, None::<bollard::query_parameters::ExportImageOptions>));
    while let Some(piece) = pieces.next().await {
        saved.extend_from_slice(&piece.map_err(failed(format!("save the image {tag}")))?);
    }
    let saved = Bytes::from(saved);
    try_join_all(lacking.into_iter().map(|engine| load(engine, tag, saved.clone()))).await?;
    Ok(())
}

/// Loads a saved image.
async fn load(engine: &Engine, tag: &str, saved: Bytes) -> Result<(), DriverError> {
    let docker = engine.with_idle_timeout(LOAD_TIMEOUT)?.docker;
    let options = ImportImageOptionsBuilder::default().quiet(true).build();
    let mut steps = docker.import_image(options, bollard::body_full(saved), None);
    while let Some(step) = steps.next().await {
        step.map_err(failed(format!("load the image {tag}")))?;
    }
    Ok(())
}

fn image(tag: String, found: ImageInspect) -> NodeImage {
    NodeImage { tag, id: found.id.unwrap_or_default() }
}

/// An executable with all that it needs to run.
struct Executable {
    path: PathBuf,
    bytes: Vec<u8>,
    /// Its dynamic linker and its libraries, each with its absolute path; none if it is static.
    libraries: Vec<(PathBuf, Vec<u8>)>,
}

impl Executable {
    fn read(path: &Path) -> Result<Self, DriverError> {
        let read = |path: &Path| std::fs::read(path).map_err(at_path(path));
        let bytes = read(path)?;
        let libraries = if needs_interpreter(&bytes) { libraries(path)? } else { Vec::new() };
        let libraries = libraries.into_iter().map(|path| read(&path).map(|bytes| (path, bytes)));
        Ok(Self { path: path.to_owned(), bytes, libraries: libraries.collect::<Result<_, _>>()? })
    }

    /// The tag of the image: a hash of its content.
    fn tag(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(RECIPE.as_bytes()).update(&self.bytes);
        for (_, bytes) in &self.libraries {
            hasher.update(bytes);
        }
        hasher.finalize().to_hex()[..16].to_owned()
    }

    /// The build context, a tar archive.
    fn context(self) -> Result<Vec<u8>, DriverError> {
        let Self { path, bytes, libraries } = self;
        // Line tables make up two thirds of the file. Without binutils, the image is larger but still works.
        let bytes = stripped(&path).unwrap_or_else(|error| {
            tracing::warn!(%error, "strip has failed: the image keeps its debug information");
            bytes
        });
        let packed = || {
            let mut archive = tar::Builder::new(Vec::new());
            let file = |bytes: &[u8], mode| {
                let mut header = tar::Header::new_gnu();
                header.set_size(bytes.len() as u64);
                header.set_mode(mode);
                header
            };
            let recipe = [RECIPE, if libraries.is_empty() { "" } else { COPY_LIBRARIES }].concat();
            let recipe = recipe.as_bytes();
            archive.append_data(&mut file(recipe, 0o644), "Dockerfile", recipe)?;
            archive.append_data(&mut file(&bytes, 0o755), "veil", &*bytes)?;
            let mut data = file(&[], 0o755);
            data.set_entry_type(tar::EntryType::Directory);
            archive.append_data(&mut data, "data/", io::empty())?;
            for (path, bytes) in &libraries {
                let inside = Path::new("libraries").join(path.strip_prefix("/").unwrap_or(path));
                archive.append_data(&mut file(bytes, 0o755), inside, &bytes[..])?;
            }
            archive.into_inner()
        };
        packed().map_err(at_path(&path))
    }
}

/// The files that a dynamically linked program loads, as `ldd` finds them.
fn libraries(program: &Path) -> Result<Vec<PathBuf>, EngineError> {
    let failed = |reason: String| EngineError::Libraries { path: program.to_owned(), reason };
    let listed = std::process::Command::new("ldd").arg(program).output();
    let listed = listed.map_err(|error| failed(format!("ldd: {error}")))?;
    if !listed.status.success() {
        return Err(failed(format!("ldd: {}", listed.status)));
    }
    // Such as `libc.so.6 => /lib/libc.so.6 (0x7f…)`. What the kernel provides has no path.
    let text = String::from_utf8_lossy(&listed.stdout);
    let paths =
        text.lines().filter_map(|line| Some(line.rsplit("=> ").next()?.trim().rsplit_once(" (0x")?.0));
    Ok(paths.map(PathBuf::from).filter(|path| path.is_absolute()).collect())
}

/// The program without debug information.
fn stripped(program: &Path) -> io::Result<Vec<u8>> {
    let folder = tempfile::tempdir()?;
    let to = folder.path().join("veil");
    // The names of functions are a third of a development build, and the engine takes seconds to import them.
    let what = if cfg!(debug_assertions) { "--strip-all" } else { "--strip-debug" };
    let status = std::process::Command::new("strip").arg(what).arg("-o").arg(&to).arg(program).status()?;
    if status.success() { std::fs::read(&to) } else { Err(io::Error::other(format!("strip: {status}"))) }
}

/// Whether an ELF file names a dynamic linker (`PT_INTERP`; System V ABI, chapter 5). The engine refuses files that are
/// not ELF.
fn needs_interpreter(elf: &[u8]) -> bool {
    const PT_INTERP: u32 = 3;
    let word = |at: usize| Some(u16::from_le_bytes(elf.get(at..at + 2)?.try_into().ok()?));
    let headers = || {
        let at = u64::from_le_bytes(elf.get(0x20..0x28)?.try_into().ok()?) as usize;
        Some((at, usize::from(word(0x36)?), usize::from(word(0x38)?)))
    };
    if elf.get(..6) != Some(b"\x7fELF\x02\x01") {
        return false;
    }
    let Some((at, size, count)) = headers() else { return false };
    (0..count).any(|number| {
        let kind = number.checked_mul(size).and_then(|offset| at.checked_add(offset));
        let kind = kind.and_then(|start| elf.get(start..start.checked_add(4)?));
        kind.is_some_and(|kind| kind == PT_INTERP.to_le_bytes())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_program_is_static_and_the_shell_is_not() {
        let own = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        assert!(!needs_interpreter(&own));
        assert!(needs_interpreter(&std::fs::read("/bin/sh").unwrap()));
        assert!(!needs_interpreter(b"#!/bin/sh"));
        assert!(!needs_interpreter(b"\x7fELF\x02\x01"));
    }

    #[test]
    fn a_program_that_is_linked_dynamically_brings_its_linker_and_its_libraries() {
        let context = Executable::read(Path::new("/bin/sh")).unwrap().context().unwrap();
        let mut archive = tar::Archive::new(&context[..]);
        let names = archive.entries().unwrap().map(|e| e.unwrap().path().unwrap().display().to_string());
        let libraries: Vec<String> = names.filter(|name| name.starts_with("libraries/")).collect();
        for part in ["/ld-", "/libc."] {
            assert!(libraries.iter().any(|name| name.contains(part)), "{libraries:?}");
        }
    }

    #[test]
    fn a_context_holds_recipe_program_and_data_folder() {
        let path = std::env::current_exe().unwrap();
        let context = Executable::read(&path).unwrap().context().unwrap();
        let mut archive = tar::Archive::new(&context[..]);
        let names: Vec<_> =
            archive.entries().unwrap().map(|e| e.unwrap().path().unwrap().into_owned()).collect();
        assert_eq!(names, ["Dockerfile", "veil", "data"].map(PathBuf::from));
    }
}
