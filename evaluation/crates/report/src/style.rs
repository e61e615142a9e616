//! The look of pages, and what browsers may do with them. Everything is in the page itself.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use ring::digest::{SHA256, digest};

use crate::figure::theme;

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
