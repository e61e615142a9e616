//! Makes steps of recorded requests: what a response handed out is saved, and what must be new is made in each flow.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use loadgen_scenario::{secrets::is_secret_name, template::Template};
use serde_json::Value;

use crate::recording::{
    body::{Body, Upload},
    exchange::{Exchange, header},
    expect,
    fields::{self, Filler, Place, Sent, Templates},
    fresh, login,
    secrets::{Secrets, is_jwt},
    sources::{self, Source, Sources},
    words::{
        self, Numbering, Pairs, ends_with, identifier, is_among, is_token, listed, mentions, numbered, quoted,
    },
};

/// No value can have one of these names.
const RESERVED: &str = "vars env key value client run body status headers cookies text url random uuid now range dict \
    self loop true false none in is if else not and or";
/// So many names with a number are tried for reuse.
const MAX_REUSED: usize = 8;

/// A request, as templates.
#[derive(Default, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Step {
    pub(crate) name: String,
    pub(crate) method: String,
    pub(crate) templates: Templates,
    pub(crate) body_file: Option<String>,
    /// The field, path and type of each upload.
    pub(crate) files: Vec<(String, String, Option<String>)>,
    pub(crate) is_multipart: bool,
    pub(crate) redirects: bool,
    /// The status that it expects, if that is no success.
    pub(crate) status: Option<u16>,
    pub(crate) conditions: Vec<String>,
    pub(crate) save: Pairs,
    pub(crate) until: Option<String>,
}

/// A value that a step has from an earlier one.
pub(crate) struct Link {
    pub(crate) sent: Sent,
    pub(crate) origin: Origin,
}

/// Where a value comes from.
#[derive(Clone)]
pub(crate) enum Origin {
    /// This expression takes it from the response to this step.
    Response(usize, String),
    /// The flow has made it, and this step has first sent it under this name.
    Request(usize, String),
    /// This expression takes it from the user's cookies.
    Cookie(String),
    /// The client makes it up for each request.
    Fresh,
}

/// What the user should know: sentences with `{}`, each with what it is about.
#[derive(Default)]
pub(crate) struct Notes(BTreeMap<String, BTreeSet<String>>);

impl Notes {
    fn add(&mut self, sentence: impl Into<String>, about: impl Into<String>) {
        self.0.entry(sentence.into()).or_default().insert(about.into());
    }

    pub(crate) fn into_lines(self) -> impl Iterator<Item = String> {
        self.0.into_iter().map(|(sentence, about)| sentence.replacen("{}", &listed(about), 1))
    }
}

/// What a recording becomes.
#[derive(Default)]
pub(crate) struct Journey {
    pub(crate) steps: Vec<Step>,
    /// The links of each step.
    pub(crate) links: Vec<Vec<Link>>,
    /// For each step that was redirected, a pattern for the paths of the same kind.
    pub(crate) targets: Vec<Option<String>>,
    /// How many steps are the login.
    pub(crate) login: usize,
    /// The conditions for a response that asks for another login.
    pub(crate) again_on: Vec<String>,
    /// The flow's own values.
    pub(crate) values: Pairs,
    /// The identifiers of the recorded values that those replace. A server may make a path of one.
    pub(crate) made: HashSet<String>,
    /// The login's values that the flow renews.
    pub(crate) keep: BTreeSet<String>,
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    pub(crate) secrets: Secrets,
    pub(crate) notes: Notes,
}

/// A value that has a placeholder.
#[derive(Clone)]
struct Known {
    placeholder: String,
    origin: Origin,
}

/// The use of a placeholder.
struct Span {
    /// The step that saves it, and the last that uses it.
    from: usize,
    to: usize,
    /// Its value in `known`.
    key: (String, String),
}

/// A token of the login.
struct Credential {
    placeholder: String,
    /// What responses and requests call it.
    names: [String; 2],
    value: String,
}

struct Builder<'a> {
    exchanges: &'a [Exchange],
    sent: &'a [Vec<Sent>],
    /// The passwords of each exchange.
    passwords: Vec<Vec<String>>,
    /// For each value, the name under which it is first sent, and the last step that sends it.
    uses: HashMap<&'a str, (&'a str, usize)>,
    sources: Sources<'a>,
    journey: Journey,
    /// By the recorded value. A short one only counts together with what it identifies.
    known: BTreeMap<(String, String), Known>,
    spans: HashMap<String, Span>,
    numbering: Numbering,
    credentials: Vec<Credential>,
    /// The segments of the paths so far.
    segments: HashSet<String>,
    /// Whether a response has had a token.
    has_tokens: bool,
}

impl Journey {
    /// `expiry` recognises a response that refuses an expired token.
    pub(crate) fn of(exchanges: &[Exchange], expiry: Option<String>) -> Self {
        let sent = Vec::from_iter(exchanges.iter().map(fields::values));
        let mut journey = Self { secrets: Secrets::new(exchanges), ..Self::default() };
        let passwords = exchanges.iter().zip(&sent).map(|(one, sent)| journey.secrets.passwords(one, sent));
        let passwords = Vec::from_iter(passwords);
        // A second password belongs to a sign-up.
        let start = passwords
            .iter()
            .position(|all| !all.is_empty())
            .filter(|first| passwords[*first].len() == 1 && !login::is_sign_up(&exchanges[*first]));
        journey.login = start.map_or(0, |start| login::end(exchanges, &sent, start));
        let is_own = |path: &&str| {
            let mut later =
                exchanges[journey.login..].iter().map(|one| one.response.url.as_ref().unwrap_or(&one.url));
            !is_token(path) && later.all(|url| !url.as_str().contains(path))
        };
        let form = start.map(|start| &exchanges[start]).filter(|one| one.response.url.is_some());
        let page = form.map(|one| one.url.path()).filter(is_own);
        journey.again_on.extend(page.map(|page| format!("{} in (headers.location or url)", quoted(page))));
        journey.again_on.extend(expiry);

        let mut uses = HashMap::new();
        for (step, all) in sent.iter().enumerate() {
            all.iter().for_each(|one| uses.entry(&*one.value).or_insert((&*one.name, step)).1 = step);
        }
        let (known, spans, numbering, credentials, segments, has_tokens) = Default::default();
        let sources = Sources::new(exchanges, &sent);
        let mut builder = Builder {
            exchanges,
            sent: &sent,
            passwords,
            uses,
            sources,
            journey,
            known,
            spans,
            numbering,
            credentials,
            segments,
            has_tokens,
        };
        exchanges.iter().for_each(|exchange| builder.add(exchange));
        builder.finish(start.is_some())
    }
}

impl Builder<'_> {
    fn add(&mut self, exchange: &Exchange) {
        let index = self.journey.steps.len();
        self.journey.links.push(Vec::new());
        let templates = fields::rewrite(exchange, self);
        let words =
            templates.path.split('/').filter(|word| !word.contains('{') && !is_token(word)).map(identifier);
        let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
        let words = words[words.len().saturating_sub(2)..].join("_");
        let name =
            match exchange.call.as_ref().map(|call| identifier(&call.name)).filter(|name| !name.is_empty()) {
                Some(call) => identifier(&format!("{} {call}", exchange.method)),
                None => identifier(&format!(
                    "{} {}",
                    exchange.method,
                    if words.is_empty() { "home" } else { &words }
                )),
            };
        let mut step = Step { name, method: exchange.method.clone(), templates, ..Step::default() };
        step.templates.headers.extend(self.referer(exchange).map(|page| ("Referer".to_owned(), page)));
        self.add_files(&mut step, &exchange.body);
        let json = exchange.response.json();
        self.add_expectations(&mut step, exchange, &json);
        self.journey.steps.push(step);
        self.renew(index, &json);
        self.sources.add(index, &json);
        self.journey.secrets.add_cookies(exchange);
    }

    /// The template for the page from which a write was sent. An application may redirect back to it.
    fn referer(&mut self, exchange: &Exchange) -> Option<String> {
        let recorded = header(&exchange.headers, "referer").filter(|_| exchange.is_write())?;
        let page = url::Url::parse(recorded).ok().filter(|page| page.origin() == exchange.url.origin())?;
        let index = self.journey.steps.len();
        let shows = |one: &Exchange| *one.response.url.as_ref().unwrap_or(&one.url) == page;
        let Some(step) = self.exchanges[..index].iter().rposition(shows) else {
            return (!page.path().split('/').any(is_token)).then(|| Template::escape(page.path()));
        };
        let saved = self.journey.steps[step].save.iter().find(|(_, expression)| expression == "url");
        let is_kept = |name: &&String| self.spans.get(*name).is_some_and(|span| span.from == step);
        let placeholder = match saved.map(|(name, _)| name).filter(is_kept).cloned() {
            Some(name) => name,
            None => {
                let name = self.free_name("page", step);
                self.journey.steps[step].save.push((name.clone(), "url".to_owned()));
                name
            }
        };
        self.take_name(&placeholder, Span { from: step, to: index, key: Default::default() });
        Some(format!("{{{{ {placeholder} }}}}"))
    }

    fn finish(self, has_password: bool) -> Journey {
        let Self { mut journey, exchanges, has_tokens, .. } = self;
        let sends_credentials = exchanges
            .iter()
            .any(|one| !one.cookies.is_empty() || header(&one.headers, "authorization").is_some())
            || journey.links[journey.login..].iter().flatten().any(|link| {
                matches!(link.origin, Origin::Response(..))
                    && is_token(&link.sent.value)
                    && (link.sent.place == Place::Header || is_secret_name(&link.sent.name))
            });
        if (has_password || has_tokens) && !sends_credentials && exchanges.len() > journey.login.max(1) {
            let sentence = "warning: no request has cookies or an Authorization header{}; in Chrome, export the HAR \"with sensitive data\"";
            journey.notes.add(sentence, "");
        }
        for (variable, field) in &journey.secrets.variables {
            let sentence =
                format!("set the environment variable {variable}: the value of {{}} is not in the scenario");
            journey.notes.add(sentence, field);
            if variable.starts_with("SECRET_ONE_TIME_CODE") {
                let sentence = "warning: {} is a one-time code, and each user logs in; use an account without one, or a fixed code";
                journey.notes.add(sentence, field);
            }
        }
        // After a logout, the next flow has to log in again.
        if journey.login == exchanges.len() || exchanges.iter().any(login::is_logout) {
            journey.login = 0;
        }
        journey
    }

    fn add_files(&mut self, step: &mut Step, body: &Body) {
        let Journey { files, notes, .. } = &mut self.journey;
        // A folder of its own keeps a recorded name from replacing any file.
        let mut store = |name: &str, content: &[u8]| {
            let path = format!("recorded/{}/{name}", &blake3::hash(content).to_hex()[..12]);
            files.insert(path.clone(), content.to_owned());
            path
        };
        match body {
            Body::Text(_) => {}
            Body::Bytes(bytes) => {
                step.body_file = Some(store(&format!("{}.body", step.name), bytes));
                notes.add(
                    "the body of {} is sent from a file, with the IDs and secrets that it was recorded with",
                    &step.name,
                );
            }
            Body::Missing(None) => notes.add(
                "warning: the recording lacks the body of {}; write its `form`, `body` or `body_file`",
                &step.name,
            ),
            Body::Missing(Some(length)) => {
                let file = format!("{}-{length}.body", step.name);
                let sentence = match header(&step.templates.headers, "content-type") {
                    Some(kind) if kind.starts_with("multipart/") => {
                        "warning: the recording lacks the body of an upload; replace {} with its `form` and `files`"
                    }
                    _ => {
                        "warning: the recording lacks the body of a request; write the file of {}, or replace that with `body`"
                    }
                };
                notes.add(sentence, format!("`body_file = {file:?}`"));
                step.body_file = Some(file);
            }
            Body::Form { files: uploads, is_multipart, .. } => {
                for Upload { field, name, content_type, content } in uploads {
                    let name = name.rsplit(['/', '\\']).next().unwrap_or(name).replace(char::is_control, "");
                    let name = &name[name.ceil_char_boundary(name.len().saturating_sub(200))..];
                    let path = match content {
                        _ if name.trim_matches('.').is_empty() => {
                            notes.add("no file was chosen for {}, so that field is not sent", field);
                            continue;
                        }
                        Some(content) => store(name, content),
                        None => {
                            notes.add("warning: the recording lacks the content of an upload; put {} beside the scenario", name);
                            name.to_owned()
                        }
                    };
                    step.files.push((field.clone(), path, content_type.clone()));
                }
                step.is_multipart = *is_multipart && step.files.is_empty();
            }
        }
    }

    fn add_expectations(&mut self, step: &mut Step, exchange: &Exchange, json: &Value) {
        let Journey { notes, made, targets, .. } = &mut self.journey;
        step.until = expect::until(exchange, json);
        if step.until.is_none() && exchange.earlier.len() > 1 {
            notes.add(
                "{} was repeated in the recording; to wait for something, give its step `until`",
                &step.name,
            );
        }
        self.segments.extend(exchange.url.path().split('/').map(str::to_owned));
        let same_path = |url: &url::Url| expect::same_path(url, made, |part| self.segments.contains(part));
        targets.push(exchange.location().as_ref().or(exchange.response.url.as_ref()).map(same_path));
        step.redirects = exchange.response.url.is_some();
        match exchange.response.status {
            200..300 | 304 => {
                // A form that is refused comes back with 200 too, but stays at its URL.
                let pattern = exchange.response.url.as_ref().map(|url| format!("//[^/]+{}", same_path(url)));
                if let Some(pattern) = pattern {
                    step.conditions.push(format!("url | regex({})", quoted(&pattern)));
                    let (own, path) = (&exchange.url, exchange.url.path());
                    let may_return = exchange.response.url.as_ref().is_some_and(|url| url.path() != path)
                        && !step.templates.path.contains('{');
                    if may_return && words::pattern(&pattern).is_match(own.as_str()) {
                        step.conditions.push(format!("url is not endingwith {}", quoted(path)));
                    }
                }
                step.conditions.extend(expect::conditions(exchange, json));
                if exchange.is_write() && expect::is_failure(json) {
                    notes.add(
                        "warning: {} got an error in the recording, so only its status is checked",
                        &step.name,
                    );
                }
            }
            status => {
                notes.add(format!("{{}} got {status} in the recording, and expects that"), &step.name);
                step.status = Some(status);
                let is_absolute = |location: &String| location.starts_with('/') || location.contains("://");
                let is_direct = !step.redirects
                    && header(&exchange.response.headers, "location").is_some_and(is_absolute);
                let pattern = exchange
                    .location()
                    .filter(|_| is_direct)
                    .map(|url| format!("^(?:.*//[^/]+)?{}", same_path(&url)));
                step.conditions
                    .extend(pattern.map(|pattern| format!("headers.location | regex({})", quoted(&pattern))));
                step.redirects &= status >= 400;
            }
        }
    }

    /// Saves the tokens of a response that replace those of the login under the same names, for this flow and the later ones.
    fn renew(&mut self, step: usize, json: &Value) {
        let Self { exchanges, sent, uses, journey, known, credentials, has_tokens, .. } = self;
        let is_asked_for = login::is_renewal(&exchanges[step], &sent[step]);
        sources::fields(&exchanges[step].response, json, |key, expression, value| {
            let (bearer, is_header) = (value.strip_prefix("Bearer "), || expression().starts_with("headers"));
            let value = bearer.unwrap_or(value);
            let expression = || expression() + if bearer.is_some() { " | regex('Bearer (.+)')" } else { "" };
            if !is_token(value) || (credentials.is_empty() && *has_tokens) {
                return;
            }
            *has_tokens |= is_jwt(value)
                || (ends_with(key, "token jwt") && !mentions(key, "page next continu csrf xsrf sync"));
            let key = identifier(key);
            let is_new = !known.contains_key(&(value.to_owned(), String::new()));
            for old in credentials.iter_mut().filter(|_| is_new && step >= journey.login) {
                let has_same_key =
                    key.ends_with(&old.names[0]) || (bearer.is_some() && old.names[1] == "token");
                let has_same_use = uses.get(value).is_some_and(|(name, _)| *name == old.names[1]);
                let is_retired = uses.get(&*old.value).is_none_or(|(_, last)| *last <= step);
                let is_renewed = match is_asked_for {
                    true => has_same_use || (has_same_key && !uses.contains_key(value)),
                    // Some servers send the next token with every response.
                    false => {
                        has_same_key
                            && is_retired
                            && (has_same_use || (is_header() && !uses.contains_key(value)))
                    }
                };
                let save = &mut journey.steps[step].save;
                if is_renewed && save.iter().all(|(name, _)| *name != old.placeholder) {
                    save.push((old.placeholder.clone(), expression()));
                    journey.keep.insert(old.placeholder.clone());
                    let renewed = Known {
                        placeholder: old.placeholder.clone(),
                        origin: Origin::Response(step, expression()),
                    };
                    known.insert((value.to_owned(), String::new()), renewed);
                    value.clone_into(&mut old.value);
                }
            }
        });
    }

    /// The placeholder for a value that is known, or that an earlier response has handed out.
    fn link(&mut self, sent: &Sent) -> Option<String> {
        let index = self.journey.steps.len();
        let whole = (sent.value.clone(), String::new());
        let key = if sent.is_unique() { whole.clone() } else { (sent.value.clone(), sent.subject()) };
        let Known { placeholder, origin } = match self.known.get(&key).or(self.known.get(&whole)) {
            Some(known) => known.clone(),
            None => {
                let source = self.sources.find(sent, self.journey.login)?;
                self.save(sent, key, source)
            }
        };
        // A title such as "notes" does not make `/notes` its path.
        if matches!(origin, Origin::Request(step, _) if !sent.is_unique() && self.sources.first_in_path(sent).is_some_and(|first| first <= step))
        {
            return None;
        }
        self.spans.entry(placeholder.clone()).and_modify(|span| span.to = span.to.max(index));
        self.journey.links[index].push(Link { sent: sent.clone(), origin });
        Some(placeholder)
    }

    fn save(
        &mut self,
        sent: &Sent,
        key: (String, String),
        Source { step, name, expression }: Source,
    ) -> Known {
        let placeholder = self.free_name(&name, step);
        if step < self.journey.login
            && is_token(&sent.value)
            && (is_secret_name(&name) || is_secret_name(&sent.name) || mentions(&name, "refresh session"))
        {
            let names = [identifier(&name), sent.name.clone()];
            self.credentials.push(Credential {
                placeholder: placeholder.clone(),
                names,
                value: sent.value.clone(),
            });
        }
        let span = Span { from: step, to: self.journey.steps.len(), key: key.clone() };
        self.take_name(&placeholder, span);
        self.journey.steps[step].save.push((placeholder.clone(), expression.clone()));
        let known = Known { placeholder, origin: Origin::Response(step, expression) };
        self.known.insert(key, known.clone());
        known
    }

    /// Gives a placeholder a new use, and forgets the value that it has stood for.
    fn take_name(&mut self, placeholder: &str, span: Span) {
        if let Some(old) = self.spans.insert(placeholder.to_owned(), span) {
            self.known.remove(&old.key);
            self.credentials.retain(|one| one.value != old.key.0);
        }
    }

    /// A name that no value needs after this step. Every flow needs those that it takes from the login.
    fn free_name(&mut self, wish: &str, step: usize) -> String {
        let wish = identifier(wish);
        let wish = if wish.is_empty() || is_among(RESERVED, &wish) {
            identifier(&format!("saved {wish}"))
        } else {
            wish
        };
        let login = self.journey.login;
        let is_taken = |name: &str| {
            self.spans
                .get(name)
                .is_some_and(|Span { from, to, .. }| *to > step || (*from < login && *to >= login))
        };
        let reused = (1..=MAX_REUSED).map(|number| numbered(&wish, number)).find(|name| !is_taken(name));
        reused.unwrap_or_else(|| self.numbering.next(&wish, is_taken))
    }

    /// The placeholder for a value that each flow makes from this template.
    fn make(&mut self, sent: &Sent, template: String) -> String {
        let placeholder = self.free_name(&sent.name, 0);
        let key = (sent.value.clone(), String::new());
        self.journey.notes.add("each flow makes its own {}; see `values`", &placeholder);
        self.journey.values.push((placeholder.clone(), template));
        self.spans.insert(placeholder.clone(), Span { from: 0, to: usize::MAX, key: key.clone() });
        let origin = Origin::Request(self.journey.steps.len(), sent.name.clone());
        self.known.insert(key, Known { placeholder: placeholder.clone(), origin });
        self.journey.made.insert(identifier(&sent.value));
        placeholder
    }
}

impl Filler for Builder<'_> {
    fn expression(&mut self, sent: Sent) -> Option<String> {
        let index = self.journey.steps.len();
        let (exchange, Sent { name, value, .. }) = (&self.exchanges[index], &sent);
        if let Some(expression) = self.journey.secrets.known(&sent, &self.passwords[index]) {
            if self.journey.secrets.is_cookie(value) {
                self.journey.links[index].push(Link { sent, origin: Origin::Cookie(expression.clone()) });
            }
            return Some(expression);
        }
        if let Some(expression) = self.link(&sent) {
            return Some(expression);
        }
        let is_in_flow = exchange.is_write() && index >= self.journey.login;
        let is_made_up =
            !self.sources.has_quoted(value) && exchange.cookies.iter().all(|(_, own)| own != value);
        if fresh::is_request_key(&sent) && (is_made_up || !sent.is_unique() && mentions(name, "idempoten")) {
            self.journey.links[index].push(Link { sent: sent.clone(), origin: Origin::Fresh });
            let another = fresh::another(value);
            // A later request may refer to the key of a write.
            let is_shared = is_in_flow && value.len() > 1;
            return Some(if is_shared { self.make(&sent, format!("{{{{ {another} }}}}")) } else { another });
        }
        if let Some(expression) = self.journey.secrets.unexplained(&sent, exchange) {
            return Some(expression);
        }
        let mut others =
            self.known.range((value.clone(), String::new())..).take_while(|((own, _), _)| own == value);
        if let Some((_, other)) = others.next().filter(|_| value != "1") {
            let sentence = "{} is also a saved value; if it is that ID, write the placeholder instead";
            self.journey.notes.add(sentence, format!("{name} = {value} ({{{{ {} }}}})", other.placeholder));
        }
        let template = match is_in_flow && is_made_up {
            true if fresh::is_new_id(&sent, exchange) => format!("{{{{ {} }}}}", fresh::another(value)),
            true if fresh::is_unique_name(&sent, exchange)
                || fresh::is_new_account(&sent, self.passwords[index].len()) =>
            {
                let (name, domain) = value.split_at(value.find('@').unwrap_or(value.len()));
                self.literal(name) + "-{{ uuid()[:8] }}" + &self.literal(domain)
            }
            _ => return None,
        };
        Some(self.make(&sent, template))
    }

    fn literal(&mut self, text: &str) -> String {
        if text.len() < 4 { Template::escape(text) } else { self.journey.secrets.literal(text) }
    }
}
