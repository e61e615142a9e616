//! A folder in which a program is observed, apart from the settings of whoever runs the test.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::Duration,
};

use rustix::process::Signal;
use serde_json::Value;

use super::{name, surface::Surface};
use crate::processes::{signal, wait_until};

pub(super) struct Sandbox<'a> {
    pub program: &'a Path,
    pub released: &'a Surface,
    pub seen: Surface,
    /// The messages of commands that failed. That is normal for a release that does not have them yet.
    pub failures: String,
    pub variables: Vec<(&'static str, String)>,
    folder: tempfile::TempDir,
}

impl<'a> Sandbox<'a> {
    pub fn new(program: &'a Path, released: &'a Surface) -> Self {
        let (seen, failures, variables) = Default::default();
        Self { program, released, seen, failures, variables, folder: tempfile::tempdir().unwrap() }
    }

    pub fn at(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(self.program);
        command.args(line.split_whitespace()).current_dir(&self.folder).stdin(Stdio::null());
        command.env_clear().env("HOME", self.folder.path()).envs(self.variables.clone());
        command
    }

    pub fn run(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    /// What a command prints, if it succeeds.
    pub fn printed(&self, line: &str) -> Option<String> {
        let output = self.run(line);
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    pub fn has_command(&self, command: &str) -> bool {
        self.printed(&format!("{command} --help")).is_some()
    }

    /// Runs `COMMAND: ARGUMENTS` with `--json`, and returns what it prints last.
    pub fn json(&mut self, line: &str) -> Value {
        let output = self.run(&format!("{} --json", line.replacen(": ", " ", 1)));
        if !output.status.success() {
            self.failures += &format!("{line}: {}\n", String::from_utf8_lossy(&output.stderr).trim());
        }
        let values = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        values.map_while(Result::ok).last().unwrap_or_default()
    }

    /// The same, and notes its fields as those of `COMMAND`.
    pub fn see(&mut self, line: &str) -> Value {
        let json = self.json(line);
        self.note(line.split(": ").next().unwrap(), &json);
        json
    }

    /// The same for each line.
    pub fn see_all(&mut self, lines: &str) {
        for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
            self.see(line);
        }
    }

    pub fn note(&mut self, command: &str, json: &Value) {
        if !json.is_null() {
            self.seen.add_json(&format!("output of {} {command}", name(self.program)), "", json);
        }
    }

    /// Starts a command in the background.
    pub fn start(&self, line: &str) -> Running {
        let (file, output) = tempfile::NamedTempFile::new_in(&self.folder).unwrap().keep().unwrap();
        let mut command = self.command(line);
        let child = command.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();
        Running { child, output }
    }
}

/// A command that is ended when this is dropped.
pub(super) struct Running {
    child: Child,
    output: PathBuf,
}

impl Running {
    /// Waits for a line of JSON that contains this text.
    pub fn line_with(&mut self, text: &str) -> Value {
        let (mut found, output) = (None, self.output.clone());
        self.wait_until(text, || {
            let printed = fs::read_to_string(&output).unwrap();
            let mut lines = printed.lines().filter(|line| line.contains(text));
            found = lines.find_map(|line| serde_json::from_str(line).ok());
            found.is_some()
        });
        found.unwrap()
    }

    /// Waits for a condition, but not after the command has ended.
    pub fn wait_until(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        wait_until(what, || {
            let ended = self.child.try_wait().unwrap();
            assert!(ended.is_none(), "ended before {what}: {}", fs::read_to_string(&self.output).unwrap());
            holds()
        });
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            signal(self.child.id().try_into().unwrap(), Signal::TERM);
            let _ = self.child.wait();
        }
    }
}

/// An answer over HTTP. Only a body of a stated length is read: others are streams.
pub(super) struct Answer {
    pub status: u16,
    head: Vec<String>,
    pub body: String,
}

impl Answer {
    /// Sends a request such as `GET /status`. Each line of `head` ends with CRLF.
    pub fn to(address: &str, request: &str, head: &str, body: &str) -> io::Result<Self> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(60)))?;
        let length = body.len();
        let head = format!("Host: {address}\r\nConnection: close\r\nContent-Length: {length}\r\n{head}");
        stream.write_all(format!("{request} HTTP/1.1\r\n{head}\r\n{body}").as_bytes())?;
        let mut stream = BufReader::new(stream);
        let lines = (&mut stream).lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let head = lines.collect::<io::Result<Vec<_>>>()?;
        let status = head.first().and_then(|line| line.split(' ').nth(1)?.parse().ok());
        let answer = Self { status: status.ok_or(io::ErrorKind::InvalidData)?, head, body: String::new() };
        let mut body = Vec::new();
        stream.take(answer.header("content-length").parse().unwrap_or(0)).read_to_end(&mut body)?;
        Ok(Self { body: String::from_utf8_lossy(&body).into_owned(), ..answer })
    }

    /// The value of a header; empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        let mut headers = self.head.iter().filter_map(|line| line.split_once(": "));
        headers.find(|header| header.0.eq_ignore_ascii_case(name)).map_or("", |header| header.1)
    }
}
