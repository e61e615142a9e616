//! Shows the nodes of the cluster, and what the user's peer does.

use std::{sync::Arc, time::Duration};

use axum::{extract::State, response::Response};
use futures_util::future::join_all;
use maud::{Html, html};
use veil_election::balance::HealthSample;
use veil_types::one_line;
use veil_user::LoggedIn;

use super::{
    frame::{self, Tab},
    parts::time,
};
use crate::{
    app::App,
    happened::wanted,
    problem::Problem,
    words::{filled, text},
};

/// Time limit for a connection, which takes three round trips, and then for a node's answer.
const TIMEOUT: Duration = Duration::from_millis(1_500);

pub async fn show(State(app): State<Arc<App>>) -> Response {
    let events = app.news.events();
    frame::show(&app, Tab::CLUSTER, move |me| view(me, events)).await
}

async fn view(me: LoggedIn, events: Vec<(u64, String)>) -> Result<Html, Problem> {
    let nodes = me.client.nodes();
    let answers = join_all(nodes.iter().map(|address| me.client.node(address).status(TIMEOUT))).await;
    let mut waiting = Vec::from_iter(
        me.queue().waiting()?.iter().map(|one| (one.number, wanted(&one.change), one.since_ms)),
    );
    waiting.extend(
        me.queue().revocations()?.iter().map(|one| (one.number, one.change.to_string(), one.since_ms)),
    );
    waiting.sort();
    Ok(html! {
        div.panel {
            h2 { (text("cluster.nodes")) }
            ul.rows {
                @for (address, answer) in nodes.iter().zip(&answers) {
                    li {
                        span {
                            b { (address) } " "
                            @match answer {
                                Ok(status) => {
                                    @let leader = status.leadership.leader.as_ref();
                                    @if leader.is_some_and(|leader| leader.id == status.node) { (text("cluster.leads")) }
                                    @else { (text("cluster.follows")) }
                                    ", " (load(&status.health))
                                    @for alarm in &status.alarms { " " (filled("cluster.alarm", &[("reason", &one_line(&alarm.reason))])) }
                                }
                                Err(_) => { (text("cluster.silent")) }
                            }
                        }
                    }
                }
            }
        }
        @if !waiting.is_empty() {
            div.panel {
                h2 { (text("cluster.waiting")) }
                ul.rows { @for (_, change, since_ms) in &waiting { li { span { (change) small { (time(*since_ms)) } } } } }
            }
        }
        div.panel {
            h2 { (text("cluster.peer")) }
            ul.rows { @for (at_ms, event) in &events { li { span { (event) small { (time(*at_ms)) } } } } }
        }
    })
}

/// How busy the machine of a node is.
fn load(health: &HealthSample) -> String {
    let [cpu, memory] =
        [health.machine_cpu_percent, health.machine_memory_percent].map(|percent| percent.round() as u32);
    filled("cluster.load", &[("cpu", &cpu), ("memory", &memory)])
}
