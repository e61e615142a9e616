//! The texts of the page.

use std::{collections::BTreeMap, fmt::Display, sync::LazyLock};

use veil_types::one_line;
use veil_user::Remaining;

/// The file with all texts. For another language, name a translation of it here.
const LANGUAGE: &str = include_str!("assets/english.toml");

/// How many names of a list are shown.
const LISTED: usize = 3;

/// The texts by part of the page and name.
type Texts = BTreeMap<String, BTreeMap<String, String>>;

// A test reads the file.
static TEXTS: LazyLock<Texts> = LazyLock::new(|| toml::from_str(LANGUAGE).unwrap_or_default());

/// The text with a key, such as `mine.none`.
pub fn text(key: &'static str) -> &'static str {
    let found = key.split_once('.').and_then(|(part, name)| TEXTS.get(part)?.get(name));
    found.map_or(key, String::as_str)
}

/// A text with values in place of their names in braces.
pub fn filled(key: &'static str, values: &[(&str, &dyn Display)]) -> String {
    let (mut filled, mut rest) = (String::new(), text(key));
    while let Some((before, after)) = rest.split_once('{') {
        let (name, after) = after.split_once('}').unwrap_or((after, ""));
        filled += before;
        filled.extend(values.iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_string()));
        rest = after;
    }
    filled + rest
}

/// A number of views in words.
pub fn views(count: u32) -> String {
    match count {
        1 => text("count.view").to_owned(),
        _ => filled("count.views", &[("count", &count)]),
    }
}

/// A number of photos in words.
pub fn photos(count: usize) -> String {
    match count {
        1 => text("script.photo").to_owned(),
        _ => filled("script.photos", &[("count", &count)]),
    }
}

/// Some names, and how many more there are.
pub fn listed(all: impl IntoIterator<Item = impl Display>) -> String {
    let mut all = all.into_iter();
    let named = all.by_ref().take(LISTED).map(|one| one.to_string()).collect::<Vec<_>>().join(", ");
    match all.count() {
        0 => named,
        count => format!("{named} {}", filled("frame.and_more", &[("count", &count)])),
    }
}

/// Adds a sentence about a number of photos to a message, unless there are none.
pub fn with_count(message: String, key: &'static str, count: usize) -> String {
    match count {
        0 => message,
        _ => format!("{message} {}", filled(key, &[("count", &photos(count))])),
    }
}

/// Adds to a confirmation who can open the photos, if there is something to say.
pub fn with_access(message: String, remaining: &Remaining) -> String {
    match remaining.to_string().as_str() {
        "" => message,
        access => format!("{message} {access}."),
    }
}

/// The texts that the script needs, as JSON.
pub fn for_script() -> String {
    serde_json::json!(TEXTS.get("script")).to_string()
}

/// The name of a button or field for those who hear the page: the text that others see, and what it is about. Without
/// that, the buttons of all rows would have the same names.
pub fn spoken(seen: &str, about: &dyn Display) -> String {
    filled("frame.spoken", &[("seen", &seen), ("about", about)])
}

/// The title of an image, or a placeholder if there is none.
pub fn title(title: &str) -> String {
    match title {
        "" => text("image.untitled").to_owned(),
        title => one_line(title).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs, path::Path};

    use super::*;

    #[test]
    fn values_stay_as_they_are() {
        assert_eq!((views(1), views(3)), ("1 view".to_owned(), "3 views".to_owned()));
        // Braces within a value are not replaced again.
        assert_eq!(filled("count.views", &[("count", &"{count}")]), "{count} views");
        assert_eq!(spoken("Block", &"ben"), "Block: ben");
    }

    #[test]
    fn every_text_is_there_and_used() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let mut used = BTreeSet::new();
        let folders = ["", "assets", "session", "views"].map(|name| fs::read_dir(folder.join(name)).unwrap());
        for file in folders.into_iter().flatten().map(|entry| entry.unwrap().path()) {
            if file.extension().is_none_or(|ending| ending != "rs" && ending != "js")
                || file.ends_with("words.rs")
            {
                continue;
            }
            let source = fs::read_to_string(&file).unwrap();
            let is_key = |text: &&str| {
                text.split_once('.').is_some_and(|(part, name)| {
                    TEXTS.contains_key(part)
                        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
                })
            };
            used.extend(source.split('"').filter(is_key).map(str::to_owned));
        }
        used.extend(["count.view", "count.views", "frame.spoken", "image.untitled"].map(str::to_owned));
        let keys = |(part, texts): (&String, &BTreeMap<String, String>)| -> Vec<String> {
            texts.keys().map(|name| format!("{part}.{name}")).collect()
        };
        let there: BTreeSet<String> = TEXTS.iter().flat_map(keys).collect();
        assert_eq!(used, there);
    }
}
