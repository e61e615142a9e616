//! The page of a peer in a real browser.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::mpsc::{Receiver, channel},
    time::Instant,
};

use fantoccini::{Client, Locator};
use rustix::process::Signal;
use serde_json::json;
use test_support::browser::{Driver, FIND, axe, text, until_true};

use super::{
    super::seal,
    Peer, entrance,
    gallery::{SHOWN, run},
    pictures::picture,
};
use crate::commands::scene::{Scene, TIMEOUT, signal};

/// The size of windows that the tutorial shows.
const SMALL: &str = "--window-size=1000,700";

/// Opens the page of a user, as `veil open` does.
pub async fn open(browser: &Client, scene: &Scene, user: &str) {
    browser.goto(&entrance(scene, user)).await.unwrap();
    is_at(browser, "Mine").await;
    // Whoever looks at the address later finds no ticket.
    assert!(!browser.current_url().await.unwrap().as_str().contains('#'));
}

/// Clicks on an element, once it is there. The page may replace it just then.
pub async fn click(browser: &Client, css: &str) {
    let began = Instant::now();
    loop {
        let clicked = async { browser.find(Locator::Css(css)).await?.click().await }.await;
        match clicked {
            Ok(()) => return,
            Err(error) => assert!(began.elapsed() < TIMEOUT, "{css}: {error}"),
        }
        // In a narrow window, it may be under the tabs. A page that is being left runs no script.
        let scroll = "document.querySelector(arguments[0])?.scrollIntoView({ block: 'center' })";
        let _ = browser.execute(scroll, vec![css.into()]).await;
    }
}

/// Replaces the content of a field, once it is there. The page may replace the field just then.
pub async fn fill(browser: &Client, css: &str, content: &str) {
    let began = Instant::now();
    loop {
        let filled = async {
            let field = browser.find(Locator::Css(css)).await?;
            field.clear().await?;
            field.send_keys(content).await
        };
        match filled.await {
            Ok(()) => return,
            Err(error) => assert!(began.elapsed() < TIMEOUT, "{css}: {error}"),
        }
    }
}

/// Shows another view.
pub async fn go(browser: &Client, place: &str, name: &str) {
    click(browser, &format!("nav a[href={place}]")).await;
    is_at(browser, name).await;
}

/// Waits until the script of a view runs.
async fn is_at(browser: &Client, name: &str) {
    let loaded = "document.readyState === 'complete' && document.querySelector('h1')?.textContent";
    until_true(browser, &format!("return ({loaded}) === '{name}'")).await;
}

async fn choose_photo(annas: &Client, scene: &Scene) {
    let photos = annas.find(Locator::Css("#photos")).await.unwrap();
    photos.send_keys(scene.at("photo.png").to_str().unwrap()).await.unwrap();
    until_true(annas, "return document.querySelector('#add').open").await;
}

/// Seals the chosen photo for ben, who gets one view.
async fn seal_for_ben(annas: &Client) {
    seal_form_for_ben(annas).await;
    text(annas, "#said", |text| text == "1 photo shared with ben.").await;
    until_true(annas, "return !!document.querySelector('.gallery img[alt=\"photo.png\"]')").await;
}

/// Says that the chosen photos are for ben, with one view, and has them sealed.
pub async fn seal_form_for_ben(annas: &Client) {
    fill(annas, "#whom", "ben").await;
    fill(annas, "#views", "1").await;
    click(annas, "#seal button").await;
}

/// Uses ben's only view.
pub async fn view(bens: &Client) {
    click(bens, "form[data-to=view] button").await;
    text(bens, "#sure p", |text| text.contains("you have 1 view left")).await;
    click(bens, "#sure button[value=yes]").await;
    text(bens, "#picture p", |text| text == "0 views left · from anna").await;
    until_true(bens, SHOWN).await;
    click(bens, "#picture button").await;
    until_true(bens, "return !document.querySelector('#picture img').hasAttribute('src')").await;
    text(bens, ".gallery", |text| text.contains("No views left")).await;
}

/// The story that the tutorial tells.
#[tokio::test]
async fn a_photo_is_sealed_and_viewed_until_no_view_is_left() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let (annas, bens) = (driver.browser(&[SMALL]).await, driver.browser(&[SMALL]).await);
    open(&annas, &scene, "anna").await;
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    choose_photo(&annas, &scene).await;
    picture(&annas, "tutorial-seal.png").await;
    seal_for_ben(&annas).await;
    // It appears on a page that is open already.
    ben.wait_for("arrived");
    // Whoever says no still has the view.
    click(&bens, "form[data-to=view] button").await;
    text(&bens, "#sure p", |text| !text.is_empty()).await;
    picture(&bens, "tutorial-view.png").await;
    click(&bens, "#sure button[value='']").await;
    view(&bens).await;
    click(&bens, "a.spent").await;
    until_true(&bens, "return document.readyState === 'complete' && !!document.querySelector('a.cover')")
        .await;
    click(&bens, "a.cover").await;
    text(&bens, "#picture p", |text| text.starts_with("This is what everybody sees")).await;
    // The picture is gone at once, and not only when the browser tells of the end of the dialog.
    let closed = "document.querySelector('#picture button').click();
        return document.querySelector('#picture img').hasAttribute('src')";
    assert_eq!(bens.execute(closed, Vec::new()).await.unwrap(), json!(false));

    click(&bens, "section [data-open=ask]").await;
    click(&bens, "#ask button").await;
    text(&bens, "#said", |text| text.starts_with("anna finds your request")).await;
    text(&annas, "main", |text| text.contains("ben asks for 1 view")).await;
    text(&annas, ".gallery .badge", |text| text == "Request: ben").await;
    picture(&annas, "tutorial-ask.png").await;
    click(&annas, "form[data-to=answer] button").await;
    text(&annas, "#said", |text| text == "ben has 1 view left.").await;
    text(&bens, ".gallery", |text| text.contains("1 view left")).await;

    click(&annas, ".gallery a").await;
    click(&annas, "#details").await;
    text(&annas, "main", |text| text.contains("has used 1 view")).await;
    picture(&annas, "tutorial-image.png").await;
    go(&annas, "people", "People").await;
    click(&annas, "form[data-to=invite] button").await;
    text(&annas, "#invitation", |text| text.contains("veil join")).await;
    // Whoever uses the keyboard goes on from the button.
    let focused = "return document.activeElement.textContent";
    assert_eq!(annas.execute(focused, Vec::new()).await.unwrap(), json!("Invite somebody"));
    picture(&annas, "tutorial-invite.png").await;
    annas.close().await.unwrap();
    bens.close().await.unwrap();
}

#[tokio::test]
async fn whoever_has_a_page_open_need_not_know_that_the_leader_is_gone() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::with_three_nodes();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let (annas, bens) = (driver.browser(&[]).await, driver.browser(&[SMALL]).await);
    open(&annas, &scene, "anna").await;
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    let leader = scene.stop_leader();
    choose_photo(&annas, &scene).await;
    seal_for_ben(&annas).await;
    ben.wait_for("arrived");
    view(&bens).await;
    go(&bens, "cluster", "Cluster").await;
    text(&bens, "main", |text| text.contains("does not answer") && text.contains("leads")).await;
    picture(&bens, "tutorial-cluster.png").await;
    signal(&leader, Signal::CONT);
    annas.close().await.unwrap();
    bens.close().await.unwrap();
}

#[tokio::test]
async fn the_desktop_is_notified_of_news_if_the_user_allows_it() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_ben, _) = Peer::start(&scene, "ben", &[]);
    // This one is old.
    seal(&scene, &["ben=1"], "old.png");
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "ben").await;
    go(&browser, "inbox", "Inbox").await;
    // There is no desktop here.
    let desktop = "window.shown = [];
        window.Notification = class extends EventTarget {
            static permission = 'default';
            static async requestPermission() { this.permission = 'granted'; }
            constructor(title, { body }) { super(); window.shown.push(body); }
        };
        document.querySelector('#notify').hidden = false;";
    browser.execute(desktop, Vec::new()).await.unwrap();
    click(&browser, "#notify").await;
    // The page knows all notices once it listens, and then tells of a new one.
    let began = Instant::now();
    let mut shown = json!([]);
    for views in 2.. {
        seal(&scene, &[&format!("ben={views}")], &format!("{views}.png"));
        // It waits a little for further notices.
        let soon = "for (let looks = 0; looks < 50 && !shown.length; looks++) await new Promise((done) => setTimeout(done, 100));
            return shown";
        shown = run(&browser, soon).await;
        if shown != json!([]) {
            break;
        }
        assert!(began.elapsed() < TIMEOUT, "there is no notification");
    }
    let first = shown[0].as_str().unwrap();
    assert!(first.starts_with("anna gave you ") && !first.contains("1 view "), "{first}");
    browser.close().await.unwrap();
}

/// Answers every request with nothing, and forwards their heads.
fn overhear(listener: TcpListener) -> Receiver<String> {
    let (tell, heard) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let tell = tell.clone();
            // Browsers also open connections that they may need later.
            std::thread::spawn(move || {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
                let nothing = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
                // The browser may be gone, and the test over.
                let _ = (&stream).write_all(nothing.as_bytes());
                let _ = tell.send(head.join("\n"));
            });
        }
    });
    heard
}

#[tokio::test]
async fn a_program_that_gets_the_port_of_a_peer_is_told_nothing_by_its_pages() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    go(&browser, "people", "People").await;
    let port = browser.current_url().await.unwrap().port().unwrap();
    anna.kill();
    let squatter = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let heard = overhear(squatter);
    fill(&browser, "form[data-to=group] input[name=group]:not([type=hidden])", "conspiracy").await;
    click(&browser, "form[data-to=group] button[value=create]").await;
    text(&browser, "#said", |text| text.starts_with("Your peer has ended")).await;
    let mut all = String::new();
    let mut until_heard = |what: &str| {
        while !all.contains(what) {
            all += &heard.recv_timeout(TIMEOUT).unwrap();
        }
        all.clone()
    };
    // The page asks who is there, and goes no further.
    until_heard("/peer HTTP");
    let last = "const [done] = arguments; fetch('/last').finally(() => done());";
    browser.execute_async(last, Vec::new()).await.unwrap();
    let all = until_heard("/last HTTP");
    assert!(!all.contains("POST"), "{all}");
    browser.close().await.unwrap();
}

#[tokio::test]
async fn another_site_whose_name_leads_here_gets_nothing() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    let own = browser.current_url().await.unwrap();
    browser.goto(&own.as_str().replace("127.0.0.1", "evil.example")).await.unwrap();
    assert_eq!(text(&browser, "body", |_| true).await, "misdirected");
    browser.close().await.unwrap();
}

#[tokio::test]
async fn the_browser_of_the_tests_resolves_no_other_name() {
    let Some(driver) = Driver::start() else { return };
    let browser = driver.browser(&[]).await;
    // Chromium would resolve this one without DNS, so nothing leaves the machine if the test fails.
    let url = format!("http://other.localhost:{}", test_support::ports::reserve());
    let error = browser.goto(&url).await.unwrap_err().to_string();
    assert!(error.contains("ERR_NAME_NOT_RESOLVED"), "{error}");
    browser.close().await.unwrap();
}

/// Returns the names that several buttons have for those who hear the page.
const ALIKE: &str = "
    const buttons = [...document.querySelectorAll('main button')];
    const names = buttons.map((button) => button.getAttribute('aria-label') ?? button.textContent);
    return names.filter((name, at) => names.indexOf(name) < at);
";

/// Fails if something keeps people from using what a browser shows, or if it is wider than the window.
async fn check(browser: &Client, axe: &str, shown: &str) {
    browser.execute(axe, Vec::new()).await.unwrap();
    let found = browser.execute_async(FIND, Vec::new()).await.unwrap();
    assert_eq!(found, json!([]), "{shown}");
    let alike = browser.execute(ALIKE, Vec::new()).await.unwrap();
    assert_eq!(alike, json!([]), "{shown}: several buttons have the same name");
    let fits = "return document.documentElement.scrollWidth <= innerWidth";
    assert_eq!(browser.execute(fits, Vec::new()).await.unwrap(), json!(true), "{shown} is too wide");
}

#[tokio::test]
#[ignore = "slow: .ci/run --all runs it"]
async fn nothing_keeps_people_from_using_a_page_bright_or_dark_wide_or_narrow() {
    let Some(axe) = axe() else { return };
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    // Something for every view, with words that are longer than a phone is wide.
    let (image, word) = (seal(&scene, &["ben=2"], "s.png"), "w".repeat(64));
    scene.done(["view", "s.png", "--user", "ben", "-o", "opened.png"]);
    scene.done(["describe", &image, "--title", &word, "--user", "anna"]);
    scene.done(["request", "anna", &image, "--views", "1", "--note", &word, "--user", "ben"]);
    scene.done(["group", "create", &word, "--user", "anna"]);
    scene.done(["seal", "photo.png", "--title", &word, "--for", "anna=1", "--user", "ben", "-o", "b.png"]);
    scene.done(["album", "add", &word[..30], &image, "--user", "anna"]);
    let (own_image, album) = (format!("image/{image}"), format!("album/{image}"));
    for arguments in [vec![], vec!["--narrow", "--force-dark-mode"]] {
        let browser = driver.browser(&arguments).await;
        open(&browser, &scene, "anna").await;
        let own = browser.current_url().await.unwrap();
        for place in ["open", "inbox", "cluster"] {
            browser.goto(own.join(place).unwrap().as_str()).await.unwrap();
            check(&browser, &axe, &format!("{place}, {arguments:?}")).await;
        }
        for (place, button, appears) in [
            ("people", "form[data-to=invite] button", "#invitation"),
            ("account", "form[data-to=pair] button", "#invitation"),
            ("mine", "input.all", "#selection p"),
            ("for-me", "section [data-open=ask]", "#ask h2"),
            (&*album, ".gallery a", "#picture h2"),
            (&*own_image, "button.danger", "#sure p"),
        ] {
            browser.goto(own.join(place).unwrap().as_str()).await.unwrap();
            check(&browser, &axe, &format!("{place}, {arguments:?}")).await;
            click(&browser, button).await;
            text(&browser, appears, |text| !text.is_empty()).await;
            check(&browser, &axe, &format!("{appears}, {arguments:?}")).await;
            run(
                &browser,
                "for (const dialog of document.querySelectorAll('dialog')) dialog.close(); endSitting()",
            )
            .await;
        }
        run(&browser, "drop(await cameraRoll(0, 2, 200))").await;
        check(&browser, &axe, &format!("the form for photos, {arguments:?}")).await;
        browser.close().await.unwrap();
    }
}
