//! The user's keepers, and those for whom the user is one.

use std::{collections::BTreeSet, sync::Arc};

use axum::{Json, extract::State};
use futures_util::future::join_all;
use maud::{Html, html};
use serde::Deserialize;
use serde_json::Value;
use veil_directory::Listing;
use veil_peer::{Item, Library};
use veil_types::UserName;
use veil_user::{LoggedIn, Revocation, UserOrGroup, copies::Sighting};

use super::{
    copies::sightings,
    parts::{avatar, time},
    present::Present,
};
use crate::{
    app::App,
    problem::Problem,
    words::{filled, photos, spoken, text},
};

/// How many users are checked for having named this one. The cluster does not list them.
const CHECKED: usize = 32;

/// The panel with the user's keepers. `others` are suggested.
pub async fn of_user(
    app: &App,
    me: &LoggedIn,
    present: &Present,
    others: &[&UserName],
) -> Result<Html, Problem> {
    let (keepers, copies) = (me.keepers().await?, sightings(app, me).await);
    let own = if keepers.is_empty() { Vec::new() } else { me.own_images().await? };
    let mut stuck = app.news.stuck();
    stuck.retain(|one| copies.keepers.contains_key(&one.user));
    let members = copies.keepers.iter().filter(|(user, seen)| {
        held(seen, &own) > 0 && !keepers.contains(&UserOrGroup::User((*user).clone()))
    });
    Ok(html! {
        div.panel #keepers data-parts="keepers" {
            h2 { (text("keepers.heading")) }
            p { (text("keepers.about")) }
            ul.rows {
                @for keeper in &keepers {
                    @let about = match keeper {
                        UserOrGroup::User(user) => state(copies.keepers.get(user), present.has(user), &own),
                        UserOrGroup::Group(_) => html! { (text("keepers.group")) },
                    };
                    (row(&keeper.to_string(), &about, Some(&REMOVE)))
                }
                @for (user, seen) in members { (row(user.as_str(), &state(Some(seen), present.has(user), &own), None)) }
            }
            @if copies.in_backup == Some(false) && !copies.keepers.is_empty() { p { (text("keepers.no_backup")) } }
            (super::undelivered::notes(&stuck))
            (by_name("keeper", text("keepers.whom"), text("keepers.add")))
            datalist #others { @for user in others.iter().take(CHECKED) { option value=(user) {} } }
        }
    })
}

fn held(seen: &Sighting, own: &[Listing]) -> usize {
    own.iter().filter(|line| seen.images.contains(&line.image)).count()
}

/// What is known about a keeper's copies of the user's `own` photos.
fn state(seen: Option<&Sighting>, is_online: bool, own: &[Listing]) -> Html {
    let Some(seen) = seen else { return html! { (text("keepers.unseen")) } };
    let count = held(seen, own);
    html! {
        (filled(if is_online { "keepers.has" } else { "keepers.had" }, &[("count", &count), ("photos", &photos(own.len()))])) " "
        @if !is_online { (time(seen.at_ms)) }
        @else if seen.is_partial { (text("keepers.partial")) }
        @else if count < own.len() { (text("keepers.incomplete")) }
        @else if count > 0 && !seen.is_verified() { (text("keepers.unverified")) }
    }
}

/// The panel with those for whom the user keeps photos, and those of the `others` who ask for that.
pub async fn for_others(app: &App, me: &LoggedIn, others: &[&UserName]) -> Result<Html, Problem> {
    let agreed = me.home.keeps_for(&me.user)?;
    let mut by_option = BTreeSet::new();
    for whom in app.news.keep_for() {
        by_option.extend(match whom {
            UserOrGroup::User(user) => vec![user],
            UserOrGroup::Group(group) => {
                me.client.kept_members(me.user.clone(), group).timeout(me.timeout).await.unwrap_or_default()
            }
        });
    }
    let owners: BTreeSet<_> =
        agreed.iter().chain(&by_option).chain(others.iter().copied().take(CHECKED)).collect();
    let lists = join_all(owners.iter().map(|&owner| async move {
        me.client.kept(me.user.clone(), owner.clone(), None).timeout(me.timeout).await
    }));
    let is_keeper = !agreed.is_empty() || !by_option.is_empty();
    let items = if is_keeper { Library::of(&me.home, &me.user)?.items()? } else { Vec::new() };
    let mut rows = Vec::new();
    for (owner, list) in owners.iter().copied().zip(lists.await) {
        let (key, action) = match (!list?.is_empty(), agreed.contains(owner)) {
            _ if by_option.contains(owner) => ("keepers.by_option", None),
            (true, true) => ("keepers.keeping", Some(&STOP)),
            (false, true) => ("keepers.not_named", Some(&STOP)),
            (true, false) => ("keepers.asks", Some(&AGREE)),
            (false, false) => continue,
        };
        let sizes: Vec<u64> = items.iter().filter(|item| item.owner == *owner).map(Item::bytes).collect();
        let megabytes = sizes.iter().sum::<u64>().div_ceil(1_000_000);
        let about = filled(key, &[("photos", &photos(sizes.len())), ("megabytes", &megabytes)]);
        rows.push(row(owner.as_str(), &html! { (about) }, action));
    }
    Ok(html! {
        div.panel #keeping data-parts="keeping" {
            h2 { (text("keepers.for_others")) }
            p { (text("keepers.for_others_about")) }
            ul.rows { @for row in rows { (row) } }
            (by_name("keep-for", text("keepers.owner"), text("keepers.agree")))
        }
    })
}

/// A button in a row: its route, and the keys of its texts. Those that end something ask first.
struct Action {
    to: &'static str,
    name: &'static str,
    sure: Option<&'static str>,
}

const REMOVE: Action = Action { to: "keeper", name: "people.remove", sure: Some("keepers.remove_sure") };
const AGREE: Action = Action { to: "keep-for", name: "keepers.agree", sure: None };
const STOP: Action = Action { to: "keep-for", name: "keepers.stop", sure: Some("keepers.stop_sure") };

fn row(whom: &str, about: &Html, action: Option<&Action>) -> Html {
    html! {
        li {
            (avatar(whom))
            span { b { (whom) } small { (about) } }
            @if let Some(&Action { to, name, sure }) = action {
                form data-to=(to) data-sure=[sure.map(|key| filled(key, &[("whom", &whom)]))] {
                    input type="hidden" name="whom" value=(whom);
                    input type="hidden" name="remove" value=(sure.is_some()) data-json;
                    button.primary[sure.is_none()] aria-label=(spoken(text(name), &whom)) { (text(name)) }
                }
            }
        }
    }
}

fn by_name(to: &str, field: &str, button: &str) -> Html {
    html! {
        form data-to=(to) {
            input name="whom" required spellcheck="false" autocomplete="off" list="others" aria-label=(field) placeholder=(field);
            button { (button) }
        }
    }
}

/// Somebody to add to one of the lists, or to remove.
#[derive(Deserialize)]
pub struct Named {
    whom: String,
    #[serde(default)]
    remove: bool,
}

pub async fn keeper(State(app): State<Arc<App>>, Json(named): Json<Named>) -> Result<Json<Value>, Problem> {
    let whom: UserOrGroup = named.whom.trim().parse().map_err(Problem::bad)?;
    app.change_or_queue(named.remove.then(|| Revocation::Keeper(whom.clone())), async move |me| {
        me.set_keeper(&whom, !named.remove).await?;
        Ok(filled(if named.remove { "keepers.removed" } else { "keepers.added" }, &[("whom", &whom)]))
    })
    .await
}

pub async fn keep_for(State(app): State<Arc<App>>, Json(named): Json<Named>) -> Result<Json<Value>, Problem> {
    let owner = UserName::typed(&named.whom).map_err(Problem::bad)?;
    if owner == *app.user() {
        return Err(Problem::bad(text("keepers.oneself")));
    }
    app.change(async move |me| {
        let library = Library::of(&me.home, &me.user)?;
        me.home.set_keeps_for(&me.user, &owner, !named.remove)?;
        let key = if named.remove { "keepers.stopped" } else { "keepers.agreed" };
        Ok(filled(key, &[("whom", &owner), ("folder", &library.folder().display())]))
    })
    .await
}
