//! Words what a device has done after a restore.

use std::collections::BTreeMap;

use veil_types::count_of;

use crate::split_title;

/// How many things a list names.
const NAMED: usize = 10;

/// What was done, as lists under their headings, for each album and for all else.
#[derive(Default)]
pub(super) struct Report(BTreeMap<Option<String>, Vec<List>>);

struct List {
    heading: String,
    /// Empty for a photo without a name.
    items: Vec<String>,
}

impl Report {
    pub(super) fn add(&mut self, heading: impl Into<String>, item: &str) {
        self.push(heading.into(), (None, item));
    }

    pub(super) fn add_photo(&mut self, heading: impl Into<String>, title: &str) {
        self.push(heading.into(), split_title(title));
    }

    fn push(&mut self, heading: String, (album, item): (Option<&str>, &str)) {
        let lists = self.0.entry(album.map(str::to_owned)).or_default();
        match lists.iter_mut().find(|list| list.heading == heading) {
            Some(list) => list.items.push(item.to_owned()),
            None => lists.push(List { heading, items: vec![item.to_owned()] }),
        }
    }

    /// A line for each album, and then one for each other list.
    pub(super) fn lines(mut self) -> impl Iterator<Item = String> {
        let others = self.0.remove(&None).unwrap_or_default();
        let albums = self.0.into_iter().map(|(album, lists)| {
            let lists: Vec<_> = lists.into_iter().map(List::text).collect();
            format!("album \"{}\": {}", album.unwrap_or_default(), lists.join("; "))
        });
        albums.chain(others.into_iter().map(List::text))
    }
}

impl List {
    fn text(self) -> String {
        let Self { heading, items } = self;
        let named: Vec<&str> =
            items.iter().map(String::as_str).filter(|item| !item.is_empty()).take(NAMED).collect();
        match items.len() - named.len() {
            0 => format!("{heading}: {}", named.join(", ")),
            all if named.is_empty() => format!("{heading}: {}", count_of(all as u32, "photo")),
            more => format!("{heading}: {} and {more} more", named.join(", ")),
        }
    }
}
