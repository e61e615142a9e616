//! Decides who can access the page, and what browsers may do with it.
//!
//! Other programs and users of this machine can also connect, and any web site can make a local browser send requests.
//! So a request must name this machine as its host, come from the page itself, and have the cookie that `veil open`
//! sets. A change also needs a secret that only the page knows.

use std::sync::Arc;

use axum::{
    extract::{Request, State},
    http::{
        HeaderMap, HeaderValue, Method, StatusCode,
        header::{
            CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, COOKIE, HOST, HeaderName, ORIGIN,
            REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
        },
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use parking_lot::Mutex;

use super::{
    address::PageAddress,
    key::{PageKey, UsedTickets},
};
use crate::words::text;

/// The name of the cookie.
const SESSION: &str = "veil";
/// The header that comes with every change.
pub const CHANGE: &str = "x-veil-change";
/// The paths for browsers without a session. They reveal nothing about the user.
const FOR_ALL: [&str; 5] = ["open", "session", "page.css", "page.js", "icon.svg"];
/// Nothing is loaded from other sites, inline scripts and styles are not allowed, and no other site can show the page
/// in a frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; \
                      connect-src 'self'; base-uri 'self'; form-action 'none'; frame-ancestors 'none'";

/// Decides about requests.
pub struct Access {
    key: PageKey,
    /// The valid values of `Host`.
    hosts: [String; 2],
    /// The beginning of all paths.
    folder: String,
    used: UsedTickets,
    /// How far the clock of the browser that was let in last is ahead of UTC.
    pub utc_offset_ms: Mutex<i64>,
}

/// Why a request is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    /// It was sent to another host name, which means that a web site has made its own name point to this machine.
    #[error("{}", text("access.misdirected"))]
    Host,
    /// The path does not exist, or belongs to an earlier page.
    #[error("{}", text("access.not_found"))]
    Folder,
    /// Another site has sent it.
    #[error("{}", text("access.other_site"))]
    OtherSite,
    /// A change is not JSON. A form of another site could send other types.
    #[error("{}", text("access.not_json"))]
    NotJson,
    /// The browser has no session.
    #[error("{}", text("access.no_session"))]
    NoSession,
    /// The change does not come from the page.
    #[error("{}", text("access.no_session"))]
    NotFromPage,
}

impl Denied {
    fn status(self) -> StatusCode {
        match self {
            Self::Host => StatusCode::MISDIRECTED_REQUEST,
            Self::Folder => StatusCode::NOT_FOUND,
            Self::OtherSite | Self::NotFromPage => StatusCode::FORBIDDEN,
            Self::NotJson => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::NoSession => StatusCode::UNAUTHORIZED,
        }
    }
}

impl Access {
    pub fn to(place: &PageAddress) -> Self {
        let PageAddress { port, key } = place;
        let hosts = ["127.0.0.1", "localhost"].map(|host| format!("{host}:{port}"));
        Self {
            key: key.clone(),
            hosts,
            folder: format!("/{}/", key.folder()),
            used: UsedTickets::default(),
            utc_offset_ms: Mutex::default(),
        }
    }

    /// The beginning of all paths, from one `/` to the next.
    pub fn folder(&self) -> &str {
        &self.folder
    }

    /// The secret that a page sends with its changes.
    pub fn change(&self) -> String {
        self.key.change()
    }

    /// The proof for an open page that the peer that has created it still answers.
    pub fn peer(&self) -> String {
        self.key.peer()
    }

    /// Starts the session of a browser with a valid ticket. Returns its cookie.
    pub fn let_in(&self, ticket: &str, now_ms: u64) -> Option<String> {
        let is_valid = self.used.take(&self.key, ticket, now_ms);
        is_valid.then(|| {
            format!("{SESSION}={}; Path={}; HttpOnly; SameSite=Strict", self.key.session(), self.folder)
        })
    }

    fn check(&self, method: &Method, path: &str, head: &HeaderMap) -> Result<(), Denied> {
        let host = value(head, &HOST).unwrap_or_default();
        if !self.hosts.iter().any(|own| own == host) {
            return Err(Denied::Host);
        }
        let place = path.strip_prefix(&self.folder).ok_or(Denied::Folder)?;
        // Not all browsers send these two headers. If they are present, they are trusted.
        let site = value(head, &HeaderName::from_static("sec-fetch-site"));
        let mode = value(head, &HeaderName::from_static("sec-fetch-mode"));
        if !matches!(site, None | Some("same-origin" | "none")) && mode != Some("navigate") {
            return Err(Denied::OtherSite);
        }
        let changes = method != Method::GET && method != Method::HEAD;
        if changes {
            let origin = value(head, &ORIGIN);
            if origin.is_some_and(|origin| origin.strip_prefix("http://") != Some(host)) {
                return Err(Denied::OtherSite);
            }
            let media = value(head, &CONTENT_TYPE).and_then(|media| media.split(';').next());
            // No form can send this type either.
            let expected = if matches!(place, "photo" | "albums-with") {
                "application/octet-stream"
            } else {
                "application/json"
            };
            if media.map(str::trim) != Some(expected) {
                return Err(Denied::NotJson);
            }
        }
        if FOR_ALL.contains(&place) {
            return Ok(());
        }
        let cookies = head.get_all(COOKIE).into_iter().filter_map(|cookies| cookies.to_str().ok());
        let mut cookies =
            cookies.flat_map(|cookies| cookies.split(';')).filter_map(|one| one.split_once('='));
        if !cookies.any(|(name, session)| name.trim() == SESSION && self.key.is_session(session.trim())) {
            return Err(Denied::NoSession);
        }
        let proof = value(head, &HeaderName::from_static(CHANGE)).unwrap_or_default();
        match changes && !self.key.is_change(proof) {
            true => Err(Denied::NotFromPage),
            false => Ok(()),
        }
    }
}

fn value<'a>(head: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    head.get(name)?.to_str().ok()
}

/// Refuses requests that are not allowed. Headers in every answer restrict what browsers may do with it.
pub async fn guard(State(access): State<Arc<Access>>, request: Request, next: Next) -> Response {
    let checked = access.check(request.method(), request.uri().path(), request.headers());
    let mut answer = match checked {
        Ok(()) => next.run(request).await,
        Err(denied) => (denied.status(), denied.to_string()).into_response(),
    };
    let head = answer.headers_mut();
    for (name, value) in [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (X_FRAME_OPTIONS, "DENY"),
        (REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
        (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    ] {
        head.insert(name, HeaderValue::from_static(value));
    }
    // So a later user of the browser sees nothing.
    head.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The answer to a request with these headers.
    fn asked(
        access: &Access,
        method: Method,
        place: &str,
        head: &[(&'static str, &str)],
    ) -> Result<(), Denied> {
        let mut all = HeaderMap::new();
        for &(name, value) in head {
            all.insert(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap());
        }
        access.check(&method, &format!("{}{place}", access.folder()), &all)
    }

    #[test]
    fn a_page_is_for_the_browser_that_was_let_in() {
        let place = PageAddress { port: 7, key: PageKey::draw() };
        let access = Access::to(&place);
        let host = ("host", "127.0.0.1:7");
        let get = |head: &[(&'static str, &str)]| asked(&access, Method::GET, "mine", head);
        assert_eq!(asked(&access, Method::GET, "open", &[host]), Ok(()));
        assert_eq!(get(&[host]), Err(Denied::NoSession));
        assert_eq!(access.let_in("guessed", 0), None);
        let cookie = access.let_in(&place.key.ticket(0), 0).unwrap();
        let cookie = cookie.split(';').next().unwrap();
        assert_eq!(get(&[host, ("cookie", cookie)]), Ok(()));
        assert_eq!(get(&[host, ("cookie", &format!("other=1; {cookie}"))]), Ok(()));
        assert_eq!(get(&[("host", "localhost:7"), ("cookie", cookie)]), Ok(()));
        for elsewhere in ["evil.example:7", "127.0.0.1", "127.0.0.1:8", "127.0.0.1:7.evil.example", ""] {
            assert_eq!(get(&[("host", elsewhere), ("cookie", cookie)]), Err(Denied::Host), "{elsewhere}");
        }
        for site in ["cross-site", "same-site"] {
            let head = [host, ("cookie", cookie), ("sec-fetch-site", site), ("sec-fetch-mode", "no-cors")];
            assert_eq!(get(&head), Err(Denied::OtherSite), "{site}");
        }
        let head = HeaderMap::from_iter([(HOST, HeaderValue::from_static("127.0.0.1:7"))]);
        assert_eq!(access.check(&Method::GET, "/mine", &head), Err(Denied::Folder));
    }

    #[test]
    fn a_change_comes_from_the_page_itself() {
        let place = PageAddress { port: 7, key: PageKey::draw() };
        let access = Access::to(&place);
        let (cookie, proof) = (format!("{SESSION}={}", place.key.session()), place.key.change());
        let all = [
            ("host", "127.0.0.1:7"),
            ("cookie", &*cookie),
            ("content-type", "application/json; charset=utf-8"),
            (CHANGE, &*proof),
            ("origin", "http://127.0.0.1:7"),
        ];
        let change = |name: &str, value: &str| {
            let changed = all.map(|(known, own)| (known, if known == name { value } else { own }));
            asked(&access, Method::POST, "grant", &changed)
        };
        assert_eq!(change("", ""), Ok(()));
        for (name, value, denied) in [
            ("host", "evil.example", Denied::Host),
            ("cookie", "veil=1", Denied::NoSession),
            ("content-type", "text/plain", Denied::NotJson),
            ("content-type", "application/x-www-form-urlencoded", Denied::NotJson),
            (CHANGE, "", Denied::NotFromPage),
            (CHANGE, &*place.key.session(), Denied::NotFromPage),
            ("origin", "http://evil.example", Denied::OtherSite),
            ("origin", "http://127.0.0.1:8", Denied::OtherSite),
            ("origin", "null", Denied::OtherSite),
        ] {
            assert_eq!(change(name, value), Err(denied), "{name}: {value}");
        }
    }
}
