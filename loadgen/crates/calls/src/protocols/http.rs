//! HTTP/1.0 and 1.1 (RFC 9112).

use std::collections::VecDeque;

use httparse::{EMPTY_HEADER, Header, Status};

use super::{Found, Kind, MAX_HEAD, Parser, Request, Step, Stop, line, operation};
use crate::{Outcome, name};

const MAX_HEADERS: usize = 128;
const READS: [&str; 3] = ["GET", "HEAD", "OPTIONS"];
const WRITES: [&str; 4] = ["POST", "PUT", "PATCH", "DELETE"];

pub(super) fn detect(bytes: &[u8]) -> bool {
    let mut targets = READS.iter().chain(&WRITES).filter_map(|method| bytes.strip_prefix(method.as_bytes()));
    targets.any(|target| target.starts_with(b" /") || target.starts_with(b" http://"))
}

/// A request without an operation.
pub(super) fn request(method: &str, target: &str) -> Request {
    let kind = if READS.contains(&method) { Kind::Read } else { Kind::Write };
    let method = if method.bytes().all(|byte| byte.is_ascii_graphic()) { method } else { "*" };
    Request::new(format!("{method} {}", name::path(target)), kind)
        .formerly(format!("{method} {}", name::former_path(target)), kind)
}

/// The operation that a request names in a header or in its body.
fn operation(target: &str, headers: &[Header], body: &[u8]) -> Result<Option<(String, Kind)>, Stop> {
    let find = |name: &str| {
        let header = headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        header.map(|header| String::from_utf8_lossy(header.value))
    };
    if let Some(target) = find("x-amz-target") {
        return Ok(operation::of_aws(&target));
    }
    // Other requests are not waited for: their callee might act on the head alone.
    let is_named =
        operation::is_endpoint(target, find("content-type").is_some_and(|kind| kind.contains("json")));
    match find("content-length").and_then(|length| length.trim().parse().ok()) {
        Some(length @ 1..=MAX_HEAD) if is_named && find("expect").is_none() => {
            Ok(operation::of_body(super::head(body, length)?))
        }
        _ => Ok(None),
    }
}

#[derive(Default)]
pub(super) struct Http {
    request: Next,
    response: Next,
    /// For each request without a response, whether its method is `HEAD`.
    open: VecDeque<bool>,
}

/// What comes next in one direction.
#[derive(Default, PartialEq)]
enum Next {
    #[default]
    Head,
    Chunk,
    Trailer,
}

impl Next {
    /// The length of a message with this head, up to its first chunk; `None` if no header states it.
    fn message(&mut self, head: usize, headers: &[Header]) -> Option<Step> {
        let find = |name: &str| headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        if find("transfer-encoding").is_some() {
            *self = Self::Chunk;
            return Some(Ok(head));
        }
        let length = String::from_utf8_lossy(find("content-length")?.value).trim().parse();
        Some(length.map(|length| head.saturating_add(length)).map_err(|_| Stop::Foreign))
    }

    fn chunk(&mut self, bytes: &[u8]) -> Step {
        if *self == Self::Trailer {
            let length = line(bytes)?.len();
            *self = if length == 0 { Self::Head } else { Self::Trailer };
            return Ok(length + 2);
        }
        let (head, size) = complete(httparse::parse_chunk_size(bytes))?;
        if size == 0 {
            *self = Self::Trailer;
            return Ok(head);
        }
        Ok((head + 2).saturating_add(size as usize))
    }
}

impl Parser for Http {
    fn request(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if self.request != Next::Head {
            return self.request.chunk(bytes);
        }
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        let head = complete(request.parse(bytes))?;
        let (method, target) = request.method.zip(request.path).ok_or(Stop::Foreign)?;
        let mut call = self::request(method, target);
        if method == "POST"
            && let Some((operation, kind)) = operation(target, request.headers, &bytes[head..])?
        {
            call =
                Request { former: call.former, ..Request::new(format!("{} {operation}", call.name), kind) };
        }
        found.call(call);
        self.open.push_back(method == "HEAD");
        self.request.message(head, request.headers).unwrap_or(Ok(head))
    }

    fn reply(&mut self, bytes: &[u8], found: &mut Found) -> Step {
        if self.response != Next::Head {
            return self.response.chunk(bytes);
        }
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut headers);
        let head = complete(response.parse(bytes))?;
        let status = response.code.ok_or(Stop::Foreign)?;
        if matches!(status, 100 | 102..200) {
            return Ok(head);
        }
        found.reply(Outcome::Status(status));
        match (status, self.open.pop_front()) {
            // An upgrade, such as to a WebSocket.
            (101, _) => Err(Stop::Foreign),
            (204 | 304, _) | (_, Some(true)) => Ok(head),
            // Without a length, the body ends with the connection.
            _ => self.response.message(head, response.headers).unwrap_or(Ok(usize::MAX)),
        }
    }

    fn awaits_http_response(&self) -> bool {
        self.open.len() == 1 && self.response == Next::Head
    }
}

fn complete<T, E>(parsed: Result<Status<T>, E>) -> Result<T, Stop> {
    match parsed {
        Ok(Status::Complete(value)) => Ok(value),
        Ok(Status::Partial) => Err(Stop::Incomplete),
        Err(_) => Err(Stop::Foreign),
    }
}
