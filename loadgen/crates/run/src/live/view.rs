//! Draws the run on a terminal.

use loadgen_console::table;
use loadgen_record::{EventKind, NodeSample, interval::Ended, quantity::thousands};
use loadgen_scenario::OutcomeKind;
use ratatui::{
    Frame,
    layout::{Constraint, Layout, Rect},
    style::{Color, Style, Stylize as _},
    text::{Line, Span},
    widgets::{LineGauge, Paragraph, Sparkline},
};

use super::model::{Model, Next, Second, short};

/// From this number of columns on, nodes and faults are shown beside the rates.
const WIDE: u16 = 100;
/// The width of the text before a sparkline.
const LABEL: u16 = 22;
/// The number of faults that are shown, latest first.
const FAULTS: usize = 4;
/// The same for the most frequent errors, and for operations.
const ERRORS: usize = 5;
const OPERATIONS: usize = 40;

impl Model {
    /// Draws everything for which there is room.
    pub(super) fn draw(&self, frame: &mut Frame<'_>) {
        let [head, body] = Layout::vertical([Constraint::Length(3), Constraint::Min(0)]).areas(frame.area());
        self.draw_head(frame, head);
        let mut system = paragraphs([self.nodes(), self.faults()]);
        let [mut top, mut rest] = Layout::vertical([Constraint::Length(6), Constraint::Min(0)]).areas(body);
        if body.width >= WIDE && !system.is_empty() {
            [top, rest] =
                Layout::vertical([Constraint::Length(6.max(system.len() as u16)), Constraint::Min(0)])
                    .areas(body);
            let [left, right] =
                Layout::horizontal([Constraint::Fill(1), Constraint::Fill(1)]).spacing(3).areas(top);
            frame.render_widget(Paragraph::new(std::mem::take(&mut system)), right);
            top = left;
        }
        self.draw_rates(frame, top);
        system.extend(paragraphs([self.errors(), self.requests()]));
        frame.render_widget(Paragraph::new(system), rest);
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
            ("throughput", format!("{}/s", last.answered), |second| second.answered, Color::Green),
            ("p50", p50, |second| second.p50.as_micros() as u64, Color::Cyan),
            ("p99", p99, |second| second.p99.as_micros() as u64, Color::Yellow),
        ];
        for (place, (name, value, of, colour)) in (0..).zip(rows) {
            let row = Rect { y: area.y + place, height: 1, ..area }.intersection(area);
            let [label, line] =
                Layout::horizontal([Constraint::Length(LABEL), Constraint::Min(0)]).areas(row);
            frame.render_widget(Line::from(format!("{name:<10}{value:>10}")), label);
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

    /// The figures of each operation so far.
    fn requests(&self) -> Vec<Line<'static>> {
        let mut rows = vec![["so far", "ok", "not ok", "p50", "p99", "limits"].map(str::to_owned)];
        let has_ended = |kind| self.total.count(|ended| ended.kind == kind) > 0;
        for (kind, limits) in self
            .operations
            .iter()
            .filter(|(kind, _)| has_ended(*kind) || self.load.flows.contains_key(kind))
            .take(OPERATIONS)
        {
            // The figures of whole flows are only known after the run.
            if self.load.flows.contains_key(kind) {
                rows.push([&format!("{}:", self.names.of(*kind)), "", "", "", "", limits].map(str::to_owned));
                continue;
            }
            let is_ok = |ended: &Ended| ended.outcome == OutcomeKind::Ok;
            let times = self.total.times_of(|ended| ended.kind == *kind && is_ok(ended));
            let [ok, not_ok] =
                [times.count(), self.total.count(|ended| ended.kind == *kind && !is_ok(ended))]
                    .map(thousands);
            let [p50, p99] = [0.5, 0.99].map(|q| times.quantile(q).map_or_else(|| "-".to_owned(), short));
            rows.push([self.names.of(*kind).to_owned(), ok, not_ok, p50, p99, limits.clone()]);
        }
        let mut lines = table::lines(&rows, |column| (1..rows[0].len() - 1).contains(&column)).into_iter();
        titled(lines.next().unwrap_or_default(), lines.map(Line::from))
    }

    /// The nodes that the run can measure, with the columns that their system has.
    fn nodes(&self) -> Vec<Line<'static>> {
        let width = self.nodes.keys().map(|id| self.label(*id).chars().count()).fold(4, usize::max);
        let has_terms = self.nodes.values().any(|node| node.term > 0);
        let role = if self.names_leader { "role      " } else { "" };
        let columns = format!("{role}{}    cpu   memory", if has_terms { " term  health" } else { "" });
        let rows = self.nodes.values().map(|node| {
            let mut spans = vec![Span::raw(format!("{:width$} ", self.label(node.node)))];
            if self.is_silent(node) {
                let silence = format!("no answer for {:.0} s", self.now.at.as_secs_f64() - node.at_s);
                spans.push(format!("{silence:0$}", columns.len()).red());
            } else {
                spans.extend(self.figures(node, has_terms));
            }
            spans.push(format!("  {}", self.active(node.node).join(", ")).red());
            Line::from(spans)
        });
        titled(format!("{:width$} {columns}", ""), rows)
    }

    fn figures(&self, node: &NodeSample, has_terms: bool) -> impl Iterator<Item = Span<'static>> {
        let NodeSample { cpu_percent, memory_bytes, health_score, term, .. } = node;
        let leader =
            if has_terms { node.leader } else { self.now.leadership.leader.as_ref().map(|leader| leader.id) };
        let role = self.names_leader.then(|| match leader {
            Some(leader) if leader == node.node => "leader    ".green().bold(),
            Some(_) => "follower  ".into(),
            None => "no leader ".yellow(),
        });
        let term = has_terms.then(|| format!("{term:>5}{health_score:>8.2}").into());
        let usage = format!("{cpu_percent:>5.0} %{:>6} MB", memory_bytes / 1_000_000);
        role.into_iter().chain(term).chain([usage.into()])
    }

    /// The last faults, and the next one.
    fn faults(&self) -> Vec<Line<'static>> {
        let shown = self.faults.iter().skip(self.faults.len().saturating_sub(FAULTS));
        let colour = |event: EventKind| if event == EventKind::Heal { Color::Green } else { Color::Red };
        let mut lines: Vec<_> = shown
            .map(|event| Line::from(self.words(event)).style(Style::new().fg(colour(event.event))))
            .collect();
        if let Some(Next { fault, wait }) = self.next_fault() {
            let when = match wait {
                Some(wait) => format!("in {} s", wait.as_secs() + 1),
                None => "as soon as possible".to_owned(),
            };
            let target = self.cluster.label(&fault.target);
            lines.push(Line::from(format!("next: {} of {target} {when}", fault.kind.name())));
        }
        lines
    }

    fn errors(&self) -> Vec<Line<'static>> {
        let mut errors: Vec<(&str, u64)> = self.total.errors.iter().collect();
        errors.sort_by_key(|(_, operations)| std::cmp::Reverse(*operations));
        let rows = errors.iter().map(|(reason, operations)| Line::from(format!("{operations:>7}  {reason}")));
        titled("not answered".to_owned(), rows.take(ERRORS))
    }
}

/// The rows under a head; nothing if there are none.
fn titled(head: String, rows: impl ExactSizeIterator<Item = Line<'static>>) -> Vec<Line<'static>> {
    (rows.len() > 0).then(|| Line::from(head.dim())).into_iter().chain(rows).collect()
}

/// Those that are not empty, each followed by a blank line.
fn paragraphs(all: [Vec<Line<'static>>; 2]) -> Vec<Line<'static>> {
    all.into_iter()
        .filter(|lines| !lines.is_empty())
        .flat_map(|lines| lines.into_iter().chain([Line::default()]))
        .collect()
}
