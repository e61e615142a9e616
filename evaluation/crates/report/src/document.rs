//! Writes one description of a report as text for a terminal, as Markdown or as a page. All text is shown as text.

use loadgen_record::read::escape::{self, line};
use maud::{Html, html};

use crate::{figure::Figure, markdown::plain, page, table::Table, terminal};

/// The formats for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Text for a terminal.
    Terminal,
    /// For the summary of a CI job.
    Markdown,
    /// One file that opens offline.
    Html,
}

/// A report that is being written.
#[derive(Debug)]
pub struct Document {
    format: Format,
    out: String,
}

impl Document {
    /// Writes a report. Only a page has a place for the `title`, which is that of its window.
    pub fn write(format: Format, title: &str, content: impl FnOnce(&mut Self)) -> String {
        let mut document = Self { format, out: String::new() };
        content(&mut document);
        match format {
            Format::Html => page::page(title, &Html::from_already_escaped(document.out), None),
            Format::Terminal | Format::Markdown => document.out,
        }
    }

    /// Adds lines, after an empty one.
    fn block(&mut self, text: &str) {
        let gap = if self.out.is_empty() { "" } else { "\n" };
        self.out.extend([gap, text.trim_end_matches('\n'), "\n"]);
    }

    /// What only a page shows.
    pub fn html(&mut self, markup: &Html) {
        if self.format == Format::Html {
            self.out += &markup.clone().into_string();
        }
    }

    /// Plots, which only a page shows.
    pub fn figures(&mut self, figures: &[Figure]) {
        self.html(&html! { @for figure in figures { (page::inline(figure)) } });
    }

    /// A heading of level 1, 2 or 3.
    pub fn heading(&mut self, level: usize, text: &str) {
        match (self.format, level) {
            (Format::Terminal, _) => self.block(&line(text)),
            (Format::Markdown, _) => self.block(&format!("{} {}", "#".repeat(level), plain(text))),
            (Format::Html, 1) => self.html(&html! { h1 { (text) } }),
            (Format::Html, 2) => self.html(&page::heading(text)),
            (Format::Html, _) => self.html(&html! { h3 { (text) } }),
        }
    }

    /// A remark in a paragraph of its own.
    pub fn note(&mut self, text: &str) {
        match self.format {
            Format::Terminal => self.block(&line(text)),
            Format::Markdown => self.block(&plain(text)),
            Format::Html => self.html(&html! { p.quiet { (text) } }),
        }
    }

    /// A list that belongs to the heading above it.
    pub fn list(&mut self, items: &[String]) {
        match self.format {
            _ if items.is_empty() => {}
            Format::Terminal => self.out.extend(items.iter().map(|item| format!("  - {}\n", line(item)))),
            Format::Markdown => {
                self.block(&String::from_iter(items.iter().map(|item| format!("- {}\n", plain(item)))));
            }
            Format::Html => self.html(&html! { ul { @for item in items { li { (item) } } } }),
        }
    }

    /// A list that readers must not miss, unless it is empty.
    pub fn warning(&mut self, title: &str, items: &[String]) {
        match self.format {
            _ if items.is_empty() => return,
            Format::Terminal => self.block(&line(title)),
            Format::Markdown => self.block(&format!("**{}**", plain(title))),
            Format::Html => {
                self.out +=
                    &format!("<div class=\"warning\">{}", html! { p { b { (title) } } }.into_string());
            }
        }
        self.list(items);
        self.html(&Html::from_already_escaped_const("</div>"));
    }

    /// Lines of a log or a command, as they are.
    pub fn code(&mut self, lines: &[String]) {
        let text = || String::from_iter(lines.iter().map(|text| line(text) + "\n"));
        match self.format {
            Format::Terminal => self.block(&text()),
            Format::Markdown => self.block(&crate::markdown::block(lines)),
            Format::Html => self.html(&html! { pre { (text()) } }),
        }
    }

    /// A table. Screen readers announce the `label`.
    pub fn table(&mut self, label: &str, table: &Table) {
        match self.format {
            Format::Terminal => self.block(&table.text()),
            Format::Markdown => self.block(&table.markdown()),
            Format::Html => self.html(&table.html(label)),
        }
    }

    /// A table below a heading of level 3.
    pub fn titled(&mut self, title: &str, table: &Table) {
        if self.format == Format::Terminal {
            return self.block(&format!("{}\n{}", line(title), table.text()));
        }
        self.heading(3, title);
        self.table(title, table);
    }

    /// The answer to the report's question. A page has it as the title of its first plot.
    pub fn result(&mut self, text: &str) {
        match self.format {
            Format::Terminal => self.block(&terminal::labelled(&[("result", text.to_owned())])),
            Format::Markdown => self.note(&format!("Result: {text}.")),
            Format::Html => {}
        }
    }

    /// A part that readers open with a click. A terminal shows it open.
    pub fn folded(&mut self, summary: &str, content: impl FnOnce(&mut Self)) {
        if self.format == Format::Terminal {
            return content(self);
        }
        self.block(&format!("<details>{}", html! { summary { (line(summary)) } }.into_string()));
        content(self);
        self.block("</details>");
    }
}

/// JSON for scripts, without characters that a terminal would obey.
pub fn json(value: &serde_json::Value) -> String {
    escape::json(&format!("{value:#}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{Cell, Column};

    #[test]
    fn text_stays_text_in_every_part_and_format() {
        let text = "<i>|\u{1b}";
        let cells = [Cell::link(text, Some("a".to_owned())), Cell::interval(text, Some(text.to_owned()))];
        let table = Table::default().columns(Column::Number, [text; 2]).rows([cells]);
        for (format, shown, count) in [
            (Format::Terminal, "<i>|\u{fffd}", 11),
            (Format::Markdown, "&lt;i&gt;&#124;\u{fffd}", 12),
            (Format::Html, "&lt;i&gt;|\u{fffd}", 13),
        ] {
            let written = Document::write(format, text, |out| {
                out.heading(1, text);
                out.note(text);
                out.list(&[text.to_owned()]);
                out.warning(text, &[text.to_owned()]);
                out.result(text);
                out.folded("more", |out| out.titled(text, &table));
            });
            assert_eq!(written.matches(shown).count(), count, "{written}");
            assert!(!written.contains('\u{1b}') && (format == Format::Terminal || !written.contains("<i>")));
        }
    }
}
