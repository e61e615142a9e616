//! Shows a picture in the desktop's viewer, from a file that is deleted afterwards.

use std::{
    env,
    ffi::OsString,
    fs::{self, File},
    io::{self, BufRead as _, IsTerminal as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

use anyhow::Context;
use veil_env::files::interrupt::{Unfinished, watch};
use veil_types::Media;
use veil_user::{Screen, Showable};

use crate::cli::terminal::{escape::shown, output::reserve, print::complain};

/// The environment variable that selects the viewer.
const VIEWER: &str = "VEIL_VIEWER";
/// A viewer that ends sooner has probably passed the picture to another program.
const MIN_VIEWER_TIME: Duration = Duration::from_secs(2);
/// Time between checks whether the viewer has ended.
const PAUSE: Duration = Duration::from_millis(20);
/// How long the picture is kept in that case, if there is no terminal on which the user can confirm.
const STAYS: Duration = Duration::from_secs(10);
const MAX_LIFETIME: Duration = Duration::from_secs(600);
/// What a desktop shows without a viewer for the format, if only in its browser.
const DESKTOP: Screen = Screen { shows_avif: false };

/// A viewer, and a file for the picture. The file is deleted when this is dropped.
#[derive(Debug)]
pub(crate) struct Show {
    viewer: Viewer,
    /// Whether the viewer gets a JPEG in place of the original.
    converts: bool,
    folder: PathBuf,
    picture: PathBuf,
    file: File,
    _unfinished: Unfinished,
}

#[derive(Debug, PartialEq, Eq)]
struct Viewer {
    program: PathBuf,
    arguments: Vec<OsString>,
}

impl Show {
    /// Finds a viewer for a format, and a folder with space for `room` bytes.
    pub(crate) fn prepare(media: Media, room: u64) -> anyhow::Result<Self> {
        watch();
        let viewer = Viewer::find()?;
        let converts = lacks_viewer(media);
        let missing = match converts.then(|| DESKTOP.check(media)) {
            None | Some(Ok(Showable::All)) => None,
            Some(Ok(Showable::CommonKinds)) => Some("showing every kind of it needs ImageMagick".to_owned()),
            Some(Err(reason)) => Some(reason.to_string()),
        };
        if let Some(reason) = missing {
            anyhow::bail!(
                "this desktop has no viewer for {media}, and {reason}. No view was used: install that, name a viewer in \
                 {VIEWER}, or write the photo with --output"
            );
        }
        let extension = if converts { Media::Jpeg } else { media }.extension();
        let mut refused = None;
        for place in places() {
            match Self::make(&place, extension, room) {
                Ok((folder, picture, file, _unfinished)) => {
                    return Ok(Self { viewer, converts, folder, picture, file, _unfinished });
                }
                Err(error) => {
                    refused.get_or_insert((place, error));
                }
            }
        }
        let (place, error) = refused.context("there is no folder for temporary files")?;
        Err(error).with_context(|| format!("the picture cannot be stored in {}", shown(&place)))
    }

    fn make(place: &Path, extension: &str, room: u64) -> io::Result<(PathBuf, PathBuf, File, Unfinished)> {
        let mut listed = None;
        // Only this user can read the folder, and its name cannot be guessed.
        let made = tempfile::Builder::new().prefix("veil-show-").make_in(place, |folder| {
            let made = Unfinished::make(folder, |folder| fs::DirBuilder::new().mode(0o700).create(folder));
            listed = Some(made?.0);
            Ok(())
        });
        let made = made.map_err(|error| io::Error::from(error.kind()))?;
        // From here on, this type deletes the folder with its content.
        let folder = made.into_temp_path().keep().map_err(|failed| failed.error)?;
        let unfinished = listed.ok_or_else(|| io::Error::other("not on the list"))?;
        let picture = folder.join(format!("picture.{extension}"));
        let filled = || {
            let mut options = File::options();
            let mut file = options.write(true).create_new(true).mode(0o600).open(&picture)?;
            reserve(&mut file, room)?;
            Ok(file)
        };
        match filled() {
            Ok(file) => Ok((folder, picture, file, unfinished)),
            Err(error) => {
                let _ = fs::remove_dir_all(&folder);
                Err(error)
            }
        }
    }

    /// Opens the picture in the viewer. Fails if the viewer fails at once.
    pub(crate) fn start(mut self, picture: &[u8]) -> anyhow::Result<OpenPicture> {
        let name = "the picture cannot be shown";
        let converted = self.converts.then(|| DESKTOP.picture(&picture.to_vec().into())).transpose();
        let converted = converted.map_err(|reason| anyhow::anyhow!("{name}: {reason}"))?;
        let picture = converted.as_ref().map_or(picture, |(_, jpeg)| &jpeg[..]);
        self.file.write_all(picture).and_then(|()| self.file.set_len(picture.len() as u64)).context(name)?;
        let Viewer { program, arguments } = &self.viewer;
        let mut command = Command::new(program);
        // The viewer's output is not part of this program's answer.
        command.args(arguments).arg(&self.picture).stdin(Stdio::null()).stdout(io::stderr());
        let (running, mut viewer) =
            Unfinished::spawn(&mut command).with_context(|| format!("{name}: {}", shown(program)))?;
        let deadline = Instant::now() + MIN_VIEWER_TIME;
        let ended = loop {
            match viewer.try_wait().context(name)? {
                None if Instant::now() < deadline => std::thread::sleep(PAUSE),
                ended => break ended,
            }
        };
        if let Some(status) = ended.filter(|status| !status.success()) {
            anyhow::bail!("{name}: {} has failed ({status})", shown(program));
        }
        Ok(OpenPicture { viewer: ended.is_none().then_some((viewer, running)), _show: self })
    }
}

/// A picture that is being shown.
#[derive(Debug)]
pub(crate) struct OpenPicture {
    /// `None` if the viewer has passed the picture on and ended.
    viewer: Option<(Child, Unfinished)>,
    _show: Show,
}

impl OpenPicture {
    /// Waits until the user has seen the picture, and deletes the file.
    pub(crate) fn wait(self) -> anyhow::Result<()> {
        match self.viewer {
            Some((mut viewer, _running)) => drop(viewer.wait().context("cannot wait for the viewer")?),
            None => wait_until_seen(),
        }
        Ok(())
    }
}

impl Drop for Show {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            complain(format_args!("{} cannot be removed: {error}", shown(&self.folder)));
        }
    }
}

/// Whether the desktop is to show a format for which it has no program. `xdg-open` may not even fail then.
fn lacks_viewer(media: Media) -> bool {
    let types: &[&str] = match media {
        Media::Heic => &["image/heif", "image/heic"],
        Media::Avif | Media::Tiff => &[media.mime()],
        _ => return false,
    };
    let has_program = |mime: &&str| {
        let answer = Command::new("xdg-mime").args(["query", "default", mime]).output();
        answer.is_ok_and(|answer| !answer.stdout.trim_ascii().is_empty())
    };
    !cfg!(target_os = "macos")
        && env::var_os(VIEWER).is_none_or(|named| named.is_empty())
        && !types.iter().any(has_program)
}

/// Waits until the user confirms, because nothing is known about the program that shows the picture.
fn wait_until_seen() {
    if !io::stdin().is_terminal() {
        complain(format_args!(
            "the viewer exited immediately: if another program shows the picture, its file is removed in {STAYS:?}"
        ));
        std::thread::sleep(STAYS);
        return;
    }
    complain(format_args!(
        "the viewer exited immediately, and another program may show the picture: press Enter when you have seen \
         it, and its file is removed (or in {} minutes)",
        MAX_LIFETIME.as_secs() / 60
    ));
    let (tell, told) = mpsc::channel();
    std::thread::spawn(move || {
        let _ = io::stdin().lock().read_line(&mut String::new());
        // The receiver may have stopped waiting.
        let _ = tell.send(());
    });
    let _ = told.recv_timeout(MAX_LIFETIME);
}

/// Folders for the picture: preferably in the memory of this login session, otherwise for temporary files.
fn places() -> Vec<PathBuf> {
    let runtime = env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let own = rustix::process::geteuid().as_raw();
    let runtime =
        runtime.filter(|folder| fs::metadata(folder).is_ok_and(|data| data.is_dir() && data.uid() == own));
    runtime.into_iter().chain([env::temp_dir()]).collect()
}

impl Viewer {
    /// The viewer in VEIL_VIEWER, or the system's default.
    fn find() -> anyhow::Result<Self> {
        if let Some(named) = env::var_os(VIEWER).filter(|named| !named.is_empty()) {
            return Self::named(&named)
                .with_context(|| format!("{VIEWER}: there is no program {}", shown(Path::new(&named))));
        }
        let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
        let screen = cfg!(target_os = "macos")
            || ["WAYLAND_DISPLAY", "DISPLAY"]
                .iter()
                .any(|name| env::var_os(name).is_some_and(|value| !value.is_empty()));
        anyhow::ensure!(
            screen,
            "there is no screen to show the picture on (DISPLAY and WAYLAND_DISPLAY are not set): write it with --output, \
             or name a viewer in {VIEWER}"
        );
        Self::named(opener.as_ref()).with_context(|| {
            format!("there is no {opener} to show the picture: write it with --output, or name a viewer in {VIEWER}")
        })
    }

    /// Parses a program with arguments, separated by spaces.
    fn named(named: &std::ffi::OsStr) -> Option<Self> {
        if let Some(program) = found(Path::new(named)) {
            return Some(Self { program, arguments: Vec::new() });
        }
        let mut words = named.to_str()?.split_whitespace();
        let program = found(Path::new(words.next()?))?;
        Some(Self { program, arguments: words.map(OsString::from).collect() })
    }
}

/// The path of an executable program, which may be searched in PATH.
fn found(program: &Path) -> Option<PathBuf> {
    let runs = |path: &PathBuf| {
        fs::metadata(path).is_ok_and(|data| data.is_file() && data.permissions().mode() & 0o111 != 0)
    };
    if program.components().count() > 1 || program.is_absolute() {
        return Some(program.to_owned()).filter(runs);
    }
    let folders = env::var_os("PATH")?;
    env::split_paths(&folders).map(|folder| folder.join(program)).find(runs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_viewer_is_a_program_or_one_with_arguments() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("my viewer");
        assert_eq!(Viewer::named(program.as_os_str()), None);
        fs::write(&program, "").unwrap();
        assert_eq!(Viewer::named(program.as_os_str()), None, "nobody may run it");
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
        let alone = Viewer::named(program.as_os_str()).unwrap();
        assert_eq!(alone, Viewer { program, arguments: Vec::new() });
        let with = Viewer::named("sh -c true".as_ref()).unwrap();
        assert!(with.program.ends_with("sh") && with.arguments == ["-c", "true"]);
        assert_eq!(Viewer::named("no-such-viewer -x".as_ref()), None);
    }

    #[test]
    fn a_picture_is_for_its_viewer_alone_and_leaves_nothing() {
        let place = tempfile::tempdir().unwrap();
        let (folder, picture, file, _unfinished) = Show::make(place.path(), "png", 10).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&folder), mode(&picture)), (0o700, 0o600));
        let viewer = Viewer { program: "true".into(), arguments: Vec::new() };
        drop(Show { viewer, converts: false, folder, picture, file, _unfinished });
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
        assert!(Show::make(place.path(), "png", 1 << 60).is_err());
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }
}
