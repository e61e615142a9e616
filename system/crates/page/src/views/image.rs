//! Shows one of the user's own images: who may view it, who has viewed it, and who has the file.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json,
    extract::{Path, State},
    response::Response,
};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;
use veil_directory::{Grant, MAX_VIEWS, SetGrant, SetGroupGrant, View};
use veil_env::moment;
use veil_peer::{Delivery, Library, deliveries};
use veil_types::{ImageId, one_line};
use veil_user::{LoggedIn, QueuedChange};

use super::{
    cards::thumbnail,
    frame::{self, Tab},
    whom::Whom,
};
use crate::{
    app::App,
    problem::Problem,
    words::{filled, spoken, text, title, views},
};

const DAY_MS: u64 = 24 * 3_600 * 1_000;
/// How many days the chart shows.
const DAYS: u64 = 14;

pub async fn show(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    frame::show(&app, Tab::Mine, move |me| view(me, image)).await
}

async fn view(me: LoggedIn, image: String) -> Result<Markup, Problem> {
    let image = image.parse::<ImageId>().map_err(Problem::bad)?;
    let library = Library::of(&me.home, &me.user)?;
    let details = match me.client.image(me.user.clone(), image).timeout(me.timeout).await {
        Err(error) if error.is_unanswered() => {
            return without_cluster(&me, &library, image)?.ok_or_else(|| error.into());
        }
        details => details?,
    };
    let seen = me.client.views(me.user.clone(), image, None).timeout(me.timeout).await?;
    let seen: Vec<View> = seen.into_iter().map(|(_, view)| view).collect();
    let waiting = details.grants.iter().filter(|(_, grant)| grant.left > 0).map(|(user, _)| user.clone());
    // Just after an election, the leader does not know yet who is online.
    let delivered = deliveries(&me.client, (&me.user, image), waiting, me.timeout).await?.unwrap_or_default();
    let users = details.grants.iter().map(|(user, grant)| (user.to_string(), grant, delivered.get(user)));
    let groups = details.group_grants.iter().map(|(group, grant)| (format!("@{group}"), grant, None));
    let grants: Vec<_> = users.chain(groups).collect();
    Ok(html! {
        h2 { (title(&details.title)) }
        (thumbnail(&library, image))
        @if !details.description.is_empty() { p { (one_line(&details.description)) } }
        (open_form(image))
        h2 { (text("image.viewers")) }
        @if grants.is_empty() { p.empty { (text("image.nobody")) } }
        ul.rows {
            @for (whom, grant, delivery) in &grants {
                li {
                    span { b { (whom) } " " (filled("image.used", &[("views", &views(used(grant)))])) (state(*delivery)) }
                    (grant_form(image, Some(whom), grant.left))
                }
            }
        }
        h3 { (text("image.more")) }
        (grant_form(image, None, 1))
        h2 { (text("image.views")) }
        @if seen.is_empty() { p.empty { (text("image.unseen")) } } @else { (chart(&seen, text("image.chart"))) }
        ul.rows { @for view in &seen { li { (view.viewer) " " (time(view.at_ms)) } } }
        form data-to="withdraw" data-sure=(text("image.withdraw_sure")) data-then="mine" {
            input type="hidden" name="image" value=(image);
            button.danger { (text("image.withdraw")) }
        }
    })
}

/// What the user can do with one of their own images while the cluster does not answer. `None` if its file is not here.
fn without_cluster(me: &LoggedIn, library: &Library, image: ImageId) -> Result<Option<Markup>, Problem> {
    let items = if library.exists() { library.items()? } else { Vec::new() };
    let own = items.into_iter().find(|item| item.image == image && item.owner == me.user);
    Ok(own.map(|item| {
        html! {
            h2 { (title(item.title())) }
            (thumbnail(library, image))
            (open_form(image))
            h3 { (text("image.more")) }
            (grant_form(image, None, 1))
        }
    }))
}

fn open_form(image: ImageId) -> Markup {
    html! {
        form data-to="view" {
            input type="hidden" name="image" value=(image);
            button { (text("image.open")) }
        }
    }
}

fn used(grant: &Grant) -> u32 {
    u32::try_from(grant.used).unwrap_or(u32::MAX)
}

/// How far the file is on its way to a viewer.
pub fn state(delivery: Option<&Delivery>) -> Markup {
    let sentence = match delivery {
        Some(Delivery::Arrived) => text("image.arrived"),
        Some(Delivery::Kept { .. }) => text("image.kept"),
        Some(Delivery::Online) => text("image.online"),
        Some(Delivery::Offline) => text("image.offline"),
        None => "",
    };
    html! { @if !sentence.is_empty() { " " span.state { (sentence) } } }
}

/// A form that sets the number of views that a user or group has left. Without `whom`, it has a field for the name.
fn grant_form(image: ImageId, whom: Option<&str>, left: u32) -> Markup {
    let about = whom.unwrap_or(text("image.more"));
    html! {
        form data-to="grant" {
            input type="hidden" name="image" value=(image);
            @match whom {
                Some(whom) => { input type="hidden" name="whom" value=(whom); }
                None => { input name="whom" required spellcheck="false" aria-label=(text("image.whom")) placeholder=(text("image.example")); }
            }
            label { (text("image.left")) " " input name="views" type="number" min="0" max=(MAX_VIEWS) value=(left) required aria-label=(spoken(text("image.left"), &about)); }
            button aria-label=(spoken(text("image.save"), &about)) { (text("image.save")) }
        }
    }
}

/// A time, which the script formats for the user's locale.
pub fn time(at_ms: u64) -> Markup {
    let at = moment(at_ms);
    html! { time datetime=(at) { (at) } }
}

/// A chart of the views on each of the last days. The label describes it to users who cannot see it.
pub fn chart(seen: &[View], label: &str) -> Markup {
    let today = seen.iter().map(|view| view.at_ms / DAY_MS).max().unwrap_or_default();
    let mut days = BTreeMap::<u64, u64>::new();
    for view in seen {
        *days.entry(today - view.at_ms / DAY_MS).or_default() += 1;
    }
    let most = days.values().max().copied().unwrap_or_default().max(1);
    html! {
        svg.chart viewBox={ "0 0 " (DAYS * 10) " 40" } role="img" aria-label=(label) {
            @for (ago, count) in days.range(..DAYS) {
                @let height = 40 * count / most;
                rect x=((DAYS - 1 - ago) * 10) y=(40 - height) width="8" height=(height) {}
            }
        }
    }
}

/// The number of views that a user or group should have left.
#[derive(Deserialize)]
pub struct Given {
    image: ImageId,
    whom: String,
    views: u32,
}

pub async fn grant(State(app): State<Arc<App>>, Json(given): Json<Given>) -> Result<Json<Value>, Problem> {
    let (image, count, owner) = (given.image, given.views, app.user().clone());
    let done = filled("image.granted", &[("whom", &one_line(&given.whom)), ("views", &views(count))]);
    let change = match Whom::parse(&given.whom)? {
        Whom::User(viewer) => QueuedChange::Grant(SetGrant { owner, image, viewer, views: count }),
        Whom::Group(group) => QueuedChange::GroupGrant(SetGroupGrant { owner, image, group, views: count }),
    };
    app.submit(change, done).await
}

/// An image to be withdrawn.
#[derive(Deserialize)]
pub struct Withdrawn {
    image: ImageId,
}

pub async fn withdraw(
    State(app): State<Arc<App>>,
    Json(withdrawn): Json<Withdrawn>,
) -> Result<Json<Value>, Problem> {
    app.change(move |me| withdraw_one(me, withdrawn.image)).await
}

async fn withdraw_one(me: LoggedIn, image: ImageId) -> Result<String, Problem> {
    me.withdraw(image).await?;
    Library::of(&me.home, &me.user)?.forget_thumbnail(image)?;
    Ok(text("image.withdrawn").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_has_a_bar_for_each_day_with_views() {
        let at = |day: u64| View { viewer: "ben".parse().unwrap(), at_ms: day * DAY_MS + 5 };
        let drawn = chart(&[at(100), at(100), at(99), at(3)], "").into_string();
        assert_eq!(drawn.matches("<rect").count(), 2, "{drawn}");
        assert!(drawn.contains("<rect x=\"130\" y=\"0\" width=\"8\" height=\"40\">"), "{drawn}");
        assert!(drawn.contains("<rect x=\"120\" y=\"20\" width=\"8\" height=\"20\">"), "{drawn}");
    }
}
