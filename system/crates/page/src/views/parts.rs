//! Small parts that several views have.

use maud::{Html, html};
use veil_env::moment;

/// A line drawing, as a path in a square of 24 units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Icon(&'static str);

impl Icon {
    pub const ACCOUNT: Self = Self("M12 12a4 4 0 1 0 0-8 4 4 0 0 0 0 8zM4 21a8 7 0 0 1 16 0");
    pub const ADD: Self = Self("M12 5v14M5 12h14");
    pub const ALBUM: Self = Self("M3 7a2 2 0 0 1 2-2h4l2 3h8a2 2 0 0 1 2 2v7a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z");
    pub const BACK: Self = Self("M9 14 4 9l5-5M4 9h10a6 6 0 0 1 0 12h-3");
    pub const CLOSE: Self = Self("M6 6l12 12M18 6 6 18");
    pub const CLUSTER: Self = Self("M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01");
    pub const DELETE: Self = Self("M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13");
    pub const EYE: Self =
        Self("M2 12s4-7 10-7 10 7 10 7-4 7-10 7S2 12 2 12zM12 15a3 3 0 1 0 0-6 3 3 0 0 0 0 6z");
    pub const INBOX: Self = Self("M6 10a6 6 0 0 1 12 0c0 5 2 7 2 7H4s2-2 2-7zM10 21h4");
    pub const LOCK: Self = Self("M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4");
    pub const NEXT: Self = Self("m9 5 7 7-7 7");
    pub const PEOPLE: Self = Self(
        "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM2 20a7 6 0 0 1 14 0M16 4.5a3.5 3.5 0 0 1 0 6M19 15a6 6 0 0 1 3 5",
    );
    pub const PHOTO: Self = Self(
        "M5 4h14a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V6a2 2 0 0 1 2-2zM3 17l6-6 9 9M14 16l3-3 4 4M16 8h.01",
    );
    pub const PREVIOUS: Self = Self("m15 5-7 7 7 7");
    pub const SEARCH: Self = Self("M11 18a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM21 21l-5-5");
    pub const SHARE: Self = Self("M12 15V3M8 7l4-4 4 4M5 12v8h14v-8");
}

impl maud::ToHtml for Icon {
    fn append_html_to(&self, output: &mut maud::Output) {
        output.push(html! { svg.icon viewBox="0 0 24 24" aria-hidden="true" { path d=(self.0) {} } });
    }
}

/// One of six classes for colours. A name always gets the same.
pub fn hue(name: &str) -> String {
    format!("hue{}", blake3::hash(name.as_bytes()).as_bytes()[0] % 6)
}

/// The first letter of a user's or a group's name in a circle.
pub fn avatar(name: &str) -> Html {
    let letter = name.trim_start_matches('@').chars().next().unwrap_or('?');
    html! { span.avatar.(hue(name)) aria-hidden="true" data-letter=(letter) {} }
}

/// A time, which the script formats for the user's locale.
pub fn time(at_ms: u64) -> Html {
    let at = moment(at_ms);
    html! { time datetime=(at) { (at) } }
}

/// What a view shows in place of an empty list.
pub fn nothing_yet(icon: Icon, heading: &str, advice: &str, actions: &Html) -> Html {
    html! {
        div.nothing {
            div.stack aria-hidden="true" { span.hue0 {} span.hue3 {} span.hue1 { (icon) } }
            h2 { (heading) }
            p { (advice) }
            div.actions { (actions) }
        }
    }
}
