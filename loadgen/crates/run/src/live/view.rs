//! Draws the run on a terminal.

use loadgen_record::{EventKind, NodeSample};
use loadgen_scenario::OutcomeKind;
use ratatui::{
    Frame,
    layout::{Constraint, Layout, Rect},
    style::{Color, Style, Stylize as _},
    text::{Line, Span},
    widgets::{LineGauge, Paragraph, Sparkline},
};

use super::model::{Model, Next, Second, words};

/// From this number of columns on, nodes and faults are shown beside the rates.
const WIDE: u16 = 100;
/// The width of the text before a sparkline.
const LABEL: u16 = 22;
/// The number of faults that are shown, latest first.
const FAULTS: usize = 4;

impl Model {
    /// Draws everything for which there is room.
    pub(super) fn draw(&self, frame: &mut Frame<'_>) {
        let [head, body] = Layout::vertical([Constraint::Length(3), Constraint::Min(0)]).areas(frame.area());
        self.draw_head(frame, head);
        let (rates, nodes, faults) = (6, 2 + self.nodes.len() as u16, self.faults().len() as u16 + 1);
        let errors = Constraint::Min(0);
        let [rates_area, nodes_area, faults_area, errors_area] = if body.width >= WIDE {
            let [left, right] =
                Layout::horizontal([Constraint::Fill(1), Constraint::Fill(1)]).spacing(3).areas(body);
            let [rates, errors] = Layout::vertical([Constraint::Length(rates), errors]).areas(left);
            let [nodes, faults] = Layout::vertical([nodes, faults].map(Constraint::Length)).areas(right);
            [rates, nodes, faults, errors]
        } else {
            let [rates, nodes, faults] = [rates, nodes, faults].map(Constraint::Length);
            Layout::vertical([rates, nodes, faults, errors]).areas(body)
        };
        self.draw_rates(frame, rates_area);
        frame.render_widget(Paragraph::new(self.nodes()), nodes_area);
        frame.render_widget(Paragraph::new(self.faults()), faults_area);
        frame.render_widget(Paragraph::new(self.errors()), errors_area);
    }

    fn draw_head(&self, frame: &mut Frame<'_>, area: Rect) {
        let [text, bar] = Layout::vertical([Constraint::Length(1), Constraint::Length(1)]).areas(area);
        let phase = Line::from(self.phase()).right_aligned();
        let room = usize::from(text.width).saturating_sub(phase.width() + 1);
        let name: String = self.name.chars().filter(|c| !veil_types::is_unprintable(*c)).take(room).collect();
        frame.render_widget(phase, text);
        frame.render_widget(Line::from(name.bold()), Rect { width: room as u16, ..text });
        let length = self.load.length().as_secs_f64().max(f64::MIN_POSITIVE);
        let passed = (self.now.at.as_secs_f64() / length).clamp(0.0, 1.0);
        frame.render_widget(LineGauge::default().filled_style(Color::Green).ratio(passed), bar);
    }

    /// Draws rates and latencies, each with a graph of the last seconds.
    fn draw_rates(&self, frame: &mut Frame<'_>, area: Rect) {
        let last = self.second();
        let [p50, p99] = last.latencies();
        type Row = (&'static str, String, fn(&Second) -> u64, Color);
        let rows: [Row; 3] = [
            ("answered", format!("{}/s", last.answered), |second| second.answered, Color::Green),
            ("p50", p50, |second| second.p50.as_micros() as u64, Color::Cyan),
            ("p99", p99, |second| second.p99.as_micros() as u64, Color::Yellow),
        ];
        for (place, (name, value, of, colour)) in (0..).zip(rows) {
            let row = Rect { y: area.y + place, height: 1, ..area }.intersection(area);
            let [label, line] =
                Layout::horizontal([Constraint::Length(LABEL), Constraint::Min(0)]).areas(row);
            frame.render_widget(Line::from(format!("{name:<9}{value:>11}")), label);
            let drawn = self.seconds.len().min(usize::from(line.width));
            let data = self.seconds.iter().skip(self.seconds.len() - drawn).map(of);
            frame.render_widget(Sparkline::default().data(data).style(Style::new().fg(colour)), line);
        }
        let counts = &self.now.counts;
        let lost = [OutcomeKind::Failed, OutcomeKind::Unknown, OutcomeKind::Shed]
            .map(|outcome| format!("{} {}", counts.ended(outcome), outcome.name()));
        let text = format!(
            "{} ok, {}, {} in flight",
            counts.ended(OutcomeKind::Ok),
            lost.join(", "),
            counts.in_flight
        );
        let row = Rect { y: area.y + 4, height: 1, ..area }.intersection(area);
        frame.render_widget(Line::from(text), row);
    }

    fn nodes(&self) -> Vec<Line<'static>> {
        let head =
            format!("{:<5}{:<10}{:>5}{:>8}{:>7}{:>9}", "node", "role", "term", "health", "cpu", "memory");
        let rows = self.nodes.values().map(|node| self.node(node));
        std::iter::once(Line::from(head.dim())).chain(rows).collect()
    }

    fn node(&self, node: &NodeSample) -> Line<'static> {
        let NodeSample { node: id, cpu_percent, memory_bytes, health_score, term, leader, .. } = node;
        let mut spans = vec![Span::raw(format!("{:<5}", format!("n{id}")))];
        if self.is_silent(node) {
            let silent = self.now.at.as_secs_f64() - node.at_s;
            spans.push(format!("{:<39}", format!("no answer for {silent:.0} s")).red());
        } else {
            let role = match leader {
                Some(leader) if leader == id => "leader".green().bold(),
                Some(_) => "follower".into(),
                None => "no leader".yellow(),
            };
            let width = role.width();
            spans.extend([role, " ".repeat(10_usize.saturating_sub(width)).into()]);
            let memory = format!("{} MB", memory_bytes / 1_000_000);
            spans.push(
                format!("{term:>5}{health_score:>8.2}{:>7}{memory:>9}", format!("{cpu_percent:.0} %")).into(),
            );
        }
        spans.push(format!("  {}", self.active(*id).join(", ")).red());
        Line::from(spans)
    }

    /// The last faults, and the next one.
    fn faults(&self) -> Vec<Line<'static>> {
        let shown = self.faults.iter().skip(self.faults.len().saturating_sub(FAULTS));
        let colour = |event: EventKind| if event == EventKind::Heal { Color::Green } else { Color::Red };
        let mut lines: Vec<_> = shown
            .map(|event| Line::from(words(event, &self.planned)).style(Style::new().fg(colour(event.event))))
            .collect();
        if let Some(Next { fault, wait }) = self.next_fault() {
            let when = match wait {
                Some(wait) => format!("in {} s", wait.as_secs() + 1),
                None => "as soon as possible".to_owned(),
            };
            lines.push(Line::from(format!("next: {} of {} {when}", fault.kind.name(), fault.target)));
        }
        lines
    }

    fn errors(&self) -> Vec<Line<'static>> {
        let mut errors: Vec<(&str, u64)> = self.total.errors.iter().collect();
        errors.sort_by_key(|(_, operations)| std::cmp::Reverse(*operations));
        let rows = errors.iter().map(|(reason, operations)| Line::from(format!("{operations:>7}  {reason}")));
        let head = (!errors.is_empty()).then(|| Line::from("not answered".dim()));
        head.into_iter().chain(rows).collect()
    }
}
