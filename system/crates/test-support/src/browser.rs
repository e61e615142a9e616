//! A real browser for tests, and what keeps people from reading a page in it. Also used by the tests of `evaluation`.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::json;

/// How long something that has to come may take.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause before a page is asked again. Without it, the questions take the processor that the page needs.
const POLL: Duration = Duration::from_millis(25);
/// Parts of the browser's own window, which take as long to load as a test's pages.
const UNUSED: &str = "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,InitialWebUI,SpareRendererForSitePerProcess";
/// No name is resolved, except one for tests of DNS rebinding. A proxy would resolve names itself.
const OFFLINE: [&str; 2] = [
    "--host-resolver-rules=MAP evil.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
];
/// Chromium without its user interface, where Debian installs it. It takes less processor time.
const HEADLESS_SHELL: &str = "/usr/lib/chromium/chromium-headless-shell";

/// The program that drives the browser.
pub struct Driver {
    process: Child,
    address: String,
}

impl Driver {
    /// Nothing, where it is not installed. In CI it has to be.
    pub fn start() -> Option<Self> {
        // Not 0: it would take a port that is free for IPv6, and exit if that port is in use for IPv4.
        let port = crate::ports::reserve();
        let started =
            Command::new("chromedriver").arg(format!("--port={port}")).stdout(Stdio::piped()).spawn();
        let Ok(mut process) = started else {
            crate::skip("there is no chromedriver");
            return None;
        };
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut last = String::new();
        for line in lines.map_while(Result::ok) {
            if line.contains("started successfully") {
                return Some(Self { process, address: format!("http://127.0.0.1:{port}") });
            }
            last = line;
        }
        panic!("chromedriver did not start on port {port} ({}): {last}", process.wait().unwrap());
    }

    /// A browser with these arguments, besides those that all have. With `--narrow`, pages are as wide as on a phone.
    pub async fn browser(&self, arguments: &[&str]) -> Client {
        let all = ["--headless=new", "--no-sandbox", "--window-size=1280,900", "--disable-gpu", UNUSED];
        let mut arguments = [&all[..], &OFFLINE, arguments].concat();
        if arguments.contains(&"--force-dark-mode") {
            // The headless shell has no theme for pages to follow.
            arguments.push("--blink-settings=preferredColorScheme=0");
        }
        let mut options = json!({ "args": arguments });
        if Path::new(HEADLESS_SHELL).exists() {
            options["binary"] = HEADLESS_SHELL.into();
        }
        if arguments.contains(&"--narrow") {
            // No window is narrower than 500 pixels.
            let screen =
                json!({ "width": 390, "height": 844, "pixelRatio": 1.0, "touch": false, "mobile": false });
            options["mobileEmulation"] = json!({ "deviceMetrics": screen });
        }
        let capabilities = [("goog:chromeOptions".to_owned(), options)].into_iter().collect();
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities(capabilities).connect(&self.address).await.unwrap()
    }

    /// Has the driver end its browsers, and waits for its answer. They would outlive a driver that is only killed.
    fn shut_down(&self) -> std::io::Result<()> {
        let host = self.address.trim_start_matches("http://");
        let mut stream = TcpStream::connect(host)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(format!("GET /shutdown HTTP/1.1\r\nHost: {host}\r\n\r\n").as_bytes())?;
        stream.read_exact(&mut [0])
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // Whatever has ended need not be ended.
        let _ = self.shut_down();
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The script of axe-core, which knows what keeps people from reading a page: the file that `AXE_CORE` names. In CI it has
/// to name one.
pub fn axe() -> Option<String> {
    let Some(file) = std::env::var_os("AXE_CORE").map(PathBuf::from) else {
        crate::skip("AXE_CORE does not name axe.min.js");
        return None;
    };
    Some(std::fs::read_to_string(&file).unwrap_or_else(|e| panic!("{}: {e}", file.display())))
}

/// Hands over what axe-core finds, a sentence each.
pub const FIND: &str = "
    const [done] = arguments;
    const told = ({ help, nodes }) => `${help}: ${nodes.map((node) => node.target).join(', ')}`;
    axe.run().then(({ violations }) => done(violations.map(told)), (error) => done(String(error)));
";

/// The text of an element, once it is as it should be.
pub async fn text(browser: &Client, css: &str, expected: impl Fn(&str) -> bool) -> String {
    let began = Instant::now();
    loop {
        // The page may replace the element just then.
        let found = async { browser.find(Locator::Css(css)).await?.text().await }.await;
        match found {
            Ok(text) if expected(&text) => return text,
            found => assert!(began.elapsed() < TIMEOUT, "{css} says {found:?}"),
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Waits until a script returns `true`. Browsers handle some events only after the command that causes them has ended.
#[track_caller]
pub fn until_true(browser: &Client, script: &str) -> impl Future<Output = ()> {
    let caller = std::panic::Location::caller();
    async move {
        let began = Instant::now();
        loop {
            // A page that is being left runs no script.
            let found = browser.execute(script, Vec::new()).await;
            if found.as_ref().is_ok_and(|value| *value == json!(true)) {
                return;
            }
            if began.elapsed() >= TIMEOUT {
                let shown = browser.execute("return document.body.innerText", Vec::new()).await;
                panic!("{caller}: {script} gives {found:?}; the page says {shown:?}");
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
