//! Names for files that come from others.

use veil_types::{ImageId, is_unseen};

/// Maximum length of the title in a name, bytes. Some file systems limit names to 143 bytes, and partial files have
/// longer ones.
const MAX_TITLE: usize = 90;

/// The name for the file of an image. It only depends on the image's id and title, and is a plain name on every system,
/// whatever the title contains.
///
/// The id makes the name unique: titles that differ only in case or in the form of their characters give different
/// files. It also keeps the names of devices, such as `CON`, from standing alone.
pub fn file_name(image: ImageId, title: &str) -> String {
    let mut name = String::new();
    for word in title.split(|c| !is_plain(c)).filter(|word| !word.is_empty()) {
        let room = MAX_TITLE - name.len();
        let end = word.floor_char_boundary(room);
        name.push_str(&word[..end]);
        if end < word.len() || name.len() == MAX_TITLE {
            break;
        }
        name.push(' ');
    }
    // The name must not begin like a command-line option, or with a mark without its letter.
    let title = name.trim_end().trim_start_matches(|c: char| !c.is_alphanumeric());
    match title.is_empty() {
        true => format!("{image}.png"),
        false => format!("{title} {image}.png"),
    }
}

/// The image whose file has this [name](file_name).
pub fn image_in(name: &str) -> Option<ImageId> {
    name.strip_suffix(".png")?.rsplit(' ').next()?.parse().ok()
}

/// Whether a character is visible, and has no special meaning for any file system, shell or terminal. All others
/// separate words.
fn is_plain(c: char) -> bool {
    // Accents, and the scripts from Devanagari to Burmese, whose words need their marks.
    let is_mark = matches!(c, '\u{300}'..='\u{34e}' | '\u{350}'..='\u{36f}' | '\u{900}'..='\u{109f}');
    // Invisible letters.
    let is_filler = matches!(c, '\u{115f}' | '\u{1160}' | '\u{3164}' | '\u{ffa0}');
    (c.is_alphanumeric() || is_mark || matches!(c, '_' | '-')) && !is_filler && !is_unseen(c)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const IMAGE: ImageId = ImageId(0x1f);
    const ID: &str = "0000000000000000000000000000001f";

    #[test]
    fn a_title_keeps_its_words_and_loses_everything_else() {
        for (title, expected) in [
            ("Holiday in Åre", "Holiday in Åre "),
            ("größe_1-2", "größe_1-2 "),
            ("写真", "写真 "),
            ("हिन्दी", "हिन्दी "),
            ("cafe\u{301}", "cafe\u{301} "),
            ("", ""),
            (".", ""),
            ("..", ""),
            ("../../etc/passwd", "etc passwd "),
            ("/etc/passwd", "etc passwd "),
            (r"C:\Windows\system.ini", "C Windows system ini "),
            (r"\\server\share", "server share "),
            (".bashrc", "bashrc "),
            ("photo.jpg. . ", "photo jpg "),
            ("a:stream", "a stream "),
            ("two\nlines\0\u{1b}[31m", "two lines 31m "),
            ("gnp.\u{202e}exe", "gnp exe "),
            ("zero\u{200b}width\u{feff}\u{2060}\u{ad}", "zero width "),
            ("\u{3164}\u{115f}\u{34f}", ""),
            ("*?\"<>|$(rm)`;&'%", "rm "),
        ] {
            let name = file_name(IMAGE, title);
            assert_eq!((&name, image_in(&name)), (&format!("{expected}{ID}.png"), Some(IMAGE)), "{title:?}");
        }
        assert_eq!(file_name(IMAGE, "--help"), format!("help {ID}.png"));
        assert_eq!(image_in("photo.sealed.png"), None);
    }

    #[test]
    fn names_of_devices_are_those_of_files() {
        for device in ["CON", "nul", "COM1", "LPT9", "con.txt", "NUL."] {
            let name = file_name(IMAGE, device);
            let before_dot = name.split('.').next().unwrap();
            assert!(before_dot.len() > device.len() + 30, "{name}");
        }
    }

    #[test]
    fn titles_that_some_systems_take_for_equal_give_different_files() {
        for titles in [["Photo", "photo"], ["caf\u{e9}", "cafe\u{301}"], ["a/b", "a b"], ["ﬁ", "fi"]] {
            let names = [1, 2].map(|id| file_name(ImageId(id), titles[id as usize - 1]).to_lowercase());
            assert!(names[0][names[0].len() - 36..] != names[1][names[1].len() - 36..]);
        }
    }

    #[test]
    fn a_long_title_is_cut_between_characters() {
        for title in ["ä".repeat(1_000), "写 ".repeat(1_000), "a".repeat(89) + "ä"] {
            let name = file_name(IMAGE, &title);
            assert!(name.len() <= 90 + 1 + 32 + 4 && name.len() > 120, "{name}");
            assert!(!name.contains("  "));
        }
    }

    proptest! {
        #[test]
        fn every_title_gives_a_plain_name(title in any::<String>()) {
            let name = file_name(IMAGE, &title);
            let end = format!("{ID}.png");
            prop_assert!(name.ends_with(&end) && name.len() <= 127);
            prop_assert!(name.starts_with(char::is_alphanumeric));
            prop_assert!(!name.contains(|c: char| c.is_control() || r#"/\:*?"<>|"#.contains(c)));
            prop_assert_eq!(std::path::Path::new(&name).components().count(), 1);
        }
    }
}
