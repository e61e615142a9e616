//! Arranges photos by album and date, and draws them as a grid.

use std::{cmp::Reverse, collections::BTreeMap};

use maud::{Html, html};
use veil_directory::Listing;
use veil_env::moment;
use veil_types::{ImageId, RequestId, UserName, one_line};
use veil_user::split_title;

use super::parts::hue;
use crate::words::{filled, photos, spoken, text, title};

/// Number of photos in a part of a grid. The browser lays out only the parts that are seen. Every number of columns
/// divides it, so that the parts join without a gap.
const PART: usize = 120;

/// An album, or the other photos that one owner has sealed on one day.
#[derive(Debug)]
pub struct Section {
    pub owner: UserName,
    /// The name of the album, or else the date.
    pub name: String,
    pub is_album: bool,
    /// The photos; at least one.
    pub photos: Vec<Listing>,
    pub newest: ImageId,
    /// Whether it stands for its only photo, of which there may be more in the album or on the day.
    pub is_one_photo: bool,
}

/// When an image was sealed, milliseconds since the Unix epoch.
pub fn sealed_ms(image: ImageId) -> u64 {
    RequestId(image.0).unix_ms()
}

/// Sorts `IMG_9` before `IMG_10`.
fn natural(name: &str) -> Vec<(usize, Vec<u8>)> {
    let runs = name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
    runs.map(|run| (if run[0].is_ascii_digit() { run.len() } else { usize::MAX }, run.to_ascii_lowercase()))
        .collect()
}

impl Section {
    /// The sections, newest first, for a user whose clock is this far ahead of UTC.
    pub fn all(lines: impl IntoIterator<Item = Listing>, utc_offset_ms: i64) -> Vec<Self> {
        let mut all = BTreeMap::<_, Vec<Listing>>::new();
        for line in lines {
            let album = split_title(&line.title).0.map(str::to_owned);
            let day = || {
                moment(sealed_ms(line.image).saturating_add_signed(utc_offset_ms)).chars().take(10).collect()
            };
            all.entry((line.owner.clone(), album.is_some(), album.unwrap_or_else(day)))
                .or_default()
                .push(line);
        }
        let section = |((owner, is_album, name), mut photos): (_, Vec<Listing>)| {
            match is_album {
                // Photos without a name stay in the order in which they were added.
                true => photos.sort_by_cached_key(|line| (natural(&line.title), line.image)),
                false => photos.sort_by_key(|line| Reverse(line.image)),
            }
            let newest = photos.iter().map(|line| line.image).max()?;
            Some(Self { owner, name, is_album, photos, newest, is_one_photo: false })
        };
        let mut sections: Vec<Self> = all.into_iter().filter_map(section).collect();
        sections.sort_by_key(|section| Reverse(section.newest));
        sections
    }

    pub fn images(&self) -> Vec<ImageId> {
        self.photos.iter().map(|line| line.image).collect()
    }

    /// The name of a button of this section, for those who hear the page.
    pub fn spoken(&self, seen: &str) -> String {
        spoken(seen, &filled("happened.image", &[("title", &one_line(&self.name)), ("owner", &self.owner)]))
    }

    /// The section: its heading, what is said `about` it, its `actions`, some `notes`, and its `grid`.
    pub fn draw(&self, about: &Html, actions: &Html, notes: &Html, grid: &Html) -> Html {
        let Self { owner, name, is_album, .. } = self;
        let key = format!("{owner} {is_album} {name}");
        let day = html! { time datetime=(moment(sealed_ms(self.newest))) data-day { (moment(sealed_ms(self.newest))) } };
        let content = html! {
            div.heading {
                input.all type="checkbox" aria-label=(self.spoken(text("gallery.select")));
                div {
                    @if let ([photo], true) = (&self.photos[..], self.is_one_photo) {
                        h2 { (title(&photo.title)) }
                        p { span { (day) } (about) }
                    } @else {
                        h2 { @if *is_album { (one_line(name)) } @else { (day) } }
                        p { span { (photos(self.photos.len())) } @if *is_album { span { (day) } } (about) }
                    }
                }
                div.actions { (actions) }
            }
            (notes)
            (grid)
        };
        // With this, the script need not read a section again that has not changed.
        let version = blake3::hash(content.clone().into_string().as_bytes()).to_hex();
        let version: &str = &version[..16];
        html! {
            section.(hue(&key)) data-version=(version) data-parts=(key) data-owner=(owner) data-album=[is_album.then_some(name)] {
                (content)
            }
        }
    }

    /// The grid. `tile` draws a photo, which has this name. Its first element has to be a link or a button with the
    /// id of the image.
    pub fn grid(&self, tile: impl Fn(&Listing, &str) -> Html) -> Html {
        let named = |(number, line): (usize, &Listing)| match split_title(&line.title).1 {
            "" => tile(line, &filled("gallery.numbered", &[("number", &(number + 1))])),
            name => tile(line, &one_line(name)),
        };
        html! {
            @for (number, part) in self.photos.chunks(PART).enumerate() {
                ul.gallery.full[part.len() == PART] data-parts=(number) {
                    @for numbered in (number * PART..).zip(part) { (named(numbered)) }
                }
            }
        }
    }
}

/// The box with which a photo is selected.
pub fn selector(name: &str) -> Html {
    html! { input type="checkbox" aria-label=(spoken(text("gallery.select"), &name)); }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn photos_are_arranged_by_album_and_by_the_day_of_the_user() {
        const HOUR_MS: u64 = 3_600_000;
        let lines = [(1, "Trip › IMG_10"), (2, "Trip › IMG_9"), (22, "evening"), (23, "night")].map(
            |(hour, title)| Listing {
                image: ImageId(RequestId::new(hour * HOUR_MS, 0).0),
                owner: "anna".parse().unwrap(),
                length: 1,
                views_left: None,
                title: title.to_owned(),
            },
        );
        let arranged = |offset_ms| -> Vec<String> {
            let titles =
                |section: &Section| section.photos.iter().map(|line| line.title.clone()).collect::<Vec<_>>();
            let sections = Section::all(lines.clone(), offset_ms);
            sections
                .iter()
                .map(|section| format!("{}: {}", section.name, titles(section).join(", ")))
                .collect()
        };
        let trip = "Trip: Trip › IMG_9, Trip › IMG_10";
        assert_eq!(arranged(0), ["1970-01-01: night, evening", trip]);
        assert_eq!(arranged(HOUR_MS as i64), ["1970-01-02: night", "1970-01-01: evening", trip]);
    }
}
