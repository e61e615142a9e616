//! Albums in a real browser: how many clicks they take, and what uses a view.

use std::{fs, process::Stdio, sync::mpsc::channel, time::Instant};

use fantoccini::{Client, Locator, key::Key};
use serde_json::{Value, json};
use test_support::browser::{Driver, text, until_true};

use super::{
    super::{Peer, noise, seal},
    in_a_browser::{click, fill, go, open},
};
use crate::commands::scene::{Scene, until};

/// Whether the viewer shows a picture, and takes the next step.
pub const SHOWN: &str = "const picture = document.querySelector('#picture[open] img');
    return !!picture && picture.complete && picture.naturalWidth > 0 && !isOpening";

/// Runs a script that may use `await`, and the functions of `landscapes.js`.
pub async fn run(browser: &Client, script: &str) -> Value {
    let landscapes = include_str!("landscapes.js");
    browser
        .execute(&format!("{landscapes} return (async () => {{ {script} }})();"), Vec::new())
        .await
        .unwrap()
}

async fn press(browser: &Client, key: Key) {
    browser.active_element().await.unwrap().send_keys(&key.to_string()).await.unwrap();
}

/// Counts the clicks from now on, until the page is left.
async fn count_clicks(browser: &Client) {
    // A click on a label causes another one, which nobody has made.
    run(browser, "window.clicks = 0; onpointerdown = () => { clicks += 1; };").await;
}

async fn clicks(browser: &Client) -> u64 {
    run(browser, "return clicks").await.as_u64().unwrap()
}

#[tokio::test]
async fn twenty_photos_are_shared_opened_asked_for_and_taken_back_with_a_few_clicks() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let (annas, bens) = (driver.browser(&[]).await, driver.browser(&[]).await);
    open(&annas, &scene, "anna").await;
    count_clicks(&annas).await;
    assert_eq!(run(&annas, "return drop(await cameraRoll(0, 20, 200))").await, json!(true));
    click(&annas, "#seal .contacts label:has([value=ben])").await;
    run(
        &annas,
        "document.querySelector('#views').value = 1; document.querySelector('#album').value = '<i>Alps'",
    )
    .await;
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text == "20 photos shared with ben.").await;
    assert_eq!(clicks(&annas).await, 2);

    (0..20).for_each(|_| drop(ben.wait_for("arrived")));
    open(&bens, &scene, "ben").await;
    go(&bens, "inbox", "Inbox").await;
    text(&bens, "main", |text| text.contains("anna gave you 1 view of 20 photos in \"<i>Alps\".")).await;
    assert_eq!(bens.title().await.unwrap(), "(1) Inbox - Veil");
    // This is the first click.
    go(&bens, "for-me", "For me").await;
    count_clicks(&bens).await;
    click(&bens, "[data-first]").await;
    click(&bens, "#sure [value=yes]").await;
    for number in 1..20 {
        until_true(&bens, SHOWN).await;
        assert_eq!(text(&bens, "#position", |_| true).await, format!("{number} of 20"));
        assert_eq!(text(&bens, "#next small", |_| true).await, "uses the last view");
        click(&bens, "#next").await;
    }
    until_true(&bens, SHOWN).await;
    assert_eq!(1 + clicks(&bens).await, 22);
    assert_eq!(scene.images("ben"), [Some(0); 20]);
    press(&bens, Key::Escape).await;

    click(&bens, "section [data-open=ask]").await;
    click(&bens, "#ask button").await;
    text(&bens, ".gallery li", |text| text.contains("You asked for more")).await;
    let requests = text(&annas, "section .requests", |text| text.contains("each photo")).await;
    assert_eq!(requests.matches("ben asks").count(), 1, "{requests}");
    click(&annas, "form[data-to=answer] button").await;
    text(&annas, "#said", |text| text == "ben has more views of 20 photos.").await;
    assert_eq!(scene.images("ben"), [Some(1); 20]);
    text(&bens, ".gallery li", |text| text.ends_with("1 view left")).await;

    count_clicks(&annas).await;
    click(&annas, "section form[data-to=revoke] button").await;
    click(&annas, "#sure [value=yes]").await;
    text(&annas, "#said", |text| text == "20 photos taken back from everybody.").await;
    assert_eq!(clicks(&annas).await, 2);
    assert_eq!(scene.images("ben"), [Some(0); 20]);
    click(&annas, "section a[href^=album]").await;
    text(&annas, "main", |text| text.contains("ben has opened 20 of 20 photos")).await;
    annas.close().await.unwrap();
    bens.close().await.unwrap();
}

#[tokio::test]
async fn neither_a_reload_nor_a_step_back_uses_a_view_and_a_preview_goes_with_its_grant() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    for (name, grant) in [("a", "ben=1"), ("b", "ben=3"), ("c", "ben=3")] {
        let sealed = format!("{name}.png");
        scene.done([
            "seal",
            "photo.png",
            "--album",
            "Trip",
            "--title",
            name,
            "--for",
            grant,
            "--thumbnail",
            "-o",
            &sealed,
        ]);
        ben.wait_for("arrived");
    }
    let bens = driver.browser(&[]).await;
    open(&bens, &scene, "ben").await;
    go(&bens, "for-me", "For me").await;
    let previews =
        |count: usize| format!("return document.querySelectorAll('.gallery img').length === {count}");
    until_true(&bens, &previews(3)).await;
    // An update of the page may overtake the answer to a view, and replace its tile.
    let overtaken = "const send = change;
        window.change = async (...what) => { const done = await send(...what); await refresh(); return done; };";
    run(&bens, overtaken).await;
    click(&bens, "form[data-to=view] button").await;
    click(&bens, "#sure [value=yes]").await;
    until_true(&bens, SHOWN).await;
    bens.refresh().await.unwrap();
    until_true(&bens, SHOWN).await;
    for (key, position) in [(Key::Right, "2 of 3"), (Key::Left, "1 of 3"), (Key::Right, "2 of 3")] {
        press(&bens, key).await;
        text(&bens, "#position", |text| text == position).await;
        until_true(&bens, SHOWN).await;
    }
    let held = "document.activeElement.dispatchEvent(new KeyboardEvent('keydown', { key: 'ArrowRight', repeat: true, bubbles: true }));
        return [isOpening, sitting.id, sitting.opened[0]]";
    let sitting = run(&bens, held).await;
    assert_eq!((&sitting[0], scene.images("ben")), (&json!(false), vec![Some(0), Some(2), Some(3)]));

    // Once the viewer is closed, the peer has nothing to show either.
    press(&bens, Key::Escape).await;
    let again = json!({ "sitting": sitting[1], "image": sitting[2], "free": true });
    until_true(&bens, &format!("return change('view', {again}).then((answer) => !answer.picture)")).await;

    scene.done(["album", "revoke", "Trip", "--user", "anna"]);
    until_true(&bens, &previews(0)).await;
    assert!(scene.names(&scene.home().join("library/ben/.veil/fetched-thumbnails")).is_empty());
    bens.close().await.unwrap();
}

#[tokio::test]
async fn a_folder_becomes_an_album_whose_photos_are_searched_selected_and_deleted() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    fs::create_dir_all(scene.at("Åre/more")).unwrap();
    for name in ["lake 9.png", "lake 10.png", "more/lake 11.png", "hut.png", ".hidden.png"] {
        fs::copy(scene.at("photo.png"), scene.at("Åre").join(name)).unwrap();
    }
    let annas = driver.browser(&[]).await;
    open(&annas, &scene, "anna").await;
    annas
        .find(Locator::Css("#folder"))
        .await
        .unwrap()
        .send_keys(scene.at("Åre").to_str().unwrap())
        .await
        .unwrap();
    // Nothing is lost over a mistyped name.
    fill(&annas, "#whom", "bne").await;
    click(&annas, "#seal button").await;
    text(&annas, "#seal .error", |text| text.contains("bne")).await;
    fill(&annas, "#whom", "").await;
    click(&annas, "#seal button").await;
    text(&annas, "#said", |text| text == "4 photos added. Nobody else has views.").await;

    let shows = |names: &str| format!("return tilesIn().map(nameOf).join() === '{names}'");
    until_true(&annas, &shows("hut.png,lake 9.png,lake 10.png,lake 11.png")).await;
    fill(&annas, "#search", "are LAKE").await;
    until_true(&annas, &shows("lake 9.png,lake 10.png,lake 11.png")).await;
    let select = "const [first, second] = tilesIn();
        first.lastElementChild.click();
        second.firstElementChild.dispatchEvent(new MouseEvent('click', { shiftKey: true, bubbles: true, cancelable: true }));";
    run(&annas, select).await;
    text(&annas, "#selection p", |text| text == "2 selected").await;
    click(&annas, "#selection [data-open=share]").await;
    fill(&annas, "#share-whom", "ben").await;
    click(&annas, "#share button").await;
    text(&annas, "#said", |text| text == "2 photos shared with ben, for 3 views each.").await;
    assert_eq!(scene.images("ben"), [Some(3); 2]);

    run(&annas, select).await;
    click(&annas, "#selection form[data-to=delete] button").await;
    click(&annas, "#sure [value=yes]").await;
    // The tiles may go before the files do.
    text(&annas, "#said", |text| text.contains("deleted")).await;
    until_true(&annas, &shows("lake 11.png")).await;
    assert!(scene.images("ben").is_empty());
    assert_eq!(scene.done(["library", "--user", "anna"]).matches("lake").count(), 1);

    // One name does not change the setting, or the other photos of a folder would not be recognised.
    let keeps_name =
        "drop([new File([''], 'PXL_20240612_153012.jpg')]); return document.querySelector('#names').checked";
    assert_eq!(run(&annas, keeps_name).await, json!(true));
    annas.close().await.unwrap();
}

#[tokio::test]
async fn a_newcomer_joins_and_a_second_device_is_paired_without_a_terminal() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    seal(&scene, &[], "s.png");
    let browser = driver.browser(&[]).await;
    open(&browser, &scene, "anna").await;
    go(&browser, "people", "People").await;
    click(&browser, "form[data-to=invite] button").await;
    let invitation = text(&browser, "#invitation code", |_| true).await;
    go(&browser, "account", "Account").await;
    click(&browser, "form[data-to=pair] button").await;
    let code = text(&browser, "#invitation code", |_| true).await;

    let device = async |home: &str| {
        let printed = scene.at(format!("{home}.txt"));
        let mut open = scene.veil(["open", "--print", "--join", "--home", home]);
        let child = open.stdout(fs::File::create(&printed).unwrap()).stderr(Stdio::null()).spawn().unwrap();
        until("the address is printed", || fs::read_to_string(&printed).unwrap().ends_with('\n'));
        browser.goto(fs::read_to_string(&printed).unwrap().trim()).await.unwrap();
        text(&browser, "h1", |text| text == "Welcome to Veil").await;
        Peer { child, events: channel().1 }
    };
    let mut laptop = device("laptop").await;
    fill(&browser, "[name=invitation]", &code).await;
    click(&browser, "button").await;
    until_true(&browser, "return document.querySelector('.gallery img')?.naturalWidth > 0").await;
    click(&browser, ".gallery a").await;
    until_true(&browser, SHOWN).await;

    open(&browser, &scene, "anna").await;
    go(&browser, "account", "Account").await;
    click(&browser, "[data-to=lock-out] button").await;
    click(&browser, "#sure [value=yes]").await;
    text(&browser, "#said", |text| text.contains("is locked out")).await;
    until("the laptop's peer ends", || laptop.child.try_wait().unwrap().is_some());
    let again = scene.bash("env -u VEIL_NODES -u VEIL_CA veil login anna --home laptop");
    assert!(
        String::from_utf8_lossy(&again.stderr).contains("does not accept this device's key"),
        "{again:?}"
    );

    let _carl = device("carl").await;
    fill(&browser, "[name=invitation]", &invitation).await;
    fill(&browser, "[name=name]", "ben").await;
    click(&browser, "button").await;
    text(&browser, ".error", |text| text.contains("ben")).await;
    fill(&browser, "[name=name]", "Carl").await;
    click(&browser, "button").await;
    text(&browser, ".user", |text| text == "carl").await;

    click(&browser, ".reminder a").await;
    click(&browser, "[data-to=recovery-code] button").await;
    let recovery = text(&browser, "#recovery code", |_| true).await;
    let _new_disk = device("new-disk").await;
    fill(&browser, "[name=invitation]", &recovery).await;
    click(&browser, "button").await;
    text(&browser, ".user", |text| text == "carl").await;

    go(&browser, "account", "Account").await;
    fill(&browser, "[data-to=delete-account] input", "carl").await;
    click(&browser, "[data-to=delete-account] button").await;
    click(&browser, "#sure [value=yes]").await;
    text(&browser, "h1", |text| text == "Your account is deleted.").await;
    browser.close().await.unwrap();
}

#[tokio::test]
async fn a_browser_that_a_test_has_not_closed_ends_with_its_driver() {
    let Some(driver) = Driver::start() else { return };
    let marker = tempfile::tempdir().unwrap();
    let _browser = driver.browser(&[&format!("--marker={}", marker.path().display())]).await;
    let is_running = || !test_support::processes::processes(marker.path(), |_| true).is_empty();
    assert!(is_running());
    drop(driver);
    until("the browser ends", || !is_running());
}

#[test]
fn a_device_without_the_key_says_how_to_get_it() {
    let scene = Scene::new();
    fs::remove_file(scene.home().join("users/anna.key")).unwrap();
    let ended = scene.run(["open", "--print", "--user", "anna"]);
    assert!(ended.code == Some(1) && ended.out.is_empty() && ended.err.contains("`veil pair`"), "{ended:?}");
}

#[tokio::test]
#[ignore = "prints figures"]
async fn two_hundred_photos_on_the_page_and_on_the_command_line() {
    let Some(driver) = Driver::start() else { return };
    let scene = Scene::new();
    // 1 MB.
    noise(&scene, 600, 600);
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let annas = driver.browser(&[]).await;
    for round in 0..3 {
        let [page, line] = ["page", "line"].map(|way| {
            let folder = scene.at(format!("{way}-{round}"));
            fs::create_dir(&folder).unwrap();
            for number in 0..200 {
                fs::copy(scene.at("photo.png"), folder.join(format!("{way}-{round}-{number}.png"))).unwrap();
            }
            folder.to_str().unwrap().to_owned()
        });
        open(&annas, &scene, "anna").await;
        annas.find(Locator::Css("#folder")).await.unwrap().send_keys(&page).await.unwrap();
        let began = Instant::now();
        click(&annas, "#seal button").await;
        // Asking the browser all the time would slow it down.
        let done =
            "const isDone = () => document.querySelector('#said').textContent.startsWith('200 photos');
            return new Promise((done) => setTimeout(() => done(isDone()), 200))";
        until_true(&annas, done).await;
        let on_page = began.elapsed();
        annas.goto("about:blank").await.unwrap();
        let began = Instant::now();
        scene.done(["seal", &line, "--user", "anna"]);
        let on_line = began.elapsed();
        println!("page {on_page:.1?}, command line {on_line:.1?}: {:.2}", on_page.div_duration_f64(on_line));
    }
    annas.close().await.unwrap();
}
