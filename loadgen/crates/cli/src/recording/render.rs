//! Writes a journey as a person would write its scenario.

use std::collections::{HashMap, HashSet};

use toml::{Table, Value};

use crate::recording::{
    journey::{Journey, Step},
    words::Numbering,
};

/// A longer list gets a line for each element.
const WIDTH: usize = 100;

/// A whole scenario, or the tables to append to an existing one.
pub(crate) fn scenario(journey: &Journey, origin: &str, existing: Option<&Table>) -> String {
    let tables =
        |key: &str| existing.and_then(|root| root.get("client")?.get(key)?.as_table()).into_iter().flatten();
    let mut taken =
        HashSet::<String>::from_iter(tables("http").chain(tables("flows")).map(|(name, _)| name.clone()));
    let mut numbering = Numbering::default();
    let mut free = |wish: &str| {
        let name = numbering.next(wish, |name| taken.contains(name));
        taken.insert(name.clone());
        name
    };
    // A scenario has one login at most.
    let login = if tables("flows").any(|(_, flow)| flow.get("once").is_some()) { 0 } else { journey.login };
    let main = &journey.steps[login..];
    let mut shared = main[0].templates.headers.clone();
    shared.retain(|header| {
        existing.is_none()
            && main.len() > 1
            && !header.0.eq_ignore_ascii_case("content-type")
            && main.iter().all(|step| step.templates.headers.contains(header))
    });

    let (mut names, mut requests, mut steps) = (HashMap::<&Step, String>::new(), Vec::new(), Vec::new());
    for step in &journey.steps {
        let name = names.entry(step).or_insert_with(|| {
            let name = free(&step.name);
            requests.push(request(&name, step, &shared));
            name
        });
        steps.push(match step.until.as_ref().filter(|_| steps.len() >= login) {
            Some(until) => format!(
                "{{ request = \"{name}\", until = {}, every = \"500ms\", timeout = \"1m\" }}",
                string(until)
            ),
            None => string(name),
        });
    }

    let mut lines = vec![match existing {
        Some(_) => String::new(),
        None => format!(
            "version = 1\nnode.address = {}\npass.limits = [\"failed == 0\"]\n\n[load]\nclients = {}\ntimeout = \"10s\"\n\
             stages = [{{ for = \"30s\", rate = 1 }}]    # Flows a second.\n",
            string(origin),
            10 + 2 * main.len()
        ),
    }];
    if !shared.is_empty() {
        lines.push("[client.headers]".to_owned());
        lines.extend(entries("", strings(&shared)).chain([String::new()]));
    }
    if login > 0 {
        let again_on = Vec::from_iter(
            ["401".to_owned()].into_iter().chain(journey.again_on.iter().map(|one| string(one))),
        );
        lines.push(format!(
            "[client.flows.{}]\nsteps = {}\nonce = true\nagain_on = {}\n",
            free("login"),
            list(&steps[..login]),
            one_or_list(&again_on)
        ));
    }
    lines.push(format!("[client.flows.{}]\nsteps = {}", free("visit"), list(&steps[login..])));
    lines.extend((login == 0).then(|| "new_visitor = true".to_owned()));
    let keep = Vec::from_iter(journey.keep.iter().filter(|_| login > 0).map(|name| string(name)));
    lines.extend((!keep.is_empty()).then(|| format!("keep = {}", list(&keep))));
    lines.extend((existing.is_none() && main.len() > 1).then(|| "think = \"500ms\"".to_owned()));
    lines.extend(entries("values.", strings(&journey.values)).chain(requests));
    lines.join("\n") + "\n"
}

/// The table of a request, without the `shared` headers.
fn request(name: &str, step: &Step, shared: &[(String, String)]) -> String {
    let Step { method, templates, .. } = step;
    let line = format!("{method} {}{}", templates.path, templates.query);
    let mut lines = vec![format!("\n[client.http.{name}]\nrequest = {}", string(&line))];
    lines.extend(entries("headers.", strings(templates.headers.iter().filter(|one| !shared.contains(one)))));
    lines.extend((!templates.body.is_empty()).then(|| format!("body = {}", string(&templates.body))));
    lines.extend(step.body_file.as_ref().map(|file| format!("body_file = {}", string(file))));
    lines.extend(entries("form.", strings(&templates.fields)));
    let files = step.files.iter().map(|(field, path, kind)| match kind {
        Some(kind) => (&**field, format!("{{ file = {}, type = {} }}", string(path), string(kind))),
        None => (&**field, string(path)),
    });
    lines.extend(entries("files.", files));
    lines.extend(step.is_multipart.then(|| "multipart = true".to_owned()));
    lines.extend(step.redirects.then(|| "redirects = true".to_owned()));
    let conditions = step.conditions.iter().map(|condition| string(condition));
    let expect = Vec::from_iter(step.status.iter().map(u16::to_string).chain(conditions));
    lines.extend((!expect.is_empty()).then(|| format!("expect = {}", one_or_list(&expect))));
    lines.extend(entries("save.", strings(&step.save)));
    lines.join("\n")
}

fn string(text: &str) -> String {
    Value::from(text).to_string()
}

fn strings<'a>(
    pairs: impl IntoIterator<Item = &'a (String, String)>,
) -> impl Iterator<Item = (&'a str, String)> {
    pairs.into_iter().map(|(name, value)| (name.as_str(), string(value)))
}

fn list(items: &[String]) -> String {
    let line = items.join(", ");
    if line.len() <= WIDTH { format!("[{line}]") } else { format!("[\n    {},\n]", items.join(",\n    ")) }
}

fn one_or_list(items: &[String]) -> String {
    if let [only] = items { only.clone() } else { list(items) }
}

/// A line for each name, given its values as TOML. One that occurs several times gets a list.
fn entries<'a>(prefix: &str, pairs: impl Iterator<Item = (&'a str, String)>) -> impl Iterator<Item = String> {
    let (mut order, mut values) = (Vec::new(), HashMap::<&str, Vec<String>>::new());
    for (name, value) in pairs {
        order.extend((!values.contains_key(name)).then_some(name));
        values.entry(name).or_default().push(value);
    }
    order.into_iter().map(move |name| {
        let is_bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
        // JSON's strings are TOML's too, and have no line breaks, which a key must not have.
        let key = if is_bare {
            name.to_owned()
        } else {
            serde_json::Value::from(name).to_string().replace('\x7f', "\\u007f")
        };
        format!("{prefix}{key} = {}", one_or_list(&values[name]))
    })
}
