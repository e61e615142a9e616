//! The interactive part of `report.html`: panels with a common time axis, to hover and zoom. It is hidden until its
//! script runs.
//! The figures below show the same.

mod data;

use evaluation_analysis::assessment::Assessment;
use loadgen_record::read::RunDirectory;
use maud::{Html, html};

use self::data::{Data, Lasting};

/// The script that draws the section.
pub const SCRIPT: &str = include_str!("explorer.js");
/// Its buttons, with their labels.
const ACTIONS: [(&str, &str); 5] = [
    ("in", "Zoom in"),
    ("out", "Zoom out"),
    ("earlier", "Earlier"),
    ("later", "Later"),
    ("all", "Whole run"),
];

/// The section with its data.
pub fn render(run: &RunDirectory, assessment: &Assessment) -> Html {
    let data = Data::of(run, assessment);
    // It only has numbers and names of operations, which JSON can express, and which cannot end the element early.
    let json = serde_json::to_string(&data).unwrap_or_default().replace('<', "\\u003c");
    html! {
        section id="explore" hidden {
            // The section has the name that links lead to.
            h2 { "Explore" }
            div.controls {
                label for="explore-operation" { "Operation" }
                select id="explore-operation" {
                    @for operation in &data.operations { option { (operation.name) } }
                }
                @for (action, name) in ACTIONS { button type="button" data-action=(action) { (name) } }
            }
            p.quiet {
                "Point at a panel for its values, and drag over a time to zoom into it. With the keyboard: arrows, + and −, "
                "Home."
                @if !data.faults.is_empty() { " Click a fault for its metrics." }
            }
            @if let Some(caveat) = assessment.caveat { p.quiet { "Measured in a " (caveat) "." } }
            p { output id="explore-range" {} " " b id="explore-at" {} }
            div id="explore-panels" tabindex="0" role="group" aria-label="Panels over one time axis" {
                div id="explore-cursor" hidden {}
                div id="explore-selection" hidden {}
                div.lane id="explore-faults" hidden[data.faults.is_empty()] { @for (place, fault) in data.faults.iter().enumerate() {
                    a href={ "#fault-" (place) } aria-label=(fault.told) title=(fault.told) { (fault.label) }
                } }
                div.lane id="explore-anomalies" hidden[data.anomalies.is_empty()] {
                    @for episode in &data.anomalies { (span(episode)) }
                }
                div.lane id="explore-commands" hidden[data.commands.is_empty()] {
                    @for execution in &data.commands { (span(execution)) }
                }
                div.lane id="explore-leaders" hidden[data.leaders.is_empty()] {
                    @for leader in &data.leaders { (span(leader)) }
                }
            }
            script type="application/json" id="explore-data" { (Html::from_already_escaped(json)) }
        }
    }
}

fn span(leader: &Lasting) -> Html {
    html! { span title=(leader.told) { (leader.label) } }
}
