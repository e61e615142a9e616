//! Shows a text as a QR code in the terminal.

use std::io::{IsTerminal, Write};

use qrcode::{EcLevel, QrCode, render::unicode::Dense1x2};
use veil_env::terminal;

use super::print::{Unprinted, put_with};

/// Black on white, whatever the colours of the terminal, because cameras expect this.
const COLOURS: &str = "\x1b[30;107m";
const PLAIN: &str = "\x1b[0m";

/// Prints a QR code, if standard output is a terminal that is wide enough.
pub(crate) fn show(text: &str) -> Result<(), Unprinted> {
    if !std::io::stdout().is_terminal() {
        return Ok(());
    }
    let Some(lines) = drawn(text, terminal::width()) else { return Ok(()) };
    put_with(|out| lines.iter().try_for_each(|line| writeln!(out, "{COLOURS}{line}{PLAIN}")))
}

/// The lines of the code, each character of which shows two dots. `None` if they are wider than `width`, or the text
/// is too long.
fn drawn(text: &str, width: usize) -> Option<Vec<String>> {
    // Capital letters make a smaller code.
    let code = QrCode::with_error_correction_level(text.to_ascii_uppercase(), EcLevel::L).ok()?;
    let drawing = code.render::<Dense1x2>().module_dimensions(1, 1).build();
    let lines: Vec<String> = drawing.lines().map(str::to_owned).collect();
    lines.iter().all(|line| line.chars().count() <= width).then_some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_drawn_where_there_is_room_for_it() {
        let text = format!("veil1{}", "q".repeat(160));
        let lines = drawn(&text, 80).unwrap();
        // 41 dots for 195 capital letters, and a margin of 4 on each side.
        assert_eq!((lines.len(), lines[0].chars().count()), (25, 49));
        // The marker in the corner, by which cameras find the code.
        assert!(lines[2].starts_with("    █▀▀▀▀▀█ ") && lines[5].starts_with("    ▀▀▀▀▀▀▀ "), "{lines:#?}");
        assert_eq!(drawn(&text, 48), None);
        assert_eq!(drawn(&"q".repeat(9_999), 9_999), None);
    }
}
