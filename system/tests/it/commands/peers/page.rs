//! The page of a peer, asked by a plain HTTP client: what it shows, and whom it refuses.

mod choosing;
pub(super) mod client;
mod formats;
mod gallery;
mod in_a_browser;
mod interrupted;
mod keepers;
mod pictures;

use std::{
    fs::{self, File},
    io::Write as _,
    net::TcpStream,
    os::unix::fs::PermissionsExt as _,
    process::Stdio,
    sync::mpsc::channel,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use image::{Rgb, RgbImage};
use rustix::process::Signal;
use serde_json::json;

use self::client::{Page, ask, entrance};
use super::{Peer, seal};
use crate::commands::{
    photos::located_photo,
    scene::{Scene, signal, until, write_script},
};

#[test]
fn a_photo_is_sealed_viewed_and_asked_for_on_pages_alone() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    let (annas, bens) = (Page::open(&scene, "anna"), Page::open(&scene, "ben"));
    let image = annas.seal(&scene, "lake.png", 1);
    assert_eq!(annas.get(&format!("thumbnail/{image}")).status, 200);
    ben.wait_for("arrived");
    let for_me = bens.get("for-me").text();
    assert!(for_me.contains("lake.png") && for_me.contains("anna · 1 view left"), "{for_me}");
    let thumbnail = scene.home().join(format!("library/ben/.veil/fetched-thumbnails/{image}.jpg"));
    // A thumbnail that had to make room for others is fetched again.
    for _ in 0..2 {
        until("ben sees the thumbnail", || bens.get("for-me").status == 200 && thumbnail.exists());
        fs::remove_file(&thumbnail).unwrap();
    }

    let view = json!({ "image": image });
    let viewed = bens.post("view", &view).json();
    let picture = viewed["picture"].as_str().unwrap();
    let shown = bens.get(picture);
    assert_eq!(shown.body, fs::read(scene.at("photo.png")).unwrap());
    assert!(shown.head.contains("cache-control: no-store"), "{}", shown.head);
    assert_eq!(bens.get(picture).status, 404, "it was shown");
    // No view is left.
    let cover = bens.post("view", &view).json();
    assert_eq!(cover["picture"], format!("cover/{image}"));
    let cover = bens.get(cover["picture"].as_str().unwrap()).body;
    assert!(cover.starts_with(b"\x89PNG") && cover != shown.body);

    bens.post("request", &json!({ "image": image, "owner": "anna", "views": 2 })).json();
    let asks = "ben asks for 2 views of &quot;lake.png&quot;";
    let inbox = annas.get("inbox").text();
    assert!(inbox.contains("<title>(1) Inbox - Veil</title>") && inbox.contains(asks), "{inbox}");
    // The request waits for an answer, even if its notice was read.
    annas.post("acknowledge", &json!({ "upto": 99 })).json();
    let inbox = annas.get("inbox").text();
    assert!(inbox.contains("<title>Inbox - Veil</title>") && inbox.contains(asks), "{inbox}");
    annas.post("answer", &json!({ "image": image, "user": "ben", "views": 2 })).json();
    assert!(bens.get("for-me").text().contains("2 views"));
    assert!(annas.get(&format!("image/{image}")).text().contains("used 1"));
    let (mine, own) = (annas.update("mine").text(), format!("image/{image}"));
    assert!(
        mine.contains("ben opened 1<") && annas.get(&own).text().contains("<svg class=\"chart\""),
        "{mine}"
    );
    // Once his peer has told the cluster what it has.
    until("anna sees who has the file", || annas.get(&own).text().contains("Delivered."));
    annas.post("withdraw", &json!({ "image": image })).json();
    let mine = annas.get("mine").text();
    assert!(!mine.contains(&own) && mine.contains("Withdrawn, and still on this device: 1 photo."), "{mine}");
    for place in ["people", "cluster"] {
        assert_eq!(annas.get(place).status, 200, "{place}");
    }
    RgbImage::from_pixel(1_000, 700, Rgb([200, 0, 0])).save(scene.at("cover.png")).unwrap();
    let [photo, cover] =
        ["photo.png", "cover.png"].map(|name| STANDARD.encode(fs::read(scene.at(name)).unwrap()));
    let titled = json!({
        "photo": photo, "name": "0001.png", "title": " The lake ", "cover": cover, "whom": "", "views": 1, "strip": true,
        "thumbnail": false,
    });
    assert_eq!(annas.post("seal", &titled).json()["said"], "\"The lake\" is sealed.");
    let mine = annas.get("mine").text();
    let image = mine.split("href=\"image/").nth(1).and_then(|rest| rest.split('"').next()).unwrap();
    let cover = image::load_from_memory(&annas.get(&format!("cover/{image}")).body).unwrap().to_rgb8();
    assert!(
        cover.dimensions() == (1_000, 700) && cover.get_pixel(500, 350)[0] > 190,
        "this is another cover"
    );
}

#[test]
fn the_page_names_the_access_that_remains() {
    let scene = super::access::trip();
    scene.done("album grant Trip @family 9 --user anna".split(' '));
    let images = &super::albums::json_of(&scene, "album show Trip --user anna")["images"];
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    let said = |to: &str, form| page.post(to, &form).json()["said"].take();
    let remains = "ben can still open 2 photos through group family.";
    assert_eq!(
        said("move", json!({ "images": images, "album": "Mine" })),
        format!("2 photos moved to \"Mine\". ben can still open 2 photos with their own views; {remains}")
    );
    assert_eq!(
        said("revoke", json!({ "images": images, "whom": "ben" })),
        "2 photos taken back from ben. future members can still open 2 photos through group family."
    );
    // One unknown name, and nobody gets views.
    page.post("share", &json!({ "images": images, "whom": "ben, nobody", "views": 1 }));
    assert_eq!(scene.images("ben"), [Some(0); 2]);
    assert_eq!(said("revoke", json!({ "images": images })), "2 photos taken back from everybody.");
}

#[test]
fn the_page_tells_of_locations_removes_them_like_the_command_line_and_seals_nothing_twice() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    let dropped = |name: &str, album: &str, strip: bool| {
        let photo = STANDARD.encode(located_photo());
        let form = json!({
            "photo": photo, "name": name, "album": album, "whom": "", "views": 1, "strip": strip, "thumbnail": false,
        });
        page.post("seal", &form).json()
    };
    assert_eq!(dropped("home.jpg", "Monday", false)["has_location"], true);
    let listed: serde_json::Value =
        serde_json::from_str(&scene.done(["list", "--user", "anna", "--json"])).unwrap();
    let image = listed[0]["image"].as_str().unwrap();
    page.post("move", &json!({ "images": [image], "album": "Trip" })).json();
    for (album, is_elsewhere) in [("Monday", true), ("Tuesday", true), ("Trip", false)] {
        let again = dropped("home.jpg", album, false);
        assert_eq!([&again["is_new"], &again["is_elsewhere"]], [false, is_elsewhere], "{album}");
    }
    assert_eq!(scene.images("anna").len(), 1);

    scene.done(["request", "anna", image, "--views", "1", "--user", "ben"]);
    let answered = page.post("answer", &json!({ "image": image, "user": "ben", "views": 1 })).json();
    assert_eq!(answered["said"], "ben has 1 view left. Viewers get the location of 1 photo.");

    // A new viewer in another album gets a new image, once. The first album keeps its own.
    let shared = |album: &str| {
        let photo = STANDARD.encode(located_photo());
        let form = json!({
            "photo": photo, "name": "two.jpg", "album": album, "whom": "ben", "views": 1, "strip": false, "thumbnail": false,
        });
        page.post("seal", &form).json()
    };
    dropped("two.jpg", "A", false);
    for (album, is_new) in [("B", true), ("B", false), ("A", false)] {
        let again = shared(album);
        assert_eq!([&again["is_new"], &again["is_elsewhere"]], [is_new, false], "{album}");
    }

    dropped("page.jpg", "", true);
    fs::write(scene.at("typed.jpg"), located_photo()).unwrap();
    scene.done("seal typed.jpg -o s.png --strip-metadata --keep-names --user anna".split(' '));
    let [on_page, typed] = [("page.jpg", "1.jpg"), ("s.png", "2.jpg")].map(|(image, opened)| {
        scene.done(["view", image, "-o", opened, "--user", "anna"]);
        fs::read(scene.at(opened)).unwrap()
    });
    assert!(on_page == typed && typed != located_photo());
}

#[test]
fn the_browser_finds_the_page_in_a_file_that_nobody_else_can_read() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    entrance(&scene, "anna");
    // In place of the programs that open files on a desktop.
    for name in ["xdg-open", "open"] {
        write_script(&scene.at(name), r#"cp -p "$1" opened.html"#);
    }
    let path = format!("{}:{}", scene.work().display(), std::env::var("PATH").unwrap());
    let opened = scene.veil(["open", "--user", "anna"]).env("PATH", path).status().unwrap();
    assert!(opened.success());
    let file = scene.at("opened.html");
    until("the file is opened", || fs::read_to_string(&file).is_ok_and(|text| text.contains("/open#")));
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn own_images_open_on_the_page_while_the_cluster_is_away() {
    let scene = Scene::new();
    let (anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    let image = page.seal(&scene, "lake", 1);
    let nodes = scene.stop_nodes();
    anna.wait_for("cluster_away");
    let mine = page.get("mine").text();
    assert!(mine.contains("The cluster does not answer.") && mine.contains("alt=\"lake\""), "{mine}");
    let own = page.get(&format!("image/{image}")).text();
    assert!(own.contains(&format!("href=\"image/{image}")) && own.contains("data-to=\"grant\""), "{own}");
    let viewed = page.post("view", &json!({ "image": image })).json();
    let picture = page.get(viewed["picture"].as_str().unwrap());
    assert_eq!(picture.body, fs::read(scene.at("photo.png")).unwrap());
    // An album is not approved blindly: this photo may have been taken back.
    let approval = json!({ "image": image, "user": "ben", "views": 1, "is_album": true });
    assert_ne!(page.post("answer", &approval).status, 200);
    signal(&nodes, Signal::CONT);
}

#[test]
fn contacts_groups_rules_and_invitations_are_dealt_with_on_the_page() {
    let scene = Scene::new();
    scene.done(["register", "carl", "--no-password"]);
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    assert!(page.get("people").text().contains("You have not shared anything yet"));
    seal(&scene, &["carl=1"], "s.png");

    page.post("group", &json!({ "group": "family", "what": "create" })).json();
    scene.done(["group", "ask", "family", "--user", "ben"]);
    let inbox = page.get("inbox").text();
    assert!(
        inbox.contains("ben asks to join group family.") && inbox.contains("value=\"accept\""),
        "{inbox}"
    );
    page.post("member", &json!({ "group": "family", "user": "ben", "what": "accept" })).json();
    assert!(!page.get("inbox").text().contains("asks to join"));
    page.post("rule", &json!({ "views": 2 })).json();
    assert_eq!(scene.done(["rules", "--user", "anna"]), "contacts get 2 views\n");

    let modes = [("open", "Everybody who can"), ("invited", "It works once. It is valid until <time")];
    for (mode, printed) in modes {
        scene.done(["cluster", "registration", mode, "--operator", scene.operator().to_str().unwrap()]);
        let invitation = page.post("invite", &json!({})).json()["invitation"].as_str().unwrap().to_owned();
        assert!(invitation.contains(printed) && invitation.contains("<code>veil join veil1"), "{invitation}");
        let has = |what: &str| invitation.contains(what);
        assert!(has("<a href=\"veil:veil1") && has("<svg class=\"qr\""), "{invitation}");
    }

    let people = page.get("people").text();
    let (_, contacts) = people.split_once("Contacts").unwrap();
    let (contacts, _) = contacts.split_once("Groups").unwrap();
    for user in ["ben", "carl"] {
        // Whoever hears the page can tell the buttons apart.
        for part in [format!("<b>{user}</b>"), format!("aria-label=\"Block: {user}\"")] {
            assert!(contacts.contains(&part), "{part} is not in {contacts}");
        }
    }
}

#[test]
fn whoever_comes_back_after_a_holiday_only_has_to_open_the_page() {
    let scene = Scene::new();
    let (session, copy) = (scene.home().join("users/anna.session"), scene.at("session"));
    fs::copy(&session, &copy).unwrap();
    scene.done(["logout", "--user", "anna"]);
    let old = fs::read_to_string(&copy).unwrap();
    let (token, _) = old.split_once('\n').unwrap();
    fs::write(&session, format!("{token}\n1")).unwrap();
    let mut open = scene.veil(["open", "--print", "--user", "anna"]);
    let _anna = Peer { child: open.stdout(Stdio::null()).spawn().unwrap(), events: channel().1 };
    until("anna is online", || {
        scene.done(["online", "anna", "--user", "ben", "--json"]).contains("\"address\"")
    });
}

#[test]
fn nobody_else_gets_anything_from_a_page() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    let own = page.get("mine");
    assert_eq!(own.status, 200);
    for line in [
        "default-src 'none'; script-src 'self'; style-src 'self'; ",
        "frame-ancestors 'none'",
        "x-content-type-options: nosniff",
        "referrer-policy: no-referrer",
    ] {
        assert!(own.head.contains(line), "{line}: {}", own.head);
    }
    assert!(!own.head.contains("access-control-") && !own.head.contains("unsafe-"), "{}", own.head);

    let (host, mine) = (format!("127.0.0.1:{}", page.port), format!("{}mine", page.folder));
    let get = |path: &str, head: &[(&str, &str)]| ask(&page.port, "GET", path, head, "");
    let cookie = ("Cookie", &*page.cookie);
    for (path, head, status) in [
        // A name of another site that leads here.
        (&*mine, vec![("Host", "evil.example"), cookie], 421),
        (&*mine, vec![("Host", &*host)], 401),
        (&*mine, vec![("Host", &*host), ("Cookie", "veil=00")], 401),
        ("/", vec![("Host", &*host), cookie], 404),
        ("/mine", vec![("Host", &*host), cookie], 404),
        (
            &*mine,
            vec![("Host", &*host), cookie, ("Sec-Fetch-Site", "cross-site"), ("Sec-Fetch-Mode", "no-cors")],
            403,
        ),
    ] {
        let refused = get(path, &head);
        assert_eq!(refused.status, status, "{path} {head:?}");
        // Whoever tries all ports of the machine does not learn whose page this is.
        assert!(!refused.text().contains("anna"), "{}", refused.text());
    }

    // What a browser asks before another site may send JSON.
    let origin = ("Origin", "http://evil.example");
    let head = [("Host", &*host), origin, ("Access-Control-Request-Method", "POST")];
    let asked = ask(&page.port, "OPTIONS", &format!("{}block", page.folder), &head, "");
    assert!(asked.status == 403 && !asked.head.contains("access-control-"), "{}", asked.head);
    // No link changes anything.
    assert_eq!(page.get("block").status, 405);

    // With this, a page recognises the peer that has drawn it.
    let peer = page.get("peer").text();
    assert!(peer.len() == 64 && own.text().contains(&peer), "{peer}");
    assert_eq!(get(&format!("{}peer", page.folder), &[("Host", &*host)]).status, 401);

    let all = [
        ("Host", &*host),
        cookie,
        ("Content-Type", "application/json"),
        ("X-Veil-Change", &*page.change),
        ("Origin", "http://evil.example"),
    ];
    let block = json!({ "user": "ben", "what": "block" }).to_string();
    let post =
        |head: &[(&str, &str)]| ask(&page.port, "POST", &format!("{}block", page.folder), head, &block);
    assert_eq!(post(&all).status, 403, "another site");
    assert_eq!(post(&all[..3]).status, 403, "the page's own proof is missing");
    assert_eq!(post(&[all[0], all[1], ("Content-Type", "text/plain"), all[3]]).status, 415);
    assert_eq!(scene.done(["blocked", "--user", "anna"]), "nobody is blocked\n");
    assert_eq!(post(&all[..4]).status, 200);
    assert_eq!(scene.done(["blocked", "--user", "anna"]), "ben\n");
}

#[test]
fn no_log_tells_how_to_get_in() {
    let scene = Scene::new();
    let log = scene.at("log.txt");
    let mut peer = scene.veil(["peer", "--user", "anna"]);
    let peer = peer.env("RUST_LOG", "trace").stdout(Stdio::null()).stderr(File::create(&log).unwrap());
    let _anna = Peer { child: peer.spawn().unwrap(), events: channel().1 };
    until("anna is online", || {
        scene.done(["online", "anna", "--user", "anna", "--json"]).contains("\"address\"")
    });
    let page = Page::open(&scene, "anna");
    page.post("block", &json!({ "user": "ben", "what": "block" })).json();
    // This is no HTTP, which is worth a line.
    let mut stream = TcpStream::connect(format!("127.0.0.1:{}", page.port)).unwrap();
    write!(stream, "GET {}open#{}\r\n\r\n", page.folder, page.ticket).unwrap();
    let read = || fs::read_to_string(&log).unwrap();
    until("there is something in the log", || read().contains("connection ended"));
    let (_, session) = page.cookie.split_once('=').unwrap();
    for secret in [&page.folder[..], &page.ticket[..], session, &page.change[..]] {
        assert!(!read().contains(secret), "{secret} is in the log");
    }
}

#[test]
fn markup_in_names_stays_text() {
    let scene = Scene::new();
    let (_anna, _) = Peer::start(&scene, "anna", &[]);
    let page = Page::open(&scene, "anna");
    let image = page.seal(&scene, "<img src=x onerror=alert(1)>\"'.png", 1);
    for place in ["mine".to_owned(), format!("image/{image}")] {
        let text = page.get(&place).text();
        assert!(text.contains("&lt;img src=x onerror=alert(1)&gt;&quot;"), "{text}");
        assert!(!text.contains("<img src=x"), "{text}");
    }
    let refused = page.post("grant", &json!({ "image": image, "whom": "<b>", "views": 1 }));
    assert_eq!(refused.status, 422);
    assert!(refused.head.contains("content-type: text/plain"), "{}", refused.head);
}
