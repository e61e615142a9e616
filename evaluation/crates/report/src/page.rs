//! The common parts of all pages: head, style, headings, tables, figures and marks.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use loadgen_record::read::escape;
use maud::{DOCTYPE, Html, html};
use ring::digest::{SHA256, digest};

use crate::figure::{Figure, theme};

/// A complete page that works offline, and also without its `script`.
pub fn page(title: &str, body: &Html, script: Option<&str>) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta http-equiv="Content-Security-Policy" content=(policy(script));
                title { (title) }
                style { (Html::from_already_escaped(sheet())) }
            }
            body {
                main { (body) }
                @if let Some(script) = script { script { (Html::from_already_escaped(script.to_owned())) } }
            }
        }
    };
    escape::lines(&page.into_string())
}

/// A heading that links can lead to: `What ran where` is `#what-ran-where`.
pub fn heading(text: &str) -> Html {
    html! { h2 id=(anchor(text)) { (text) } }
}

/// The anchor of a heading.
pub fn anchor(heading: &str) -> String {
    heading.to_lowercase().replace(' ', "-")
}

/// A figure as part of the page.
pub fn inline(figure: &Figure) -> Html {
    // HTML needs no namespace, and this file should not contain any address.
    let svg = figure.svg.replacen(" xmlns=\"http://www.w3.org/2000/svg\"", "", 1);
    html! {
        figure id={ "figure-" (figure.name) } {
            div.picture tabindex="0" role="img" aria-label=(figure.caption) { (Html::from_already_escaped(svg)) }
            figcaption { (figure.caption) }
        }
    }
}

/// A word with a symbol, so that its meaning does not depend on colour.
pub fn mark(class: &str, word: &str) -> Html {
    let sign = match class {
        "pass" => "✓",
        "fail" => "✗",
        "idle" => "–",
        _ => "?",
    };
    html! { span class={ "mark " (class) } { (sign) " " (word) } }
}

const CSS: &str = include_str!("style.css");

/// The style sheet, with the colours of figures.
pub fn sheet() -> String {
    let (bright, dark, figures) = (theme::variables(false), theme::variables(true), theme::dark_rules());
    format!(
        "{CSS}:root {{ {bright}}}\n@media screen and (prefers-color-scheme: dark) {{\n:root {{ {dark}}}\n{figures}}}\n"
    )
}

/// Tells browsers to load nothing, and to run nothing but `script`, if there is one.
pub fn policy(script: Option<&str>) -> String {
    let scripts = script.map_or_else(String::new, |script| {
        format!("; script-src 'sha256-{}'", STANDARD.encode(digest(&SHA256, script.as_bytes())))
    });
    format!("default-src 'none'; style-src 'unsafe-inline'{scripts}")
}
