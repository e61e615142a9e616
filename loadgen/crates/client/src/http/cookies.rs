//! A user's cookies, by the rules of RFC 6265. No I/O.

use std::{cmp::Reverse, net::IpAddr};

use cookie::{Cookie, time::OffsetDateTime};

/// A jar has at most so many cookies, each of at most so many bytes, as in browsers.
const MAX_COOKIES: usize = 180;
const MAX_SIZE: usize = 4096;

/// Where a request goes.
#[derive(Clone, Copy)]
pub(super) struct Site<'a> {
    pub(super) host: &'a str,
    pub(super) path: &'a str,
    pub(super) has_tls: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Jar(Vec<Stored>);

#[derive(Debug, Clone)]
struct Stored {
    name: Box<str>,
    value: Box<str>,
    domain: Box<str>,
    path: Box<str>,
    has_subdomains: bool,
    is_secure: bool,
    /// Unix time.
    expires_s: Option<i64>,
}

fn now_s() -> i64 {
    OffsetDateTime::now_utc().unix_timestamp()
}

impl Site<'_> {
    fn ip(&self) -> Option<IpAddr> {
        self.host.trim_matches(['[', ']']).parse().ok()
    }

    fn is_secure(&self) -> bool {
        self.has_tls
            || self.host.rsplit('.').next() == Some("localhost")
            || self.ip().is_some_and(|ip| ip.is_loopback())
    }
}

impl Stored {
    fn is_live(&self) -> bool {
        self.expires_s.is_none_or(|at_s| at_s > now_s())
    }

    fn has_host(&self, site: Site) -> bool {
        let mut parents = site.host.match_indices('.').map(|(at, _)| &site.host[at + 1..]);
        site.host.eq_ignore_ascii_case(&self.domain)
            || (self.has_subdomains
                && site.ip().is_none()
                && parents.any(|parent| parent.contains('.') && parent.eq_ignore_ascii_case(&self.domain)))
    }

    fn is_for(&self, site: Site) -> bool {
        let below = site.path.strip_prefix(&*self.path);
        below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || self.path.ends_with('/'))
            && self.has_host(site)
            && (!self.is_secure || site.is_secure())
            && self.is_live()
    }
}

impl Jar {
    /// Reads what `curl -c` or `curl -D` writes. Headers count as coming from `host`.
    pub(super) fn parse(text: &str, host: &str) -> Result<Self, String> {
        let mut jar = Self::default();
        for (index, line) in text.lines().enumerate() {
            let line = line.trim_start();
            let line = line.strip_prefix("#HttpOnly_").unwrap_or(line);
            let header = line.split_once(':').filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie"));
            match (header, &Vec::from_iter(line.split('\t'))[..]) {
                (Some((_, header)), _) => jar.set(header, Site { host, path: "/", has_tls: true }),
                _ if line.trim().is_empty() || line.starts_with('#') || text.starts_with("HTTP/") => {}
                (_, &[domain, subdomains, path, secure, expires, name, ref value @ ..])
                    if subdomains.to_ascii_lowercase().parse::<bool>().is_ok()
                        && value.iter().skip(1).all(|rest| rest.trim().is_empty())
                        && !line.contains(char::REPLACEMENT_CHARACTER) =>
                {
                    jar.insert(Stored {
                        name: name.into(),
                        value: value.concat().trim().into(),
                        domain: domain.trim_start_matches('.').to_ascii_lowercase().into(),
                        path: path.into(),
                        has_subdomains: subdomains.eq_ignore_ascii_case("true"),
                        is_secure: secure.eq_ignore_ascii_case("true"),
                        expires_s: expires.parse().ok().filter(|at_s| *at_s > 0),
                    });
                }
                _ => {
                    return Err(format!(
                        "line {} is not a cookie; expected a file that `curl -c` writes",
                        index + 1
                    ));
                }
            }
        }
        Ok(jar)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Applies the value of a header `Set-Cookie`. An invalid one is ignored.
    pub(super) fn set(&mut self, header: &str, site: Site) {
        let Ok(cookie) = Cookie::parse(header) else { return };
        let folder = &site.path[..site.path.rfind('/').unwrap_or(0).max(1).min(site.path.len())];
        let by_age = cookie.max_age().map(|age| now_s().saturating_add(age.whole_seconds()));
        let stored = Stored {
            name: cookie.name().into(),
            value: cookie.value().into(),
            domain: cookie.domain().unwrap_or(site.host).to_ascii_lowercase().into(),
            path: cookie.path().filter(|path| path.starts_with('/')).unwrap_or(folder).into(),
            has_subdomains: cookie.domain().is_some(),
            is_secure: cookie.secure() == Some(true),
            expires_s: by_age.or(cookie.expires_datetime().map(OffsetDateTime::unix_timestamp)),
        };
        if stored.has_host(site)
            && (stored.name.len() + stored.value.len()).max(stored.path.len()) <= MAX_SIZE
        {
            self.insert(stored);
        }
    }

    fn insert(&mut self, new: Stored) {
        self.0.retain(|old| (&old.name, &old.domain, &old.path) != (&new.name, &new.domain, &new.path));
        if new.is_live() {
            if self.0.len() == MAX_COOKIES {
                self.0.remove(0);
            }
            self.0.push(new);
            self.0.sort_by_key(|cookie| Reverse(cookie.path.len()));
        }
    }

    /// The names and values of all, or of those that a request gets.
    pub(super) fn pairs<'a>(&'a self, site: Option<Site<'a>>) -> impl Iterator<Item = (&'a str, &'a str)> {
        let chosen = self
            .0
            .iter()
            .filter(move |cookie| site.map_or_else(|| cookie.is_live(), |site| cookie.is_for(site)));
        chosen.map(|cookie| (&*cookie.name, &*cookie.value))
    }

    /// The header `Cookie`, if the jar adds anything to the `written` one. Of two cookies with one name, the written one
    /// counts, unless the jar `is_newer`.
    pub(super) fn header(&self, site: Site, written: &str, is_newer: bool) -> Option<String> {
        let written = written.split(';').filter_map(|pair| pair.trim().split_once('='));
        let own = || {
            self.pairs(Some(site))
                .filter(|(name, _)| is_newer || written.clone().all(|(other, _)| other != *name))
        };
        own().next()?;
        let mut header = String::new();
        for (name, value) in
            written.clone().filter(|(name, _)| own().all(|(other, _)| other != *name)).chain(own())
        {
            let separator = if header.is_empty() { "" } else { "; " };
            header.extend([separator, name, "=", value]);
        }
        Some(header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site<'a>(host: &'a str, path: &'a str) -> Site<'a> {
        Site { host, path, has_tls: false }
    }

    #[test]
    fn a_cookie_goes_to_its_host_and_path_until_it_expires() {
        let mut jar = Jar::default();
        for header in [
            "folder=1",
            "all=2; Domain=.shop.test; Path=/",
            "tls=3; Secure",
            "foreign=4; Domain=other.test",
            "top=5; Domain=test",
            "gone=6",
            "gone=; Max-Age=0",
            "old=7; Expires=Thu, 01 Jan 1970 00:00:00 GMT",
        ] {
            jar.set(header, site("www.shop.test", "/a/login"));
        }
        let sent = |host, path| jar.header(site(host, path), "", false).unwrap_or_default();
        assert_eq!(sent("www.shop.test", "/a/b"), "folder=1; all=2");
        assert_eq!([sent("www.shop.test", "/ab"), sent("api.shop.test", "/a")], ["all=2"; 2]);
        assert_eq!([sent("other.test", "/a"), sent("myshop.test", "/a")], [""; 2]);
        let beside = |is_newer| jar.header(site("www.shop.test", "/a"), "all=mine", is_newer).unwrap();
        assert_eq!([beside(false), beside(true)], ["all=mine; folder=1", "folder=1; all=2"]);
    }

    #[test]
    fn curls_files_are_read() {
        let text = "# Netscape\r\n\r\n#HttpOnly_h\tFALSE\t/\tFALSE\t0\ta\t1\r\nh\tFALSE\t/\tFALSE\t5\told\t2\nSet-Cookie: b=3";
        assert_eq!(Jar::parse(text, "h").unwrap().header(site("h", "/"), "", false).unwrap(), "a=1; b=3");
        assert!(Jar::parse("Title\t\t\t\t\t\t", "h").is_err());
        assert!(Jar::parse("a=1", "h").unwrap_err().contains("line 1"));
    }
}
