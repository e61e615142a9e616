//! Writes a journey as a person would write its scenario. No I/O.

use toml::{Table, Value};

use super::{
    steps::{Journey, Step, numbered},
    words::quoted,
};

/// A longer list gets a line for each element.
const WIDTH: usize = 100;

/// A whole scenario, or the tables to append to an existing one.
pub(super) fn scenario(journey: &Journey, origin: &str, existing: Option<&Table>) -> String {
    let tables =
        |key: &str| existing.and_then(|root| root.get("client")?.get(key)?.as_table()).into_iter().flatten();
    let is_taken = |name: &str| tables("http").chain(tables("flows")).any(|(own, _)| own == name);
    // A scenario has one login at most.
    let login = if tables("flows").any(|(_, flow)| flow.get("once").is_some()) { 0 } else { journey.login };
    let main = &journey.steps[login..];
    let mut shared = main[0].headers.clone();
    shared.retain(|header| {
        existing.is_none() && main.len() > 1 && main.iter().all(|step| step.headers.contains(header))
    });
    shared.retain(|(name, _)| !name.eq_ignore_ascii_case("content-type"));

    let (mut requests, mut steps) = (Vec::<(String, &Step)>::new(), Vec::new());
    for step in &journey.steps {
        let name =
            requests.iter().find(|(_, other)| *other == step).map(|(name, _)| name.clone()).unwrap_or_else(
                || {
                    let name = numbered(&step.name, |name| {
                        is_taken(name) || requests.iter().any(|(own, _)| own == name)
                    });
                    requests.push((name.clone(), step));
                    name
                },
            );
        steps.push(match step.until.as_ref().filter(|_| steps.len() >= login) {
            Some(until) => format!(
                "{{ request = \"{name}\", until = {}, every = \"500ms\", timeout = \"1m\" }}",
                string(until)
            ),
            None => string(&name),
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
        lines.extend(
            ["[client.headers]".to_owned()].into_iter().chain(entries("", &shared)).chain([String::new()]),
        );
    }
    if login > 0 {
        let to_login =
            journey.login_page.as_ref().map(|page| format!("{} in (headers.location or url)", quoted(page)));
        let again_on =
            to_login.map_or_else(|| "401".to_owned(), |condition| format!("[401, {}]", string(&condition)));
        lines.push(format!(
            "[client.flows.{}]\nsteps = {}\nonce = true\nagain_on = {again_on}\n",
            numbered("login", is_taken),
            list(&steps[..login])
        ));
    }
    lines.push(format!("[client.flows.{}]\nsteps = {}", numbered("visit", is_taken), list(&steps[login..])));
    lines.extend((login == 0).then(|| "new_visitor = true".to_owned()));
    lines.extend((existing.is_none() && main.len() > 1).then(|| "think = \"500ms\"".to_owned()));
    lines.extend(entries("values.", &journey.values));
    for (name, step) in requests {
        lines.push(format!("\n[client.http.{name}]\nrequest = {}", string(&step.line)));
        lines.extend(entries(
            "headers.",
            &Vec::from_iter(step.headers.iter().filter(|one| !shared.contains(one)).cloned()),
        ));
        lines.extend((!step.body.is_empty()).then(|| format!("body = {}", string(&step.body))));
        lines.extend(entries("form.", &step.fields).into_iter().chain(entries("files.", &step.files)));
        lines.extend(step.is_multipart.then(|| "multipart = true".to_owned()));
        lines.extend(step.redirects.then(|| "redirects = true".to_owned()));
        lines.extend(step.expect.as_ref().map(|expect| format!("expect = {expect}")));
        lines.extend(entries("save.", &step.save));
    }
    lines.join("\n") + "\n"
}

fn string(text: &str) -> String {
    Value::from(text).to_string()
}

fn list(items: &[String]) -> String {
    let line = items.join(", ");
    if line.len() <= WIDTH { format!("[{line}]") } else { format!("[\n    {},\n]", items.join(",\n    ")) }
}

/// A line for each name. One that occurs several times gets a list.
fn entries(prefix: &str, pairs: &[(String, String)]) -> Vec<String> {
    let firsts = pairs
        .iter()
        .enumerate()
        .filter(|(index, (name, _))| pairs[..*index].iter().all(|(other, _)| other != name));
    let lines = firsts.map(|(_, (name, first))| {
        let all =
            Vec::from_iter(pairs.iter().filter(|(other, _)| other == name).map(|(_, value)| value.as_str()));
        let value = if all.len() == 1 { Value::from(first.as_str()) } else { all.into() };
        format!("{prefix}{}", Table::from_iter([(name.clone(), value)]).to_string().trim_end())
    });
    lines.collect()
}
