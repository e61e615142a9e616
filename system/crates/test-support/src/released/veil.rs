//! The outputs, routes and metrics of `veil`. When a command gets JSON, add a line here.

use std::fs;

use serde_json::{Value, json};

use super::{
    folder,
    sandbox::{Answer, Running, Sandbox},
};
use crate::ports;

/// The source that defines the routes of the page.
const PAGE_ROUTES: &str = include_str!("../../../page/src/routes.rs");
const PASSWORD: &str = "a long password";

pub(super) fn without_cluster(sandbox: &mut Sandbox<'_>) {
    fs::copy(folder().join("photo.png"), sandbox.at("photo.png")).unwrap();
    sandbox.variables.push(("VEIL_PASSPHRASE", "a long passphrase".to_owned()));
    sandbox.see_all(
        "cluster init: keys
         cluster add-node: keys --id 4
         cluster renew: keys
         cluster add-key: keys
         cluster drop-key: keys 1
         capacity: photo.png
         hide: --text hello --cover photo.png -o hidden.png",
    );
}

pub(super) fn with_cluster(sandbox: &mut Sandbox<'_>) {
    fs::copy(folder().join("photo.png"), sandbox.at("photo.png")).unwrap();
    fs::write(sandbox.at("password"), PASSWORD).unwrap();
    let port: u16 = ports::reserve().parse().unwrap();
    let address = |above: u16| format!("127.0.0.1:{}", port + above);
    sandbox.json("cluster init: keys --nodes 1");
    sandbox.json("cluster add-node: keys --id 2");
    let mut nodes = [0, 1].map(|index| {
        let config = format!("keys/n{}/node.toml", index + 1);
        let text = fs::read_to_string(sandbox.at(&config))
            .unwrap()
            .replace(&format!("127.0.0.1:{}\"", 7101 + index), &format!("{}\"", address(index)))
            .replace(&format!("127.0.0.1:{}\"", 7201 + index), &format!("{}\"", address(100 + index)))
            .replace("listen = {", "listen = { http = \"127.0.0.1:0\",");
        fs::write(sandbox.at(&config), text).unwrap();
        sandbox.start(&format!("node --config {config}"))
    });
    let listening = nodes.each_mut().map(|node| node.line_with("\"client\""));
    sandbox.note("node", &listening[0]);
    sandbox.variables = vec![
        ("VEIL_NODES", address(0)),
        ("VEIL_CA", "keys/ca.pem".to_owned()),
        ("VEIL_HOME", "home".to_owned()),
        ("VEIL_PASSWORD", PASSWORD.to_owned()),
    ];
    nodes[0].wait_until("a leader", || sandbox.printed("leader").is_some());
    let image = users(sandbox);
    peers(sandbox);
    albums_and_devices(sandbox);
    invitations(sandbox);

    sandbox.run("seal photo.png --by-node -o by-node.png --user anna");
    sandbox.see("tasks: --operator keys/operator");
    sandbox.see("status");
    sandbox.see("leader");
    node_routes(sandbox, text(&listening[0]["http"]));
    sandbox.variables.push(("VEIL_OPERATOR", "keys/operator".to_owned()));
    sandbox.see_all(&format!(
        "cluster limits
         cluster rewrap
         cluster backup: keys -o backup.tar --nodes {}
         cluster restore: backup.tar restored
         directory dump: -o dump.json
         member add: 2 --client {} --peer {} --timeout 60s
         member list",
        address(0),
        address(1),
        address(101)
    ));
    sandbox.seen.add_file("the operator", &sandbox.at("dump.json"));
    nodes[0].wait_until("the link to the other node is measured", || {
        let metrics = Answer::to(text(&listening[0]["http"]), "GET /metrics", "", "").unwrap().body;
        let is_due = |name: &&str| metrics.contains(&format!("# TYPE {name} "));
        let mut of_nodes = ["veil_link_delay_seconds", "veil_health_age_seconds"].into_iter().filter(is_due);
        of_nodes.all(|name| metrics.contains(&format!("{name}{{")))
            && (!is_due(&"veil_round_trip_seconds")
                || metrics.contains("veil_round_trip_seconds{node=\"2\"}"))
    });
    node_routes(sandbox, text(&listening[0]["http"]));
    sandbox.see("leader transfer: --timeout 60s");
    sandbox.see("member remove: 2 --timeout 60s");

    drop(nodes);
    sandbox.variables.pop();
    sandbox.see_all(&format!(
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
fn users(sandbox: &mut Sandbox<'_>) -> String {
    sandbox.see_all(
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
    let revoked = sandbox.printed("sessions --json --user anna revoke-others").unwrap_or_default();
    sandbox.note("sessions revoke-others", &revoked.parse().unwrap_or_default());
    let [image, other] = ["sealed", "other"].map(|name| {
        text(&sandbox.see(&format!("seal: photo.png --for ben=2 -o {name}.png --user anna"))["image"])
            .to_owned()
    });
    fs::create_dir(sandbox.at("copies")).unwrap();
    fs::copy(sandbox.at("sealed.png"), sandbox.at("copies/sealed.png")).expect(&sandbox.failures);
    sandbox.see_all(&format!(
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
    sandbox.see_all(&format!(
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

fn albums_and_devices(sandbox: &mut Sandbox<'_>) {
    let request = "album request: erik Trip --views 2 --user ben";
    sandbox.see_all(&format!(
        "register: erik
         seal: photo.png -o trip.png --user erik
         album add: Trip trip.png --user erik
         album grant: Trip ben 1 --user erik
         album view: Trip -o trip --user ben
         album list: --user ben
         album show: Trip --user erik
         {request}
         album approve: Trip ben --user erik
         {request}
         album refuse: Trip ben --user erik
         album revoke: Trip ben --user erik
         album rename: Trip Tour --user erik
         register: fritz
         recovery-code: --user fritz
         devices: --user fritz
         devices lock-out: --others --user fritz
         pair: --user erik
         delete: trip.png --user erik
         delete-account: erik --user erik"
    ));
}

fn invitations(sandbox: &mut Sandbox<'_>) {
    sandbox.see("cluster registration: invited --operator keys/operator");
    let [used, revoked] = [(); 2].map(|()| sandbox.see("invite: --user anna"));
    sandbox.see("invite --list: --user anna");
    sandbox.see(&format!("invite --revoke: {} --user anna", text(&revoked["id"])));
    sandbox.see_all(&format!(
        "join: {} dora --as friends --home dora
         cluster list: --home dora
         cluster use: friends --home dora",
        text(&used["invitation"])
    ));
}

fn peers(sandbox: &mut Sandbox<'_>) {
    if sandbox.has_command("stay") {
        let mut stay = sandbox.start("stay copies --json --user anna");
        sandbox.note("stay", &stay.line_with("\"address\""));
        sandbox.see("online: --user ben");
    }
    if !sandbox.has_command("peer") {
        return;
    }
    let mut peers: [Running; 2] =
        ["anna", "ben"].map(|user| sandbox.start(&format!("peer --json --listen 127.0.0.1:0 --user {user}")));
    peers.iter_mut().for_each(|peer| sandbox.note("peer, online", &peer.line_with("\"online\"")));
    let sealed = sandbox.see("seal: photo.png -o sent.png --for ben=1 --for carl=1 --thumbnail --user anna");
    let image = text(&sealed["image"]);
    // carl has no peer.
    sandbox.see("undelivered: --user anna");
    sandbox.note("peer, arrived", &peers[1].line_with("\"arrived\""));
    peers[1].wait_until("the image", || {
        sandbox.printed("library --json --user ben").is_some_and(|all| all.contains(image))
    });
    sandbox.see_all(&format!(
        "send: {image} --to ben=1 --user anna
         fetch: {image} -o fetched.png --user carl
         online: --user ben
         gallery: anna --user ben"
    ));
    let mut library = sandbox.json("library: --user ben");
    // Whether another download has begun is a matter of chance.
    library.get_mut("incomplete").and_then(Value::as_array_mut).into_iter().for_each(Vec::clear);
    sandbox.note("library", &library);
    page_routes(sandbox, image);
}

fn node_routes(sandbox: &mut Sandbox<'_>, address: &str) {
    for route in ["/healthz", "/status", "/metrics"] {
        for method in ["GET", "HEAD"] {
            let answer = Answer::to(address, &format!("{method} {route}"), "", "").unwrap();
            // A node that is not healthy at the moment has the route too.
            if ![200, 503].contains(&answer.status) {
                continue;
            }
            sandbox.seen.add("routes of a node", format!("{method}:{route}"));
            match (method, route) {
                ("GET", "/status") => sandbox.seen.add_json("GET /status", "", &answer.body.parse().unwrap()),
                ("GET", "/metrics") => sandbox.seen.add_metrics(&answer.body),
                _ => {}
            }
        }
    }
}

/// Only GET is sent, which changes nothing. A route for other methods names them in its refusal.
fn page_routes(sandbox: &mut Sandbox<'_>, image: &str) {
    const SUBJECT: &str = "routes of the page";
    let link = sandbox.printed("open --print --user anna").unwrap();
    let (link, ticket) = link.split_whitespace().next().unwrap().split_once("open#").unwrap();
    let (address, base) = link.strip_prefix("http://").unwrap().split_once('/').unwrap();
    let (request, body) = (format!("POST /{base}session"), json!({ "ticket": ticket }).to_string());
    let session = Answer::to(address, &request, "Content-Type: application/json\r\n", &body).unwrap();
    let cookie = format!("Cookie: {}\r\n", session.header("set-cookie").split(';').next().unwrap());
    let defined = PAGE_ROUTES.split("&at(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let released = sandbox.released.of(SUBJECT).filter_map(|item| item.split(':').nth(1));
    for route in defined.chain(released).collect::<std::collections::BTreeSet<_>>() {
        let request = format!("GET /{base}{}", route.replace("{image}", image));
        let answer = Answer::to(address, &request, &cookie, "").unwrap();
        match answer.status {
            200 => sandbox.seen.add(SUBJECT, format!("GET:{route}")),
            405 => answer
                .header("allow")
                .split(',')
                .for_each(|method| sandbox.seen.add(SUBJECT, format!("{method}:{route}"))),
            _ => {}
        }
    }
}
