//! What people see on a page while photos are on their way, the owner of an image is offline, or the page itself is cut off.

use std::{fs, net::TcpStream, time::Instant};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use fantoccini::{Client, key::Key};
use serde_json::json;
use test_support::browser::{Driver, text, until_true};

use super::{
    super::{Peer, seal},
    in_a_browser::{click, fill, go, open, seal_form_for_ben, view},
};
use crate::commands::scene::{Scene, TIMEOUT, until};

/// Drops a photo twice. Returns whether the form takes them, how many it has then, and where the focus is.
const DROP: &str = "
    const [photo] = arguments;
    const bytes = Uint8Array.from(atob(photo), (byte) => byte.charCodeAt(0));
    const dataTransfer = new DataTransfer();
    for (const name of ['lake.png', 'meadow.png']) dataTransfer.items.add(new File([bytes], name));
    const drag = (kind) => new DragEvent(kind, { dataTransfer, bubbles: true, cancelable: true });
    const form = document.querySelector('#seal');
    const isTaken = !form.dispatchEvent(drag('dragover'));
    form.dispatchEvent(drag('drop'));
    return [isTaken, form.querySelector('#photos').files.length, document.activeElement.id];
";

/// Has the button of the form pressed a second time, right after the first, and then something else dropped and sealed.
const GO_ON: &str = "
    const form = document.querySelector('#seal');
    const goOn = () => {
        form.requestSubmit();
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File(['no photo'], 'notes.txt'));
        dataTransfer.items.add(new File([new Uint8Array(50e6)], 'film.avi'));
        form.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
        form.requestSubmit();
    };
    form.addEventListener('submit', () => setTimeout(goOn), { once: true });
";

/// What the form has now: the names of the files, and for whom they are.
const LEFT: &str = "
    const names = [...document.querySelector('#photos').files].map((file) => file.name);
    return [names, document.querySelector('#whom').value];
";

/// Begins to type while a new version of the page is on its way. Hands over whether the page will ask for it again.
const TYPE: &str = "
    const [done] = arguments;
    const refreshed = refresh();
    document.querySelector('#whom').focus();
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
    let (_ben, _) = Peer::start(&scene, "ben", &["--accept", "nobody"]);
    let (annas, bens) = (driver.browser(&[]).await, driver.browser(&[]).await);
    open(&annas, &scene, "anna").await;
    let photo = STANDARD.encode(fs::read(scene.at("photo.png")).unwrap());
    let dropped = annas.execute(DROP, vec![json!(photo)]).await.unwrap();
    assert_eq!(dropped, json!([true, 2, "whom"]));
    annas.execute(RECORD, vec![json!("#files li")]).await.unwrap();
    annas.execute(GO_ON, Vec::new()).await.unwrap();
    seal_form_for_ben(&annas).await;
    let said = text(&annas, "#said", |text| text.matches("is sealed").count() == 2).await;
    // What is wrong with it stands after its name.
    assert!(said.contains("notes.txt: ") && said.contains("film.avi: This file is too large."), "{said}");
    for words in
        ["lake.png is being sealed", "meadow.png waits", "notes.txt waits", "meadow.png is being sealed"]
    {
        heard(&annas, words).await;
    }
    // The user can fix it, and try again.
    assert_eq!(annas.execute(LEFT, Vec::new()).await.unwrap(), json!([["notes.txt", "film.avi"], "ben"]));
    assert_eq!(scene.images("ben").len(), 2, "each photo is sealed once");

    anna.kill();
    until("the cluster misses anna's peer", || {
        !scene.done(["online", "anna", "--user", "anna", "--json"]).contains("\"address\"")
    });
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    click(&bens, "form[data-to=fetch] button").await;
    text(&bens, "#said", |text| text.starts_with("nobody who has image")).await;
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    bens.execute(RECORD, vec![json!("#said")]).await.unwrap();
    click(&bens, "form[data-to=fetch] button").await;
    heard(&bens, " %").await;
    heard(&bens, "is here").await;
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

    go(&browser, "mine", "Mine").await;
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
    let bens = "form:has([value=ben]) [name=views]";
    fill(&browser, bens, &format!("5{}", Key::Enter)).await;
    text(&browser, "#said", |text| text.contains("5 views")).await;
    until_true(&browser, &format!("return document.querySelector('{bens}').value === '5' && !isBusy()"))
        .await;

    go(&browser, "people", "People").await;
    click(&browser, "form[data-to=invite] button").await;
    let invitation = text(&browser, "#invitation", |text| text.contains("veil join")).await;
    // News, for which all parts of the page are drawn again.
    browser.execute("drawn.main = ''", Vec::new()).await.unwrap();
    scene.done(["request", "anna", &image, "--views", "9", "--user", "ben"]);
    text(&browser, "nav", |text| text.contains('1')).await;
    text(&browser, "#invitation", |text| text == invitation).await;
    browser.close().await.unwrap();
}
