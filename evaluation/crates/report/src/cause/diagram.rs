//! A sequence diagram, as SVG and as Mermaid.

use std::fmt::Write as _;

use maud::{Html, html};

/// The height of a row, and the width of a character, px.
const ROW: usize = 30;
const LETTER: usize = 8;
/// The least distance between two lifelines, px.
const MIN_GAP: usize = 150;

/// One row.
#[derive(Debug, PartialEq)]
pub(super) struct Step {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) text: String,
    pub(super) shape: Shape,
    /// The caller's port, if it is a request.
    pub(super) port: Option<u16>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Shape {
    Call,
    /// A message that a fault has hit.
    Broken,
    /// What a fault has done.
    Fault,
    Note,
}

#[derive(Debug)]
pub(crate) struct Diagram(pub(super) Vec<Step>);

impl Diagram {
    /// The members, and for each step the places of its ends among them.
    fn columns(&self) -> (Vec<&str>, Vec<[usize; 2]>) {
        let mut members = Vec::new();
        let mut place = |name| {
            members.iter().position(|known| *known == name).unwrap_or_else(|| {
                members.push(name);
                members.len() - 1
            })
        };
        let ends = self.0.iter().map(|step| [place(&*step.from), place(&*step.to)]).collect();
        (members, ends)
    }

    pub(crate) fn mermaid(&self) -> String {
        let (members, ends) = self.columns();
        let mut out = "sequenceDiagram\n".to_owned();
        // The raw text is read too, so it has the names. The suffix keeps them from being keywords.
        let id = |place: usize| {
            format!("{}_{place}", members[place].replace(|c: char| !c.is_ascii_alphabetic(), ""))
        };
        // Writing to a string cannot fail.
        for (place, name) in members.iter().enumerate() {
            let _ = writeln!(out, "    participant {} as {}", id(place), escaped(name));
        }
        for (Step { text, shape, .. }, ends) in self.0.iter().zip(ends) {
            let ([from, to], text) = (ends.map(id), escaped(text));
            let _ = match shape {
                Shape::Call => writeln!(out, "    {from}->>{to}: {text}"),
                Shape::Broken => writeln!(out, "    {from}--x{to}: {text}"),
                Shape::Fault | Shape::Note => writeln!(out, "    Note over {from},{to}: {text}"),
            };
        }
        out
    }

    pub(crate) fn svg(&self) -> Html {
        let (members, ends) = self.columns();
        let width_of = |text: &str| (text.chars().count() + 3) * LETTER;
        let arrows =
            self.0.iter().zip(&ends).filter(|(step, _)| matches!(step.shape, Shape::Call | Shape::Broken));
        let needs = arrows.map(|(step, [from, to])| width_of(&step.text) / from.abs_diff(*to).max(1));
        let gap = needs.chain(members.iter().map(|name| width_of(name))).fold(MIN_GAP, usize::max);
        let width = self.0.iter().map(|step| width_of(&step.text)).fold(gap * members.len(), usize::max);
        let (x, height) = (|place: usize| gap / 2 + place * gap, ROW * (self.0.len() + 2));
        html! {
            svg width=(width) viewBox=(format!("0 0 {width} {height}")) role="img" aria-label="The calls around the fault"
                style="max-width: 100%; min-width: 600px; font: 13px 'DejaVu Sans Mono', monospace" text-anchor="middle" {
                @for (place, name) in members.iter().enumerate() {
                    path d=(format!("M{} {ROW}V{height}", x(place))) stroke="var(--line)" stroke-width="2" {}
                    text x=(x(place)) y="20" font-weight="bold" fill="currentColor" { (name) }
                }
                @for (row, (step, [from, to])) in self.0.iter().zip(&ends).enumerate() {
                    @let half = width_of(&step.text) / 2;
                    (draw(step, [x(*from), x(*to)], x(*from).midpoint(x(*to)).clamp(half, width - half), half, ROW * (row + 2)))
                }
            }
        }
    }
}

/// Its text reaches `half` to each side of `middle`.
fn draw(
    Step { text, shape, .. }: &Step,
    [from, to]: [usize; 2],
    middle: usize,
    half: usize,
    y: usize,
) -> Html {
    let back = if from < to { -8 } else { 8 };
    let (ink, paper, line) = match shape {
        Shape::Call => ("text", "page", format!("M{from} {y}H{to}m{back} -4L{to} {y}l{back} 4")),
        Shape::Broken => (
            "fail-ink",
            "page",
            format!("M{from} {y}H{}m-5 -5l10 10m0 -10l-10 10", to.saturating_add_signed(back)),
        ),
        Shape::Fault => ("fail-ink", "fail-soft", String::new()),
        Shape::Note => ("quiet", "soft", String::new()),
    };
    html! {
        rect x=(middle - half + LETTER) y=(y - 21) width=(2 * (half - LETTER)) height="20" rx="3" fill={ "var(--" (paper) ")" } {}
        text x=(middle) y=(y - 7) fill={ "var(--" (ink) ")" } { (text) }
        @if !line.is_empty() { path d=(line) fill="none" stroke={ "var(--" (ink) ")" } {} }
    }
}

/// Text in which Mermaid finds no syntax.
fn escaped(text: &str) -> String {
    let shown = text.chars().map(|c| match c {
        _ if c.is_alphanumeric() || " */_.,:()-→×".contains(c) => c.to_string(),
        _ if c.is_control() => " ".to_owned(),
        _ => format!("#{};", u32::from(c)),
    });
    shown.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_both_formats() {
        let diagram = Diagram(vec![Step {
            from: "end".into(),
            to: "a-x".into(),
            text: "<b>;\n`".into(),
            port: None,
            shape: Shape::Call,
        }]);
        assert!(
            diagram.mermaid().ends_with("    end_0->>ax_1: #60;b#62;#59; #96;\n"),
            "{}",
            diagram.mermaid()
        );
        assert!(diagram.svg().into_string().contains("&lt;b&gt;"));
    }
}
