//! What people see on a page while photos are on their way, the owner of an image is offline, or the page itself is cut off.

use std::{net::TcpStream, time::Instant};

use fantoccini::{Client, key::Key};
use serde_json::json;
use test_support::browser::{Driver, text, until_true};

use super::{
    super::{Peer, seal},
    gallery::run,
    in_a_browser::{click, fill, go, open, seal_form_for_ben, view},
};
use crate::commands::scene::{Scene, TIMEOUT, until};

/// Two photos, and files that are none.
const DROP: &str = "
    const others = [new File(['no photo'], 'notes.txt'), new File([new Uint8Array(60e6)], 'huge.jpg')];
    const isTaken = drop([...(await cameraRoll(0, 2, 200)), ...others]);
    // The button is pressed a second time, right after the first.
    const form = document.querySelector('#seal');
    form.addEventListener('submit', () => setTimeout(() => form.requestSubmit()), { once: true });
    return [isTaken, document.activeElement.id];
";
/// Begins to type while a new version of the page is on its way. Hands over whether the page will ask for it again.
const TYPE: &str = "
    const [done] = arguments;
    const refreshed = refresh();
    document.querySelector('main input[name=group]').focus();
    refreshed.then(() => done(isOutdated));
";

/// Writes down what some elements say from now on.
const RECORD: &str = "
    const [css] = arguments;
    window.heard = [];
    const note = () => window.heard.push(...[...document.querySelectorAll(css)].map((one) => one.textContent));
    new MutationObserver(note).observe(document.body, { childList: true, subtree: true });
";

/// Waits until one of them has said something.
async fn heard(browser: &Client, words: &str) {
    let (began, heard) = (Instant::now(), "return window.heard.some((text) => text.includes(arguments[0]))");
    while browser.execute(heard, vec![json!(words)]).await.unwrap() != json!(true) {
        assert!(began.elapsed() < TIMEOUT, "nobody has said {words:?}");
    }
}

#[tokio::test]
async fn dropped_photos_are_sealed_and_can_be_fetched_when_their_owner_is_back() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    // He fetches images on his page.
    let (ben, _) = Peer::start(&scene, "ben", &["--accept", "nobody"]);
    let (annas, bens) = (driver.browser(&[]).await, driver.browser(&[]).await);
    open(&annas, &scene, "anna").await;
    assert_eq!(run(&annas, DROP).await, json!([true, "whom"]));
    annas.execute(RECORD, vec![json!("#said")]).await.unwrap();
    seal_form_for_ben(&annas).await;
    text(&annas, "#said", |text| text == "2 photos shared with ben. 2 left out.").await;
    heard(&annas, "Sealing 1 of 4 photos").await;
    // What is wrong with a file stands after its name.
    click(&annas, "#toast summary").await;
    text(&annas, "#files", |text| {
        text.contains("notes.txt: ") && text.contains("huge.jpg: This file is too large.")
    })
    .await;
    assert_eq!(scene.images("ben").len(), 2, "each photo is sealed once");

    anna.kill();
    until("the cluster misses anna's peer", || {
        !scene.done(["online", "anna", "--user", "anna", "--json"]).contains("\"address\"")
    });
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    text(&bens, "section .note", |text| text == "anna is offline. Try again when they are back.").await;
    // A peer that fetches by itself promises more.
    drop(ben);
    let (ben, _) = Peer::start(&scene, "ben", &[]);
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    click(&bens, "form[data-to=view] button").await;
    click(&bens, "#sure [value=yes]").await;
    text(&bens, "#picture .message", |text| text == "anna is offline; it will arrive by itself.").await;
    assert_eq!(scene.images("ben"), [Some(1); 2]);
    drop(ben);

    // Opening a photo fetches it.
    let ((_anna, _), (_ben, _)) =
        (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &["--accept", "nobody"]));
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    view(&bens).await;
    annas.close().await.unwrap();
    bens.close().await.unwrap();
}

#[tokio::test]
async fn a_page_that_was_cut_off_connects_again_and_leaves_the_focus_where_it_is() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let images = ["a.png", "b.png", "c.png"].map(|sealed| seal(&scene, &[], sealed));
    let ask = |image: &str| scene.done(["request", "anna", image, "--views", "1", "--user", "ben"]);
    ask(&images[2]);
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    go(&browser, "inbox", "Inbox").await;
    // `events` is the page's own connection.
    let connected = "
        const [done] = arguments;
        document.querySelector('form[data-to=answer] button').focus();
        const look = () => {
            if (events.readyState !== EventSource.OPEN) return setTimeout(look, 20);
            const next = (kind) => new Promise((told) => events.addEventListener(kind, told, { once: true }));
            [window.cutOff, window.isBack] = [next('error'), next('open')];
            done();
        };
        look();
    ";
    browser.execute_async(connected, Vec::new()).await.unwrap();

    // The peer has room for so many connections, and closes the oldest ones for others.
    let port = browser.current_url().await.unwrap().port().unwrap();
    let crowd: Vec<_> = (0..64).map(|_| TcpStream::connect(("127.0.0.1", port)).unwrap()).collect();
    let cut_off = "const [done] = arguments; window.cutOff.then(() => done());";
    browser.execute_async(cut_off, Vec::new()).await.unwrap();
    ask(&images[1]);
    let is_back = "const [done] = arguments; window.isBack.then(() => done());";
    browser.execute_async(is_back, Vec::new()).await.unwrap();
    drop(crowd);
    let shows = |count: usize| move |text: &str| text.matches("asks for 1 view").count() == count;
    text(&browser, "main", shows(2)).await;
    ask(&images[0]);
    text(&browser, "main", shows(3)).await;
    // The other requests are above this one.
    let focused = "return document.activeElement.form.elements.image.value";
    assert_eq!(browser.execute(focused, Vec::new()).await.unwrap(), json!(images[2]));

    go(&browser, "people", "People").await;
    assert_eq!(browser.execute_async(TYPE, Vec::new()).await.unwrap(), json!(true));
    browser.close().await.unwrap();
}

#[tokio::test]
async fn a_page_goes_on_updating_after_enter_and_beside_an_invitation() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=3"], "s.png");
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    click(&browser, ".gallery a").await;
    click(&browser, "#details").await;
    let bens = "form:has([value=ben]) [name=views]";
    fill(&browser, bens, &format!("5{}", Key::Enter)).await;
    text(&browser, "#said", |text| text.contains("5 views")).await;
    until_true(&browser, &format!("return document.querySelector('{bens}').value === '5' && !isBusy()"))
        .await;

    go(&browser, "people", "People").await;
    click(&browser, "form[data-to=invite] button").await;
    let invitation = text(&browser, "#invitation", |text| text.contains("veil join")).await;
    // News, for which the page is drawn again.
    scene.done(["group", "create", "family", "--user", "anna"]);
    scene.done(["request", "anna", &image, "--views", "9", "--user", "ben"]);
    text(&browser, "nav", |text| text.contains('1')).await;
    text(&browser, "#invitation", |text| text == invitation).await;
    browser.close().await.unwrap();
}

#[tokio::test]
async fn a_request_that_is_never_answered_is_given_up_and_repeated() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, browser) = (Peer::start(&scene, "anna", &[]), driver.browser(&[]).await);
    open(&browser, &scene, "anna").await;
    let script = "
        const working = fetch;
        window.fetch = (_, { signal }) => new Promise((_, fail) => { signal.onabort = fail; });
        const asked = ensurePeer();
        window.fetch = working;
        await asked;
        return true;
    ";
    assert_eq!(run(&browser, script).await, json!(true));
    browser.close().await.unwrap();
}
