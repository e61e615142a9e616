//! What an HTTP client counts for the run directory, and what it exchanges.

use serde::{Deserialize, Serialize};

/// A request as it was sent, and the response at the end of its redirects. It has secrets, and is never stored.
#[derive(Clone, Default)]
pub struct Exchanged {
    /// The name of the request.
    pub name: &'static str,
    /// Its method.
    pub method: String,
    /// Its whole URL.
    pub url: String,
    /// Its headers, without cookies.
    pub headers: Vec<(String, String)>,
    /// Its body.
    pub body: Vec<u8>,
    /// The status of the response.
    pub status: u16,
    /// Where redirects have led.
    pub redirected: Option<String>,
    /// The headers of the response.
    pub response_headers: Vec<(String, String)>,
    /// The body of the response.
    pub text: String,
    /// The user's cookies after it.
    pub cookies: Vec<(String, String)>,
}

/// Where the time of one kind of request went, and what was transferred.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// The name of the request.
    pub operation: String,
    /// How many got a whole response. The times are sums over these.
    pub responses: u64,
    /// The time in the load generator: from being due to being sent, and waiting for memory, ms.
    pub queued_ms: f64,
    /// The time for name lookups, TCP and TLS, ms.
    pub connecting_ms: f64,
    /// The time from sending to the head of the response, ms.
    pub first_byte_ms: f64,
    /// The time from there to its last byte, ms.
    pub receiving_ms: f64,
    /// The size of the request bodies, bytes.
    pub sent_bytes: u64,
    /// The size of the response bodies before decompression, bytes.
    pub received_bytes: u64,
    /// How many connections were opened.
    pub connections: u64,
    /// How many requests were repeated because the server had closed an idle connection.
    pub repeats: u64,
    /// How many timed out after their response had waited for the load generator's memory.
    #[serde(default)]
    pub unread: u64,
    /// How many were rejected while they had cookies that the scenario has not asked for.
    #[serde(default)]
    pub rejected_with_cookies: u64,
}

impl Timing {
    /// Adds the figures of another.
    pub fn merge(&mut self, other: &Self) {
        self.responses += other.responses;
        self.queued_ms += other.queued_ms;
        self.connecting_ms += other.connecting_ms;
        self.first_byte_ms += other.first_byte_ms;
        self.receiving_ms += other.receiving_ms;
        self.sent_bytes += other.sent_bytes;
        self.received_bytes += other.received_bytes;
        self.connections += other.connections;
        self.repeats += other.repeats;
        self.unread += other.unread;
        self.rejected_with_cookies += other.rejected_with_cookies;
    }

    /// The mean times of queueing, connecting, waiting for the first byte and receiving, ms.
    pub fn means_ms(&self) -> [f64; 4] {
        [self.queued_ms, self.connecting_ms, self.first_byte_ms, self.receiving_ms]
            .map(|sum| sum / self.responses.max(1) as f64)
    }
}

/// How often a response rule of the type `ok` applied, logins included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleMatches {
    /// The name of the request.
    pub operation: String,
    /// The index of the rule in its `responses`.
    pub rule: usize,
    /// How many responses it matched.
    pub matched: u64,
    /// How many responses to the request succeeded without matching any rule.
    pub unmatched: u64,
}

impl RuleMatches {
    /// Why the successes of the request are in doubt, if they are: none of them has met this rule.
    pub fn doubt(&self) -> Option<String> {
        let Self { operation, rule, matched, unmatched } = self;
        (*matched == 0 && *unmatched > 0).then(|| {
            format!(
                "the rule client.http.{operation}.responses[{rule}] never matched, and any 2xx counted as ok; say with \
                 `expect` what a success is"
            )
        })
    }
}

/// The responses of one status to one operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusCount {
    /// The name of the operation.
    pub operation: String,
    /// The HTTP status.
    pub status: u16,
    /// How many responses had it.
    pub count: u64,
}

/// Whether a proxy answers with this status when its upstream is down.
pub fn is_gateway_error(status: u16) -> bool {
    matches!(status, 502..=504)
}

/// The figures of a run's HTTP requests.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Traffic {
    /// For each request of the load.
    pub timings: Vec<Timing>,
    /// For each success rule of a load test.
    pub matches: Vec<RuleMatches>,
}

impl Traffic {
    /// Points out cookies that may have caused errors.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.timings.iter().filter(|one| one.rejected_with_cookies > 0).take(1).map(|one| {
            format!(
                "{} failed with cookies from earlier responses; client.cookies = false sends none",
                one.operation
            )
        })
    }
}

/// A request that may have changed something, with the values by which its rows can be found.
#[derive(Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Write {
    /// Its name.
    pub request: String,
    /// When it ended, in seconds since the Unix epoch.
    pub at_s: f64,
    /// Whether it succeeded.
    pub is_ok: bool,
    /// The status of its response.
    pub status: Option<u16>,
    /// Whether that has redirected.
    pub is_redirected: bool,
    /// Its placeholder `key`.
    pub key: Option<u32>,
    /// What it has sent and received, such as `form.title` and `response.id`.
    pub fields: std::collections::BTreeMap<String, String>,
}

impl Write {
    /// If this file exists in [`sdk::root`](crate::sdk::root), clients append a line of JSON for each write.
    pub const FILE: &str = "writes.jsonl";
    /// Values have fewer characters than this.
    pub const MAX_VALUE: usize = 200;

    /// Whether a field is one of the response.
    pub fn is_received(field: &str) -> bool {
        matches!(field.split('.').next(), Some("response" | "location"))
    }
}
