//! Rows and cells for a terminal and for Markdown, in which text stays text.

use std::fmt::Write;

use loadgen_record::read::escape::line;

/// Cells in columns that are as wide as their widest cell. What does not fit 100 columns follows in further blocks.
pub fn table(rows: &[impl AsRef<[String]>]) -> String {
    let rows: Vec<Vec<String>> =
        rows.iter().map(|row| row.as_ref().iter().map(|cell| line(cell)).collect()).collect();
    indented(&loadgen_console::table::fitted(&rows, |_| false))
}

pub(crate) fn indented(lines: &[String]) -> String {
    Vec::from_iter(lines.iter().map(|text| format!("  {text}").trim_end().to_owned())).join("\n")
}

/// One row of a table. The cells are Markdown already.
pub fn row(out: &mut String, cells: &[String]) {
    let _ = writeln!(out, "| {} |", cells.join(" | "));
}

/// Text on one line, in which nothing is markup, a link, or the end of a cell.
pub fn plain(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut before = ' ';
    let text = line(text);
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        let in_word = before.is_alphanumeric() && rest.peek().is_some_and(|after| after.is_alphanumeric());
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            // As numeric references: a backslash before these characters is ambiguous.
            '|' | '\\' | '@' => out.push_str(&format!("&#{};", u32::from(c))),
            // An address would become a link automatically.
            ':' if rest.peek() == Some(&'/') => out.push_str("&#58;"),
            '.' if out.to_ascii_lowercase().ends_with("www") => out.push_str("&#46;"),
            '*' | '`' | '[' | ']' | '~' | '#' | '$' => out.extend(['\\', c]),
            '_' if !in_word => out.extend(['\\', c]),
            c => out.push(c),
        }
        before = c;
    }
    out
}
