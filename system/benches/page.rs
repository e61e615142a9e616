//! Measures the page of a peer, and fails if something takes more than its budget.
//!
//! ```text
//! cargo bench -p veil --bench page
//! ```
//!
//! seals 500 photos, and asks for the page that lists them, for their thumbnails, and for a large photo to be sealed and sent.
//! With `chromedriver`, it also measures a browser, and with `nm`, how much the page adds to the executable.

#![expect(clippy::unwrap_used, reason = "without a cluster and a peer, there is nothing to measure")]

#[allow(dead_code, reason = "tests use more of it")]
#[path = "../tests/it/commands/peers/page/client.rs"]
mod client;
#[allow(dead_code, reason = "tests use more of it")]
#[path = "../tests/it/commands/scene.rs"]
mod scene;
/// Where `client` finds it among the tests.
mod commands {
    pub(crate) use crate::scene;
}

use std::{
    collections::BTreeMap,
    fmt, fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, ExitCode, Stdio},
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use image::{Rgb, RgbImage};
use serde_json::json;
use test_support::browser::{Driver, text};
use tokio::runtime::Runtime;

use self::{
    Budget::{AtLeast, AtMost},
    client::{Page, entrance},
    scene::{Scene, VEIL, until},
};

/// Number of images on the page.
const IMAGES: usize = 500;
/// Width and height of a photo with about 4 MB. It is noise, which cannot be compressed.
const LARGE: u32 = 1_155;
/// How often each time is measured. The median counts.
const ROUNDS: usize = 11;
/// How many changes an open page is told of.
const CHANGES: u32 = 300;
/// What the names of functions contain that are only in the executable because of the page. `axum` and `matchit` serve
/// nothing else.
const CODE: [&str; 3] = ["veil_page", "axum", "matchit"];

/// Hands over when the browser has shown the first text or picture, in milliseconds since it has asked for the page.
const PAINTED: &str = "
    const [done] = arguments;
    const look = () => {
        const [paint] = performance.getEntriesByName('first-contentful-paint');
        if (paint) done(paint.startTime);
        else setTimeout(look, 5);
    };
    look();
";
/// Counts the changes of which the page is told, once it listens.
const COUNT: &str = "
    const [done] = arguments;
    window.changes = 0;
    events.addEventListener('change', () => { window.changes += 1; });
    const look = () => events.readyState === EventSource.OPEN ? done() : setTimeout(look, 5);
    look();
";

/// A figure with its budget.
struct Measured {
    name: &'static str,
    value: f64,
    budget: Budget,
    unit: &'static str,
}

#[derive(Clone, Copy)]
enum Budget {
    AtMost(f64),
    AtLeast(f64),
}

impl Budget {
    fn allows(self, value: f64) -> bool {
        match self {
            Self::AtMost(most) => value <= most,
            Self::AtLeast(least) => value >= least,
        }
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(most) => write!(f, "at most {most:.1}"),
            Self::AtLeast(least) => write!(f, "at least {least:.1}"),
        }
    }
}

/// A small photo, which differs for each number.
fn small(number: usize) -> RgbImage {
    let [low, high, ..] = number.to_le_bytes();
    RgbImage::from_fn(400, 300, |x, y| Rgb([(x / 2) as u8 ^ low, (y / 2) as u8 ^ high, ((x + y) / 3) as u8]))
}

/// Noise that differs for each seed.
fn noise(side: u32, seed: usize) -> RgbImage {
    let mut bytes = blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof();
    RgbImage::from_fn(side, side, |_, _| {
        let mut pixel = [0; 3];
        bytes.fill(&mut pixel);
        Rgb(pixel)
    })
}

fn median(mut measure: impl FnMut() -> Duration) -> f64 {
    let mut times: Vec<_> = (0..ROUNDS).map(|_| measure()).collect();
    times.sort();
    times[ROUNDS / 2].as_secs_f64() * 1e3
}

/// The most memory that a process has used so far, MB. 0 where the system does not say.
fn peak(process: &Child) -> f64 {
    let status = fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
    line.map_or(0.0, |kib| kib.trim().parse::<f64>().unwrap() * 1_024.0 / 1e6)
}

/// Everything about the page with all images.
fn list(page: &Page, peer: &Child) -> Vec<Measured> {
    let before = peak(peer);
    let text = page.get("mine").text();
    let images: Vec<&str> = text.split("src=\"").filter(|rest| rest.starts_with("thumbnail/")).collect();
    assert_eq!(images.len(), IMAGES, "each image has a thumbnail");
    let answered = median(|| {
        let began = Instant::now();
        assert_eq!(page.get("mine").status, 200);
        began.elapsed()
    });
    let began = Instant::now();
    let bytes = images.iter().map(|rest| page.get(rest.split('"').next().unwrap()).body.len());
    let bytes: usize = bytes.sum();
    let thumbnails = began.elapsed();
    vec![
        Measured { name: "page", value: text.len() as f64 / 1e3, budget: AtMost(120.0), unit: "kB" },
        Measured { name: "page load time", value: answered, budget: AtMost(100.0), unit: "ms" },
        Measured { name: "thumbnails", value: bytes as f64 / 1e6, budget: AtMost(8.0), unit: "MB" },
        Measured {
            name: "thumbnail load time, sequential",
            value: thumbnails.as_secs_f64() * 1e3,
            budget: AtMost(2_000.0),
            unit: "ms",
        },
        Measured {
            name: "memory for page and thumbnails",
            value: peak(peer) - before,
            budget: AtMost(32.0),
            unit: "MB",
        },
    ]
}

/// How a browser copes with that page. Nothing where there is none.
fn browse(page: &Page, scene: &Scene) -> Vec<Measured> {
    let (Some(driver), runtime) = (Driver::start(), Runtime::new().unwrap()) else { return Vec::new() };
    let browser = runtime.block_on(async {
        let browser = driver.browser(&[]).await;
        browser.goto(&entrance(scene, "anna")).await.unwrap();
        text(&browser, "nav [aria-current]", |text| text == "Mine").await;
        browser
    });
    let painted = median(|| {
        let painted = runtime.block_on(async {
            browser.refresh().await.unwrap();
            browser.execute_async(PAINTED, Vec::new()).await.unwrap()
        });
        Duration::from_secs_f64(painted.as_f64().unwrap() / 1e3)
    });
    runtime.block_on(browser.execute_async(COUNT, Vec::new())).unwrap();
    let began = Instant::now();
    for views in 1..=CHANGES {
        page.post("rule", &json!({ "views": views })).json();
    }
    let told = runtime.block_on(browser.execute("return window.changes", Vec::new())).unwrap();
    let rate = told.as_f64().unwrap() / began.elapsed().as_secs_f64();
    runtime.block_on(browser.close()).unwrap();
    vec![
        Measured { name: "first paint in a browser", value: painted, budget: AtMost(500.0), unit: "ms" },
        Measured {
            name: "event throughput of an open page",
            value: rate,
            budget: AtLeast(50.0),
            unit: "per second",
        },
    ]
}

/// From the drop of a photo to its seal, and to the library of its viewer.
fn drop_photo(page: &Page, scene: &Scene, peer: &Child) -> Vec<Measured> {
    let mut viewer = scene.veil(["peer", "--user", "ben", "--json"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut printed = BufReader::new(viewer.stdout.take().unwrap()).lines().map_while(Result::ok);
    assert!(printed.any(|event| event.contains("\"online\"")));
    let before = peak(peer);
    let (mut seed, mut sent) = (IMAGES, Vec::new());
    let sealed = median(|| {
        seed += 1;
        noise(LARGE, seed).save(scene.at("large.png")).unwrap();
        let photo = fs::read(scene.at("large.png")).unwrap();
        let began = Instant::now();
        let form = json!({
            "photo": STANDARD.encode(photo), "name": "large.png", "cover": null, "whom": "ben", "views": 1, "strip": true,
            "thumbnail": true,
        });
        page.post("seal", &form).json();
        let sealed = began.elapsed();
        assert!(printed.any(|event| event.contains("\"arrived\"")));
        sent.push(began.elapsed());
        sealed
    });
    viewer.kill().unwrap();
    viewer.wait().unwrap();
    let mut sent = sent.into_iter();
    let sent = median(|| sent.next().unwrap());
    vec![
        Measured { name: "a photo of 4 MB is sealed", value: sealed, budget: AtMost(1_000.0), unit: "ms" },
        Measured { name: "the same photo is delivered", value: sent, budget: AtMost(2_000.0), unit: "ms" },
        Measured {
            name: "memory for the photo",
            value: peak(peer) - before,
            budget: AtMost(128.0),
            unit: "MB",
        },
    ]
}

/// How much larger the executable is because of the page: its functions, and the files that browsers get. Nothing without
/// `nm`, which is part of binutils.
fn size() -> Vec<Measured> {
    let Ok(listed) = Command::new("nm").args(["--print-size", "--demangle", VEIL]).output() else {
        return Vec::new();
    };
    let listed = String::from_utf8_lossy(&listed.stdout);
    assert!(CODE.iter().all(|name| listed.contains(name)), "the executable lacks symbols of {CODE:?}");
    let functions = listed.lines().filter(|line| CODE.iter().any(|name| line.contains(name)));
    // Address, size, type and name. Functions with the same code have the same address.
    let sizes = functions.filter_map(|line| line.split_once(' '));
    let sizes: BTreeMap<&str, u64> = sizes
        .filter_map(|(at, rest)| Some((at, u64::from_str_radix(rest.split(' ').next()?, 16).ok()?)))
        .collect();
    let files = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/page/src/assets")).unwrap();
    let files = files.map(|file| file.unwrap().metadata().unwrap().len());
    let all = sizes.into_values().sum::<u64>() + files.sum::<u64>();
    vec![Measured {
        name: "size in the executable",
        value: all as f64 / 1e3,
        budget: AtMost(1_000.0),
        unit: "kB",
    }]
}

fn main() -> ExitCode {
    let scene = Scene::with_three_nodes();
    let mut peer = scene.veil(["peer", "--user", "anna"]).stdout(Stdio::null()).spawn().unwrap();
    // Then she has a library.
    until("anna is online", || {
        scene.done(["online", "anna", "--user", "anna", "--json"]).contains("\"address\"")
    });
    let page = Page::open(&scene, "anna");
    let photos: Vec<String> = (0..IMAGES).map(|number| format!("{number}.png")).collect();
    for (number, photo) in photos.iter().enumerate() {
        small(number).save(scene.at(photo)).unwrap();
    }
    scene.done(["seal", "--user", "anna"].into_iter().chain(photos.iter().map(String::as_str)));
    let mut all = list(&page, &peer);
    all.extend(browse(&page, &scene));
    all.extend(drop_photo(&page, &scene, &peer));
    peer.kill().unwrap();
    peer.wait().unwrap();
    all.extend(size());

    println!("| {IMAGES} images | measured | budget |\n| --- | --- | --- |");
    for Measured { name, value, budget, unit } in &all {
        println!("| {name} | {value:.1} {unit} | {budget} {unit} |");
    }
    let over: Vec<_> = all.iter().filter(|one| !one.budget.allows(one.value)).map(|one| one.name).collect();
    if over.is_empty() {
        return ExitCode::SUCCESS;
    }
    eprintln!("over budget: {}", over.join(", "));
    ExitCode::FAILURE
}
