//! Finds the passwords in command lines, scripts and configuration files. No I/O.

use super::{
    Names,
    definition::{is_among, is_path, is_plain, words},
};

/// Programs, by the start of their names, and their short option for a password.
const SHORT_OPTIONS: [(&str, &str); 10] = [
    ("cqlsh", "-p"),
    ("ldap", "-w"),
    ("mariadb", "-p"),
    ("mongo", "-p"),
    ("mysql", "-p"),
    ("rabbitmqadmin", "-p"),
    ("redis-cli", "-a"),
    ("sqlcmd", "-P"),
    ("sshpass", "-p"),
    ("valkey-cli", "-a"),
];
/// A line of two words has a password if the first ends with one of these, as in `redis.conf`.
const DIRECTIVES: &str = "masterauth passwd password requirepass secret";

/// A password or token. It may be a template.
pub(super) struct Found {
    /// The index of the word that has it.
    pub(super) word: usize,
    pub(super) name: String,
    pub(super) value: String,
}

/// The secrets in a command, and in the scripts among its words.
pub(super) fn find(command: &[String], names: &Names) -> Vec<Found> {
    let (mut found, mut short) = (Vec::new(), None);
    for (index, word) in command.iter().enumerate() {
        let mut add = |word, name: &str, value: &str| {
            let name = name.trim_matches(['-', ':']).to_owned();
            found.extend((!is_plain(value)).then(|| Found { word, name, value: value.to_owned() }));
        };
        let header =
            word.split_once(':').filter(|_| index > 0 && matches!(&*command[index - 1], "-H" | "--header"));
        if let Some((name, value)) = header.filter(|(name, value)| names.holds(name, value.trim())) {
            add(index, name, value.trim());
            continue;
        }
        // Such as the script of `sh -c`.
        let lines = Vec::from_iter(word.lines().map(split));
        let is_script = lines.iter().flatten().count() > 1;
        for line in lines.iter().filter(|_| is_script) {
            if let [name, value] | [name, _, value] = &line[..]
                && (line.len() == 2 || line[1] == "=")
                && words(name).last().is_some_and(|last| is_among(DIRECTIVES, last))
                && !is_path(value)
            {
                add(index, name, value);
            }
            // As in SQL.
            for pair in line.windows(2).filter(|pair| is_among("PASSWORD BY", &pair[0])) {
                let is_password = pair[0].len() > 2 || word.to_uppercase().contains("IDENTIFIED");
                if is_password && word.contains(&format!("{} '{}'", pair[0], pair[1])) {
                    add(index, "password", &pair[1]);
                }
            }
            find(line, names).iter().for_each(|one| add(index, &one.name, &one.value));
        }
        // Another program follows, whose `-p` is no password.
        short = short.filter(|_| !is_among("; && || | -- mkdir ssh scp", word));
        let program = word.rsplit('/').next().unwrap_or_default();
        short = SHORT_OPTIONS.iter().find(|(name, _)| !is_script && program.starts_with(name)).or(short);

        let next = (
            index + 1,
            command.get(index + 1).filter(|next| !next.starts_with('-')).map_or("", String::as_str),
        );
        let after = |option: &str| {
            word.strip_prefix(option).map(|rest| if rest.is_empty() { next } else { (index, rest) })
        };
        let (name, (at, value)) =
            word.split_once('=').map_or((&**word, next), |(name, value)| (name, (index, value)));
        let is_scheme = |word: &str| is_among("Bearer Basic token", word);
        // As in `curl -su`.
        let is_bundle = word.strip_prefix('-').is_some_and(|letters| {
            letters.ends_with('u') && letters.len() < 6 && letters.chars().all(char::is_alphabetic)
        });
        let follows_header = index > 0 && command[index - 1].ends_with(':');
        if let Some((at, password)) = short.and_then(|(_, option)| after(option)) {
            add(at, "password", password);
        } else if let Some((at, user)) =
            if name == "--user" || is_bundle { Some((at, value)) } else { after("-u") }
        {
            add(at, "password", user.split_once(':').filter(|_| !user.contains("://")).unwrap_or_default().1);
        } else if word == "Bearer" || (follows_header && is_scheme(word)) {
            add(next.0, "token", next.1);
        } else if !name.contains(char::is_whitespace)
            && (word.starts_with('-') || word.contains('=') || word.ends_with(':'))
            && !is_scheme(value)
            && !is_path(value)
            && names.holds(name.trim_end_matches(':'), value)
        {
            add(at, name, value);
        }
    }
    found
}

/// The words of a line, roughly as a shell sees them. A placeholder is not split.
pub(super) fn split(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut is_placeholder = false;
    for c in line.chars() {
        is_placeholder = word.ends_with("{{") || (is_placeholder && !word.ends_with("}}"));
        match quote {
            _ if is_placeholder => word.push(c),
            Some(open) if c == open => quote = None,
            None if matches!(c, '"' | '\'') => quote = Some(c),
            None if c == ';' => words.extend([std::mem::take(&mut word), c.to_string()]),
            None if c.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.into_iter().chain([word]).filter(|word| !word.is_empty()).collect()
}
