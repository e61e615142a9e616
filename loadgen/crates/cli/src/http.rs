//! `--url` and curl's options, as changes of a scenario.

use std::{collections::BTreeMap, ffi::OsStr, io, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use clap::{
    Arg, Args, Command,
    builder::TypedValueParser,
    error::{ContextKind, ContextValue},
};
use loadgen_scenario::{
    Edit, Scenario, ScenarioChange, ScenarioError, ScenarioText, node, secrets::Secrets, template::Template,
};
use percent_encoding::percent_decode_str;
use toml::{Table, Value};
use url::{Position, Url};
use veil_env::files;

use super::values::length;

const HEADING: &str = "Load a URL";
/// The scenario of `--url`, without its request.
const SCENARIO: &str = r#"version = 1
[load]
arrival = "constant"
timeout = "10s"
stages = [{ for = "10s", rate = 100 }]
"#;
/// Larger bodies stay in their files, and are sent as they are.
const MAX_INLINE: u64 = 256 << 10;

/// A service that is already running, and the request that it gets.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct HttpArgs {
    /// Load this HTTP or HTTPS URL; by default with 100 requests per second for 10 s. With a scenario, it is the base
    /// URL of a running service, and no node is started.
    #[arg(long, value_name = "URL", value_parser = UrlParser, help_heading = HEADING)]
    pub(super) url: Option<Url>,
    /// The method. The default is GET, or POST with a body.
    #[arg(short = 'X', long, alias = "method", value_name = "METHOD", requires = "url", conflicts_with = "file", help_heading = HEADING)]
    request: Option<String>,
    /// Use the method HEAD.
    #[arg(short = 'I', requires = "url", conflicts_with_all = ["file", "request"], help_heading = HEADING)]
    headers_only: bool,
    /// A header, such as 'Accept: text/html', or @FILE with one on each line. 'Accept:' leaves it out. Can be given several
    /// times.
    #[arg(short = 'H', long, value_name = "'NAME: VALUE'", help_heading = HEADING)]
    header: Vec<String>,
    /// The body, or @FILE without its line breaks. Several are joined by &. The default content type is JSON for a
    /// JSON object or array, and otherwise a form.
    #[arg(short, long, aliases = ["body", "data-ascii"], value_name = "DATA", allow_hyphen_values = true, requires = "url", conflicts_with = "file", help_heading = HEADING)]
    data: Vec<String>,
    /// The body, even if it begins with @.
    #[arg(long, value_name = "DATA", allow_hyphen_values = true, requires = "url", conflicts_with_all = ["file", "data"], help_heading = HEADING)]
    data_raw: Option<String>,
    /// The body, or @FILE byte for byte.
    #[arg(long, value_name = "DATA", allow_hyphen_values = true, requires = "url", conflicts_with_all = ["file", "data", "data_raw"], help_heading = HEADING)]
    data_binary: Option<String>,
    /// A field of a multipart form: NAME=VALUE, NAME=<FILE for a file's text, or NAME=@FILE to upload it, optionally with
    /// ;type=TYPE and ;filename=NAME. Can be given several times.
    #[arg(short = 'F', long, value_name = "NAME=CONTENT", requires = "url", conflicts_with_all = ["file", "data", "data_raw", "data_binary"], help_heading = HEADING)]
    form: Vec<String>,
    /// The credentials for basic authentication.
    #[arg(short, long, value_name = "USER:PASSWORD", help_heading = HEADING)]
    user: Option<String>,
    /// The header User-Agent.
    #[arg(short = 'A', long, value_name = "NAME", help_heading = HEADING)]
    user_agent: Option<String>,
    /// The header Cookie; without =, a file that `curl -c` wrote, with the cookies that each user starts with.
    #[arg(short = 'b', long, value_name = "NAME=VALUE", help_heading = HEADING)]
    cookie: Option<String>,
    /// How long a request may take, for instance 500ms.
    #[arg(short, long, alias = "timeout", value_name = "TIME", help_heading = HEADING)]
    max_time: Option<String>,
    /// Follow up to 10 redirects. Otherwise a redirect is an error.
    #[arg(short = 'L', long, help_heading = HEADING)]
    location: bool,
    /// Ask for compressed responses.
    #[arg(long, help_heading = HEADING)]
    compressed: bool,
    /// Use HTTP/1.1, even if the server offers HTTP/2.
    #[arg(long = "http1.1", help_heading = HEADING)]
    http1: bool,
    /// Require HTTP/2; without TLS, by prior knowledge.
    #[arg(long, alias = "http2-prior-knowledge", conflicts_with = "http1", help_heading = HEADING)]
    http2: bool,
    /// Trust the certificates in this PEM file instead of the system's.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    cacert: Option<String>,
    /// The client certificate, in PEM format.
    #[arg(short = 'E', long, value_name = "FILE", help_heading = HEADING)]
    cert: Option<String>,
    /// Its private key, unless that is in the same file.
    #[arg(long, value_name = "FILE", requires = "cert", help_heading = HEADING)]
    key: Option<String>,
    /// Accept any server certificate.
    #[arg(short = 'k', long, help_heading = HEADING)]
    insecure: bool,
}

/// Keeps the password of an invalid URL out of the error.
#[derive(Clone)]
struct UrlParser;

impl TypedValueParser for UrlParser {
    type Value = Url;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, typed: &OsStr) -> Result<Url, clap::Error> {
        parse_url.parse_ref(command, arg, typed).map_err(|mut error| {
            let shown = Secrets::hide_embedded(&typed.to_string_lossy());
            error.insert(ContextKind::InvalidValue, ContextValue::String(shown));
            error
        })
    }
}

fn parse_url(typed: &str) -> Result<Url, String> {
    match node::parse_url(typed, "http")? {
        url if matches!(url.scheme(), "http" | "https") => Ok(url),
        url => Err(format!("the scheme {} is not supported; expected http or https", url.scheme())),
    }
}

fn change(option: &str, key: &str, edit: Edit) -> ScenarioChange {
    ScenarioChange { option: option.to_owned(), key: key.to_owned(), edit }
}

impl HttpArgs {
    /// The scenario that `--url` stands for if there is no file.
    pub(super) fn scenario(&self, url: &Url) -> Result<ScenarioText, ScenarioError> {
        let mut request = Table::new();
        request.extend(self.body()?.map(|(key, body)| (key.to_owned(), body.into())));
        request.extend(self.form()?);
        let usual = if request.is_empty() { "GET" } else { "POST" };
        let method = self.request.as_deref().unwrap_or(if self.headers_only { "HEAD" } else { usual });
        if method.is_empty() || !method.chars().all(|c| c.is_ascii_alphabetic() || c == '-') {
            return Err(invalid("--request", "is not a method", "one such as PUT"));
        }
        let is_json = request.get("body").and_then(Value::as_str).is_some_and(|body| {
            serde_json::from_str(body)
                .is_ok_and(|json: serde_json::Value| json.is_object() || json.is_array())
        });
        let is_json_file =
            request.get("body_file").and_then(Value::as_str).is_some_and(|file| file.ends_with(".json"));
        let has_type = self.headers()?.keys().any(|name| name == "content-type");
        if !request.is_empty() && !is_json && !is_json_file && !has_type && self.form.is_empty() {
            request.insert("headers".to_owned(), table("content-type", "application/x-www-form-urlencoded"));
        }
        let target = Template::escape(&url[Position::BeforePath..Position::AfterQuery]);
        request.insert("request".to_owned(), format!("{method} {target}").into());
        request.insert("weight".to_owned(), 1.into());
        let tables = Table::from_iter([
            ("node".to_owned(), table("address", url.origin().ascii_serialization())),
            ("client".to_owned(), table("http", table(&method.to_lowercase(), request))),
        ]);
        Ok(ScenarioText::generated("--url", format!("{SCENARIO}{tables}")))
    }

    /// The keys of a request for `--form`.
    fn form(&self) -> Result<Table, ScenarioError> {
        let mut tables = BTreeMap::<_, BTreeMap<_, Vec<Value>>>::new();
        for field in &self.form {
            let (name, content) = field
                .split_once('=')
                .ok_or_else(|| invalid("--form", "has no =", "NAME=VALUE or NAME=@FILE"))?;
            let (key, value) = match content.split_at_checked(1) {
                Some(("@", file)) => ("files", upload(file)?),
                Some(("<", file)) => ("form", Template::escape(&read(file)?).into()),
                _ if content.contains(";type=") => {
                    return Err(invalid("--form", "gives a type to a text", "NAME=@FILE;type=TYPE"));
                }
                _ => ("form", Template::escape(unquoted(content)).into()),
            };
            tables.entry(key).or_default().entry(name).or_default().push(value);
        }
        let multipart = (!tables.is_empty()).then(|| ("multipart".to_owned(), Value::from(true)));
        Ok(tables
            .into_iter()
            .map(|(key, fields)| (key.to_owned(), Value::from(fields)))
            .chain(multipart)
            .collect())
    }

    /// The key of the body in a request, and its value.
    fn body(&self) -> Result<Option<(&'static str, String)>, ScenarioError> {
        let mut parts = Vec::from_iter(self.data_raw.clone());
        for (data, is_binary) in
            self.data.iter().map(|data| (data, false)).chain(self.data_binary.iter().map(|data| (data, true)))
        {
            let Some(file) = data.strip_prefix('@') else {
                parts.push(data.clone());
                continue;
            };
            let is_large = std::fs::metadata(file).is_ok_and(|file| file.len() > MAX_INLINE);
            if file != "-" && (is_binary || is_large) && self.data.len() <= 1 {
                return Ok(Some(("body_file", absolute(file)?)));
            }
            let text = read(file)?;
            parts.push(if is_binary {
                text
            } else {
                text.trim_start_matches('\u{feff}').replace(['\r', '\n'], "")
            });
        }
        Ok((!parts.is_empty()).then(|| ("body", Template::escape(&parts.join("&")))))
    }

    /// The headers, with names in lower case.
    fn headers(&self) -> Result<Table, ScenarioError> {
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy();
        let in_url = self.url.as_ref().filter(|url| !url.username().is_empty() || url.password().is_some());
        let in_url = in_url.map(|url| {
            format!("{}:{}", decoded(url.username()), decoded(url.password().unwrap_or_default()))
        });
        let basic =
            self.user.clone().or(in_url).map(|user| if user.contains(':') { user } else { user + ":" });
        let basic = basic.map(|credentials| format!("Basic {}", BASE64_STANDARD.encode(credentials)));
        let mut lines = Vec::new();
        for header in &self.header {
            match header.strip_prefix('@') {
                Some(file) => lines
                    .extend(read(file)?.lines().filter(|line| !line.trim().is_empty()).map(str::to_owned)),
                None => lines.push(header.clone()),
            }
        }
        let mut headers = Table::new();
        for line in &lines {
            let (name, value) =
                line.split_once(':').or_else(|| Some((line.strip_suffix(';')?, ""))).ok_or_else(|| {
                    invalid("--header", "has no colon", "NAME: VALUE, such as 'Accept: text/html'")
                })?;
            let name = name.trim_start_matches('\u{feff}').trim().to_ascii_lowercase();
            if value.trim().is_empty() && line.contains(':') {
                headers.insert(name, false.into());
                continue;
            }
            let value = Template::escape(value.trim());
            let separator = if name == "cookie" { "; " } else { ", " };
            let earlier = headers.get(&name).and_then(Value::as_str);
            let value =
                earlier.map_or_else(|| value.clone(), |earlier| format!("{earlier}{separator}{value}"));
            headers.insert(name, value.into());
        }
        for (name, value) in [
            ("authorization", &basic),
            ("user-agent", &self.user_agent),
            ("cookie", &self.cookie.clone().filter(|cookie| cookie.contains('='))),
        ] {
            if let Some(value) = value {
                headers.entry(name).or_insert(Template::escape(value).into());
            }
        }
        Ok(headers)
    }

    /// The changes that the options make to `written`, which is that of a file if there `is_file`.
    pub(super) fn changes(
        &self,
        written: &Scenario,
        is_file: bool,
    ) -> Result<Vec<ScenarioChange>, ScenarioError> {
        let mut changes = Vec::new();
        if let Some(url) = self.url.as_ref().filter(|_| is_file) {
            let address = format!(
                "{}{}",
                url.origin().ascii_serialization(),
                &url[Position::BeforePath..Position::AfterQuery]
            );
            changes = ScenarioChange::to_running("--url", vec![address]);
        }
        let client = written.cluster.client();
        let mut set =
            |option: &str, key: &str, value: Value| changes.push(change(option, key, Edit::Set(value)));
        if let Some(time) = &self.max_time {
            set(&format!("--max-time {time}"), "load.timeout", length(time));
        }
        let mut headers = self.headers()?;
        if !headers.is_empty() {
            for (name, value) in client.iter().flat_map(|client| &client.http.headers) {
                headers.entry(name.to_ascii_lowercase()).or_insert(value.source().into());
            }
            for name in client.iter().flat_map(|client| &client.http.omitted_headers) {
                headers.entry(name).or_insert(false.into());
            }
            set("--header", "client.headers", headers.into());
        }
        for (option, key, is_given, value) in [
            ("--location", "client.redirects", self.location, true.into()),
            ("--compressed", "client.compressed", self.compressed, true.into()),
            ("--insecure", "client.insecure", self.insecure, true.into()),
            ("--http1.1", "client.http_version", self.http1, 1.1.into()),
            ("--http2", "client.http_version", self.http2, Value::from(2)),
        ] {
            if is_given {
                set(option, key, value);
            }
        }
        for (option, key, file) in [
            (
                "--cookie",
                "client.cookie_file",
                &self.cookie.clone().filter(|cookie| !cookie.is_empty() && !cookie.contains('=')),
            ),
            ("--cacert", "client.ca", &self.cacert),
            ("--cert", "client.cert", &self.cert),
            ("--key", "client.key", &self.key),
        ] {
            if let Some(file) = file {
                set(option, key, absolute(file)?.into());
            }
        }
        match changes
            .iter()
            .find(|change| !written.system().has_own_client && change.key.starts_with("client."))
        {
            Some(change) => Err(invalid(
                &change.option,
                "is for HTTP requests",
                "--url, or a scenario with [client.http]",
            )),
            None => Ok(changes),
        }
    }
}

/// The table for `FILE;type=TYPE;filename=NAME`.
fn upload(typed: &str) -> Result<Value, ScenarioError> {
    let mut parts = typed.split(';');
    let mut upload = Table::new();
    upload.insert("file".to_owned(), absolute(unquoted(parts.next().unwrap_or_default()))?.into());
    for part in parts {
        let Some((key @ ("type" | "filename"), value)) = part.trim().split_once('=') else {
            return Err(invalid("--form", "has an unknown setting", ";type=TYPE or ;filename=NAME"));
        };
        upload.insert(key.to_owned(), Template::escape(unquoted(value)).into());
    }
    Ok(upload.into())
}

fn unquoted(text: &str) -> &str {
    text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
}

fn table(key: &str, value: impl Into<Value>) -> Value {
    Table::from_iter([(key.to_owned(), value.into())]).into()
}

/// The value of the option is not repeated, because it may be a secret.
fn invalid(option: &str, wrong: &str, expected: &str) -> ScenarioError {
    let key = "the value".to_owned();
    ScenarioError::Option {
        option: option.to_owned(),
        key,
        wrong: wrong.to_owned(),
        expected: expected.to_owned(),
    }
}

/// The path of an existing file. In a scenario, a relative one would start at its folder.
fn absolute(file: &str) -> Result<String, ScenarioError> {
    let path = files::resolve(Path::new(""), Path::new(file)).and_then(std::path::absolute);
    let path = path.and_then(|path| path.metadata().map(|_| path));
    let path = path.map_err(|source| ScenarioError::Read { path: file.into(), source })?;
    path.to_str().map(str::to_owned).ok_or(ScenarioError::NotText { path })
}

/// The text of a file, or of standard input.
fn read(file: &str) -> Result<String, ScenarioError> {
    let bytes = match file {
        "-" => files::text::take(io::stdin().lock(), MAX_INLINE),
        _ => files::text::read(file.as_ref(), MAX_INLINE),
    };
    let text = bytes.and_then(|bytes| {
        String::from_utf8(bytes)
            .map_err(|_| io::Error::other("it is not UTF-8; --data-binary @FILE sends any bytes"))
    });
    text.map_err(|source| ScenarioError::Read { path: file.into(), source })
}
