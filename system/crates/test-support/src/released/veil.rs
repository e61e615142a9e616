//! The outputs, routes and metrics of `veil`. When a command gets JSON, add a line here.

use std::fs;

use serde_json::{Value, json};

use super::{
    folder,
    place::{Answer, Place, Running},
};
use crate::ports;

/// The source that defines the routes of the page.
const PAGE_ROUTES: &str = include_str!("../../../page/src/routes.rs");
const PASSWORD: &str = "a long password";

pub(super) fn without_cluster(place: &mut Place<'_>) {
    fs::copy(folder().join("photo.png"), place.at("photo.png")).unwrap();
    place.variables.push(("VEIL_PASSPHRASE", "a long passphrase".to_owned()));
    place.see_all(
        "cluster init: keys
         cluster add-node: keys --id 4
         cluster renew: keys
         cluster add-key: keys
         cluster drop-key: keys 1
         capacity: photo.png
         hide: --text hello --cover photo.png -o hidden.png",
    );
}

pub(super) fn with_cluster(place: &mut Place<'_>) {
    fs::copy(folder().join("photo.png"), place.at("photo.png")).unwrap();
    fs::write(place.at("password"), PASSWORD).unwrap();
    let port: u16 = ports::reserve().parse().unwrap();
    let address = |above: u16| format!("127.0.0.1:{}", port + above);
    place.json("cluster init: keys --nodes 1");
    place.json("cluster add-node: keys --id 2");
    let mut nodes = [0, 1].map(|index| {
        let config = format!("keys/n{}/node.toml", index + 1);
        let text = fs::read_to_string(place.at(&config))
            .unwrap()
            .replace(&format!("127.0.0.1:{}\"", 7101 + index), &format!("{}\"", address(index)))
            .replace(&format!("127.0.0.1:{}\"", 7201 + index), &format!("{}\"", address(100 + index)))
            .replace("listen = {", "listen = { http = \"127.0.0.1:0\",");
        fs::write(place.at(&config), text).unwrap();
        place.start(&format!("node --config {config}"))
    });
    let listening = nodes.each_mut().map(|node| node.line_with("\"client\""));
    place.note("node", &listening[0]);
    place.variables = vec![
        ("VEIL_NODES", address(0)),
        ("VEIL_CA", "keys/ca.pem".to_owned()),
        ("VEIL_HOME", "home".to_owned()),
        ("VEIL_PASSWORD", PASSWORD.to_owned()),
    ];
    nodes[0].wait_until("a leader", || place.printed("leader").is_some());
    let image = users(place);
    peers(place);
    invitations(place);

    place.run("seal photo.png --by-node -o by-node.png --user anna");
    place.see("tasks: --operator keys/operator");
    place.see("status");
    place.see("leader");
    node_routes(place, text(&listening[0]["http"]));
    place.variables.push(("VEIL_OPERATOR", "keys/operator".to_owned()));
    place.see_all(&format!(
        "cluster limits
         cluster rewrap
         directory dump: -o dump.json
         member add: 2 --client {} --peer {} --timeout 60s
         member list",
        address(1),
        address(101)
    ));
    place.seen.add_file("the operator", &place.at("dump.json"));
    nodes[0].wait_until("the link to the other node is measured", || {
        let metrics = Answer::to(text(&listening[0]["http"]), "GET /metrics", "", "").unwrap().body;
        let is_due = |name: &&str| metrics.contains(&format!("# TYPE {name} "));
        let mut of_nodes = ["veil_link_delay_seconds", "veil_health_age_seconds"].into_iter().filter(is_due);
        of_nodes.all(|name| metrics.contains(&format!("{name}{{")))
    });
    node_routes(place, text(&listening[0]["http"]));
    place.see("leader transfer: --timeout 60s");
    place.see("member remove: 2 --timeout 60s");

    drop(nodes);
    place.variables.pop();
    place.see_all(&format!(
        "status: --timeout 1s
         grant: {image} ben 1 --user anna --timeout 1s
         queue: --user anna
         queue --cancel: 1 --user anna"
    ));
}

fn text(json: &Value) -> &str {
    json.as_str().unwrap_or("missing")
}

/// Returns the id of an image of anna.
fn users(place: &mut Place<'_>) -> String {
    place.see_all(
        "register: anna
         register: ben
         register: carl
         login: anna
         sessions: --user anna
         passwd: --new-password-file password --user carl
         rekey: --user carl
         logout: --user carl
         login: carl
         group create: family --user anna
         group ask: family --user ben
         group ask: family --user carl
         group requests: family --user anna
         inbox: --user anna
         group accept: family ben --user anna
         group refuse: family carl --user anna
         group admin: family ben --user anna
         group members: family --user anna
         group list: --user anna
         group list --mine: --user anna",
    );
    let revoked = place.printed("sessions --json --user anna revoke-others").unwrap_or_default();
    place.note("sessions revoke-others", &revoked.parse().unwrap_or_default());
    let [image, other] = ["sealed", "other"].map(|name| {
        text(&place.see(&format!("seal: photo.png --for ben=2 -o {name}.png --user anna"))["image"])
            .to_owned()
    });
    fs::create_dir(place.at("copies")).unwrap();
    fs::copy(place.at("sealed.png"), place.at("copies/sealed.png")).expect(&place.failures);
    place.see_all(&format!(
        "describe: {image} --title lake --description blue --user anna
         view: sealed.png -o opened.png --user ben
         grant: {image} ben 3 --user anna
         grant --group: {image} family 3 --user anna
         describe: {image} --user anna
         list: --user ben
         list --owned: --user anna
         list --stale: --user anna
         list --group: family --user ben
         views: {image} --user anna
         inspect: sealed.png
         inspect --own: sealed.png --user ben"
    ));
    // A release may have only one of them.
    let ask =
        format!("ask: {image} 2 --note please --user carl\nrequest: anna {image} --views 2 --user carl");
    place.see_all(&format!(
        "{ask}
         requests: --user anna
         inbox: --user anna
         answer: {image} carl 1 --user anna
         inbox: --user carl
         {ask}
         approve: {image} carl --user anna
         {ask}
         refuse: {image} carl --user anna
         inbox: --user carl
         revoke: {image} carl --user anna
         restore: copies --user anna
         inbox --ack: --user ben
         withdraw: {other} --user anna
         inbox: --user ben
         block: carl --user ben
         blocked: --user ben
         unblock: carl --user ben
         usage: --user anna
         rules: --for ben=1 --for-group family=1 --user anna
         keepers add: ben --user anna
         keepers list: --user anna
         keepers remove: ben --user anna
         group remove: family ben --user anna
         group create: club --user carl
         group leave: club --user carl
         group ask: family --user carl
         {ask}"
    ));
    image
}

fn invitations(place: &mut Place<'_>) {
    place.see("cluster registration: invited --operator keys/operator");
    let [used, revoked] = [(); 2].map(|()| place.see("invite: --user anna"));
    place.see("invite --list: --user anna");
    place.see(&format!("invite --revoke: {} --user anna", text(&revoked["id"])));
    place.see_all(&format!(
        "join: {} dora --as friends --home dora
         cluster list: --home dora
         cluster use: friends --home dora",
        text(&used["invitation"])
    ));
}

fn peers(place: &mut Place<'_>) {
    if place.has_command("stay") {
        let mut stay = place.start("stay copies --json --user anna");
        place.note("stay", &stay.line_with("\"address\""));
        place.see("online: --user ben");
    }
    if !place.has_command("peer") {
        return;
    }
    let mut peers: [Running; 2] =
        ["anna", "ben"].map(|user| place.start(&format!("peer --json --listen 127.0.0.1:0 --user {user}")));
    peers.iter_mut().for_each(|peer| place.note("peer, online", &peer.line_with("\"online\"")));
    let sealed = place.see("seal: photo.png -o sent.png --for ben=1 --for carl=1 --thumbnail --user anna");
    let image = text(&sealed["image"]);
    place.note("peer, arrived", &peers[1].line_with("\"arrived\""));
    peers[1].wait_until("the image", || {
        place.printed("library --json --user ben").is_some_and(|all| all.contains(image))
    });
    place.see_all(&format!(
        "send: {image} --to ben=1 --user anna
         fetch: {image} -o fetched.png --user carl
         online: --user ben
         gallery: anna --user ben"
    ));
    let mut library = place.json("library: --user ben");
    // Whether another download has begun is a matter of chance.
    library.get_mut("incomplete").and_then(Value::as_array_mut).into_iter().for_each(Vec::clear);
    place.note("library", &library);
    page_routes(place, image);
}

fn node_routes(place: &mut Place<'_>, address: &str) {
    for route in ["/healthz", "/status", "/metrics"] {
        for method in ["GET", "HEAD"] {
            let answer = Answer::to(address, &format!("{method} {route}"), "", "").unwrap();
            // A node that is not healthy at the moment has the route too.
            if ![200, 503].contains(&answer.status) {
                continue;
            }
            place.seen.add("routes of a node", format!("{method}:{route}"));
            match (method, route) {
                ("GET", "/status") => place.seen.add_json("GET /status", "", &answer.body.parse().unwrap()),
                ("GET", "/metrics") => place.seen.add_metrics(&answer.body),
                _ => {}
            }
        }
    }
}

/// Only GET is sent, which changes nothing. A route for other methods names them in its refusal.
fn page_routes(place: &mut Place<'_>, image: &str) {
    const SUBJECT: &str = "routes of the page";
    let link = place.printed("open --print --user anna").unwrap();
    let (link, ticket) = link.split_whitespace().next().unwrap().split_once("open#").unwrap();
    let (address, base) = link.strip_prefix("http://").unwrap().split_once('/').unwrap();
    let (request, body) = (format!("POST /{base}session"), json!({ "ticket": ticket }).to_string());
    let session = Answer::to(address, &request, "Content-Type: application/json\r\n", &body).unwrap();
    let cookie = format!("Cookie: {}\r\n", session.header("set-cookie").split(';').next().unwrap());
    let defined = PAGE_ROUTES.split("&at(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let released = place.released.of(SUBJECT).filter_map(|item| item.split(':').nth(1));
    for route in defined.chain(released).collect::<std::collections::BTreeSet<_>>() {
        let request = format!("GET /{base}{}", route.replace("{image}", image));
        let answer = Answer::to(address, &request, &cookie, "").unwrap();
        match answer.status {
            200 => place.seen.add(SUBJECT, format!("GET:{route}")),
            405 => answer
                .header("allow")
                .split(',')
                .for_each(|method| place.seen.add(SUBJECT, format!("{method}:{route}"))),
            _ => {}
        }
    }
}
