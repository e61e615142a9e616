//! Reads what people type and save: files, names, secrets and everyday spellings of numbers.

mod encoding;
pub mod quantity;
mod toml;

use unicode_normalization::UnicodeNormalization as _;

pub use self::{
    encoding::{NotText, decode, decode_lines, decode_lossy, decode_pem, line_to_append},
    toml::decode_toml,
};

/// The one form of all texts that look the same: accents are composed (NFC), typographic spaces, quotes and dashes are
/// ASCII, and there are no invisible characters, nor spaces at either end.
///
/// Keys are derived from this form of a secret, so it must never change.
pub fn normal(text: &str) -> String {
    let plain: String = text.chars().filter_map(plain).nfc().collect();
    plain.trim().to_owned()
}

/// The ASCII character that looks like this one, if there is one. `None` if it is invisible.
fn plain(c: char) -> Option<char> {
    Some(match c {
        '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}' => return None,
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => return None,
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => ' ',
        '\u{2018}'..='\u{201b}' => '\'',
        '\u{201c}'..='\u{201f}' => '"',
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        // The wide forms that East Asian keyboards type.
        '\u{ff01}'..='\u{ff5e}' => char::from((u32::from(c) - 0xfee0) as u8),
        _ => c,
    })
}

/// The [`normal`] form in lower case.
pub fn folded(text: &str) -> String {
    normal(text).to_lowercase()
}

/// The form in which keywords are compared: [`folded`], with `_` between words.
pub fn keyword(text: &str) -> String {
    folded(text).replace(['-', ' '], "_")
}

/// The items that a typed name means: those with exactly this name, or else those whose name looks the same, or else those
/// whose name only differs in case.
pub fn best_matches<T>(typed: &str, mut items: Vec<T>, name: impl Fn(&T) -> &str) -> Vec<T> {
    let forms: [fn(&str) -> String; 3] = [str::to_owned, normal, folded];
    for form in forms {
        let typed = form(typed);
        if items.iter().any(|item| form(name(item)) == typed) {
            items.retain(|item| form(name(item)) == typed);
            return items;
        }
    }
    Vec::new()
}

/// The form of a password or passphrase from which a new key is derived.
pub fn secret(typed: &str) -> String {
    Some(normal(typed)).filter(|normal| !normal.is_empty()).unwrap_or_else(|| typed.to_owned())
}

/// The distinct forms from which an existing key may have been derived, the likeliest first. Releases before 0.1.2 took a
/// secret as it came, and keyboards differ in whether they compose accents.
pub fn secret_forms(typed: &str) -> Vec<String> {
    let mut forms = vec![secret(typed)];
    for form in [typed.to_owned(), forms[0].nfd().collect()] {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_normal_form_is_held_still() {
        let typed = "\u{feff} Cafe\u{301}\u{a0}\u{201c}l\u{2019}e\u{200b}te\u{301}\u{201d} \u{2013} \u{ff11}\u{ff4b}\r";
        assert_eq!(normal(typed), "Caf\u{e9} \"l'et\u{e9}\" - 1k");
        // These look different from their plain relatives, or change how their neighbours look.
        for kept in ["x\u{b2}", "\u{fb01}", "\u{430}nna", "\u{1f469}\u{200d}\u{1f4bb}", "a  b"] {
            assert_eq!(normal(kept), kept);
        }
        assert_eq!(keyword(" Power-Cut"), "power_cut");
    }

    #[test]
    fn a_closer_match_wins() {
        let titles = vec!["Caf\u{e9}", "caf\u{e9}", "cafe\u{301}", "Beach"];
        let meant = |typed| best_matches(typed, titles.clone(), |title| title);
        assert_eq!(meant("cafe\u{301}"), ["cafe\u{301}"]);
        assert_eq!(meant("Cafe\u{301}"), ["Caf\u{e9}"]);
        assert_eq!(meant("beach"), ["Beach"]);
        assert_eq!(meant("CAF\u{c9}").len(), 3);
        assert!(meant("cafe").is_empty());
    }

    #[test]
    fn a_secret_is_tried_in_each_of_its_forms_once() {
        assert_eq!(secret_forms("open the door"), ["open the door"]);
        assert_eq!(secret_forms("\u{feff}caf\u{e9}"), ["caf\u{e9}", "\u{feff}caf\u{e9}", "cafe\u{301}"]);
        assert_eq!(secret_forms("  "), ["  "]);
    }
}
