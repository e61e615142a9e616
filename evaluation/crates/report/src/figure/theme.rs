//! The colours of figures in style sheets, for bright and dark pages. An SVG refers to its colours by name, and on a
//! dark page a
//! rule replaces each of them.

use evaluation_drawing::palette::{self, Ink};
use loadgen_scenario::OutcomeKind;

pub(super) fn outcome_ink(kind: OutcomeKind) -> Ink {
    match kind {
        OutcomeKind::Ok => palette::SUCCEEDED,
        OutcomeKind::Failed => palette::FAILED,
        OutcomeKind::Unknown => palette::UNKNOWN,
        OutcomeKind::Shed => palette::SHED,
    }
}

/// The number of nodes with a colour of their own: `--node-0` and so on.
pub const NODES: usize = palette::NODES.len();

/// The background of figures on dark pages.
const PAPER: Ink = Ink { rgb: (21, 24, 28), alpha: 1.0 };
const TEXT: Ink = Ink { rgb: (228, 231, 235), alpha: 1.0 };
const QUIET: Ink = Ink { rgb: (163, 171, 181), alpha: 1.0 };
const GRID: Ink = Ink { rgb: (44, 49, 56), alpha: 1.0 };
const FRAME: Ink = Ink { rgb: (107, 115, 125), alpha: 1.0 };
/// From a few to many: the more, the brighter.
const HEAT: [Ink; palette::HEAT.len()] = [
    Ink { rgb: (22, 50, 62), alpha: 1.0 },
    Ink { rgb: (25, 74, 92), alpha: 1.0 },
    Ink { rgb: (34, 104, 128), alpha: 1.0 },
    Ink { rgb: (66, 142, 168), alpha: 1.0 },
    Ink { rgb: (124, 184, 204), alpha: 1.0 },
    Ink { rgb: (190, 226, 236), alpha: 1.0 },
];

/// A colour as CSS and SVG say it.
pub fn css(ink: Ink) -> String {
    let (r, g, b) = ink.rgb;
    format!("#{r:02X}{g:02X}{b:02X}")
}

/// The same colour, bright enough for lines and words on a dark page.
fn brighter(ink: Ink) -> Ink {
    let mix = |c: u8| c + (f64::from(255 - c) * 0.5) as u8;
    let (r, g, b) = ink.rgb;
    Ink { rgb: (mix(r), mix(g), mix(b)), alpha: ink.alpha }
}

/// The colours of lines, text and points, with their replacements on dark pages.
fn strokes() -> Vec<(Ink, Ink)> {
    let plain = [
        (palette::TEXT, TEXT),
        (palette::QUIET, QUIET),
        (palette::GRID, GRID),
        (palette::FRAME, FRAME),
        (palette::OTHERS, FRAME),
        (palette::ON_HEAT, PAPER),
    ];
    let own =
        [palette::P50, palette::P99, palette::FAULT_TEXT, palette::AFTER, palette::DOWNTIME, palette::FAILED];
    let coloured = own.into_iter().chain((0..palette::NODES.len()).map(palette::node)).chain(palette::RUNS);
    plain.into_iter().chain(coloured.map(|ink| (ink, brighter(ink)))).collect()
}

/// The rules that turn SVG figures dark.
pub fn dark_rules() -> String {
    let mut rules = String::new();
    let mut rule = |elements: &[&str], attribute: &str, from: Ink, to: Ink| {
        let selectors: Vec<String> = elements
            .iter()
            .map(|element| format!("figure svg {element}[{attribute}=\"{}\"]", css(from)))
            .collect();
        rules.push_str(&format!("{} {{ {attribute}: {}; }}\n", selectors.join(", "), css(to)));
    };
    rule(&["rect"], "fill", palette::PAPER, PAPER);
    rule(&["polyline", "line"], "stroke", palette::PAPER, PAPER);
    for (from, to) in strokes() {
        rule(&["text", "circle"], "fill", from, to);
        rule(&["polyline", "line"], "stroke", from, to);
    }
    let dark = [palette::DOWNTIME, palette::FAILED].map(|ink| (ink, brighter(ink)));
    for (from, to) in palette::HEAT.into_iter().zip(HEAT).chain(dark) {
        rule(&["rect", "polygon"], "fill", from, to);
    }
    rules
}

/// Colours by name, for parts that the page draws itself.
pub fn variables(dark: bool) -> String {
    let line = |ink| if dark { brighter(ink) } else { ink };
    let plain = |bright, dim| if dark { dim } else { bright };
    let mut named: Vec<(String, Ink)> = vec![
        ("paper".into(), plain(palette::PAPER, PAPER)),
        ("ink".into(), plain(palette::TEXT, TEXT)),
        ("label".into(), plain(palette::QUIET, QUIET)),
        ("grid".into(), plain(palette::GRID, GRID)),
        ("p50".into(), plain(palette::MEDIAN, TEXT)),
        ("p99".into(), line(palette::P99)),
        ("fault".into(), palette::FAULT),
    ];
    for kind in OutcomeKind::ALL {
        let ink = outcome_ink(kind);
        named.push((
            kind.name().to_owned(),
            if matches!(kind, OutcomeKind::Shed | OutcomeKind::Failed) { line(ink) } else { ink },
        ));
    }
    named
        .extend((0..palette::NODES.len()).map(|place| (format!("node-{place}"), line(palette::node(place)))));
    let heat = if dark { HEAT } else { palette::HEAT };
    named.extend(heat.into_iter().enumerate().map(|(level, ink)| (format!("heat-{level}"), ink)));
    named.into_iter().map(|(name, ink)| format!("--{name}: {}; ", css(ink))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_can_be_read_on_dark_pages() {
        let luminance = |ink: Ink| {
            let linear = |c: u8| (f64::from(c) / 255.0).powf(2.2);
            0.2126 * linear(ink.rgb.0) + 0.7152 * linear(ink.rgb.1) + 0.0722 * linear(ink.rgb.2)
        };
        for (from, to) in strokes() {
            let is_text = ![palette::GRID, palette::FRAME, palette::OTHERS, palette::ON_HEAT].contains(&from);
            let contrast = (luminance(to) + 0.05) / (luminance(PAPER) + 0.05);
            assert!(!is_text || contrast >= 4.5, "{from:?} becomes {to:?}, contrast {contrast:.1}");
        }
        assert!(dark_rules().contains("figure svg rect[fill=\"#FFFFFF\"] { fill: #15181C; }"));
    }
}
