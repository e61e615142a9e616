//! A plain HTTP client of a page. The bench of the page uses it as well.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::commands::scene::{Scene, until};

/// The address that lets one browser in, once the user's peer has a page.
pub fn entrance(scene: &Scene, user: &str) -> String {
    let mut address = String::new();
    until("the page can be opened", || {
        let ended = scene.run(["open", "--print", "--user", user]);
        address = ended.out.trim().to_owned();
        ended.code == Some(0)
    });
    address
}

/// An answer: its status, its head in lower case, and the rest.
pub struct Answer {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Answer {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text());
        serde_json::from_slice(&self.body).unwrap()
    }
}

/// Sends one request to this machine.
pub fn ask(port: &str, method: &str, path: &str, head: &[(&str, &str)], body: &str) -> Answer {
    let mut stream = TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
    let head: String = head.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let length = body.len();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\n{head}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    let end = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n").unwrap();
    let head = String::from_utf8(answer[..end].to_vec()).unwrap().to_lowercase();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Answer { status, head, body: answer.split_off(end + 4) }
}

/// A browser that was let in.
pub struct Page {
    pub port: String,
    pub folder: String,
    pub ticket: String,
    pub cookie: String,
    pub change: String,
}

impl Page {
    pub fn open(scene: &Scene, user: &str) -> Self {
        let (port, folder, ticket) = parts(&entrance(scene, user));
        let host = format!("127.0.0.1:{port}");
        let head = [("Host", &*host), ("Content-Type", "application/json")];
        let entering = json!({ "ticket": ticket }).to_string();
        let path = format!("{folder}session");
        let entered = ask(&port, "POST", &path, &head, &entering);
        assert_eq!(entered.status, 204, "{}", entered.text());
        let (_, cookie) = entered.head.split_once("set-cookie: ").unwrap();
        let (cookie, rest) = cookie.split_once(';').unwrap();
        assert!(rest.contains("; httponly; samesite=strict"), "{rest}");
        assert_eq!(ask(&port, "POST", &path, &head, &entering).status, 403, "the address works twice");
        let mut page = Self { port, folder, ticket, cookie: cookie.to_owned(), change: String::new() };
        let text = page.get("mine").text();
        let (_, change) = text.split_once("name=\"change\" content=\"").unwrap();
        page.change = change.split('"').next().unwrap().to_owned();
        page
    }

    pub fn get(&self, place: &str) -> Answer {
        self.get_with(place, &[])
    }

    /// What a page that is open gets when it updates itself.
    pub fn update(&self, place: &str) -> Answer {
        self.get_with(place, &[("X-Veil-Update", "1")])
    }

    fn get_with(&self, place: &str, more: &[(&str, &str)]) -> Answer {
        let host = format!("127.0.0.1:{}", self.port);
        let head = [&[("Host", &*host), ("Cookie", &*self.cookie)][..], more].concat();
        ask(&self.port, "GET", &format!("{}{place}", self.folder), &head, "")
    }

    pub fn post(&self, place: &str, content: &Value) -> Answer {
        let host = format!("127.0.0.1:{}", self.port);
        let head = [
            ("Host", &*host),
            ("Cookie", &*self.cookie),
            ("Content-Type", "application/json"),
            ("X-Veil-Change", &*self.change),
        ];
        ask(&self.port, "POST", &format!("{}{place}", self.folder), &head, &content.to_string())
    }

    /// Seals the photo of the scene for ben, and returns the id of the image.
    pub fn seal(&self, scene: &Scene, name: &str, views: u32) -> String {
        let photo = STANDARD.encode(fs::read(scene.at("photo.png")).unwrap());
        let form = json!({
            "photo": photo, "name": name, "cover": null, "whom": "ben", "views": views, "strip": false, "thumbnail": true,
        });
        self.post("seal", &form).json();
        let mine = self.get("mine").text();
        let (_, image) = mine.split_once("href=\"image/").unwrap();
        image.split('"').next().unwrap().to_owned()
    }
}

/// The port, the folder and the ticket of an address.
fn parts(address: &str) -> (String, String, String) {
    let rest = address.strip_prefix("http://127.0.0.1:").unwrap();
    let (port, rest) = rest.split_once('/').unwrap();
    let (folder, ticket) = rest.split_once("/open#").unwrap();
    (port.to_owned(), format!("/{folder}/"), ticket.to_owned())
}
