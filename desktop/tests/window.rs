//! The window on a screen that nobody sees (`Xvfb`): it runs `veil`, and shows the page whose address that prints.
//!
//! `PICTURE=/tmp/window.png` makes a picture of it, with ImageMagick, and checks that there is something on it.

use std::{
    env,
    ffi::OsStr,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::Path,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process_group};

/// How long the window may take to draw what it has loaded.
const TIMEOUT: Duration = Duration::from_secs(60);
/// A window that has drawn nothing yet has fewer colours, the screen around it included. Each letter has more.
const COLOURS: usize = 8;

/// What the peer's page is here. It says when all of it is loaded.
const PAGE: &str = "<!DOCTYPE html><title>Veil</title><h1>The page</h1><img src='picture' alt='a picture'>\
                    <script>addEventListener('load', () => fetch('loaded'))</script>";
const ICON: &[u8] = include_bytes!("../icons/icon.png");

/// A program with all that it has started. Ended on drop.
struct Running(Child);

impl Running {
    fn start(command: &mut Command) -> Option<Self> {
        command.process_group(0).spawn().ok().map(Self)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

/// Serves a page with a picture, until the window has loaded both.
fn serve(listener: &TcpListener) {
    loop {
        let (mut stream, _) = listener.accept().unwrap();
        // Browsers also open connections that they may need later.
        stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        let head = BufReader::new(&stream).lines().map_while(Result::ok);
        let head: Vec<_> = head.take_while(|line| !line.is_empty()).collect();
        let Some(request) = head.first() else { continue };
        let (media, content) = match request.starts_with("GET /secret/picture ") {
            true => ("image/png", ICON),
            false => ("text/html", PAGE.as_bytes()),
        };
        let length = content.len();
        write!(
            stream,
            "HTTP/1.1 200 OK\r\nContent-Type: {media}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
        )
        .unwrap();
        stream.write_all(content).unwrap();
        if request.starts_with("GET /secret/loaded ") {
            return;
        }
    }
}

/// Makes a picture of the screen once the window has drawn its page, which is later than the page can say.
fn picture(display: &str, file: &OsStr) {
    let began = Instant::now();
    loop {
        let mut import = Command::new("import");
        let made = import.args(["-display", display, "-window", "root"]).arg(file).status().unwrap();
        assert!(made.success());
        let colours = Command::new("identify").args(["-format", "%k"]).arg(file).output().unwrap();
        let colours = String::from_utf8(colours.stdout).unwrap();
        if colours.trim().parse::<usize>().unwrap() >= COLOURS {
            return;
        }
        assert!(began.elapsed() < TIMEOUT, "the window stays blank: {colours} colours");
        sleep(Duration::from_millis(100));
    }
}

#[test]
fn the_window_shows_the_page_of_the_peer() {
    let mut screen = Command::new("Xvfb");
    // Only an abstract socket: in a network namespace every display looks free, and a file would replace the user's own.
    let screen = screen.args(["-displayfd", "1", "-nolisten", "unix", "-screen", "0", "1280x900x24"]);
    let Some(mut screen) = Running::start(screen.stdout(Stdio::piped()).stderr(Stdio::null())) else {
        eprintln!("\n*** SKIPPED, NOT TESTED: there is no Xvfb\n");
        return;
    };
    let mut display = String::new();
    BufReader::new(screen.0.stdout.take().unwrap()).read_line(&mut display).unwrap();
    let display = format!(":{}", display.trim());

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}/secret/open#ticket", listener.local_addr().unwrap());
    // It stands in for the real one, which needs a cluster.
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("programs");
    let veil = folder.join("veil");
    fs::create_dir_all(&folder).unwrap();
    fs::write(&veil, format!("#!/bin/sh\necho '{address}'\nexec sleep 600\n")).unwrap();
    fs::set_permissions(&veil, fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", folder.display(), env::var("PATH").unwrap());

    let mut window = Command::new(env!("CARGO_BIN_EXE_veil-desktop"));
    let window = window.env("DISPLAY", &display).env("GDK_BACKEND", "x11").env("PATH", path);
    let _window = Running::start(window).unwrap();
    serve(&listener);
    if let Some(file) = env::var_os("PICTURE") {
        picture(&display, &file);
    }
}
