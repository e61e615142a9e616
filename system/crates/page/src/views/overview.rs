//! Shows one image, or a section of the user's own: who may view it, who has viewed it, and who has the files.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use axum::{
    extract::{Path, State},
    http::HeaderMap,
    response::Response,
};
use maud::{Html, html};
use veil_directory::{MAX_VIEWS, View};
use veil_peer::{Delivery, Library, deliveries, undelivered};
use veil_types::{ImageId, one_line};
use veil_user::{LoggedIn, Sharing, UserOrGroup, overview, split_title};

use super::{
    copies::{SecondCopies, sightings},
    for_me::Received,
    frame::{self, Tab},
    gallery::Section,
    inbox::Requests,
    mine::{grid, in_library, share_and_revoke},
    parts::{Icon, avatar, time},
    present::Present,
};
use crate::{
    app::App,
    problem::Problem,
    remembered::Remembered,
    words::{filled, listed, photos, spoken, text, title, views},
};

const DAY_MS: u64 = 24 * 3_600 * 1_000;
/// How many days the chart shows.
const DAYS: u64 = 14;
/// How many views are listed.
const LISTED: usize = 100;

pub async fn image(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    show(app, image, Tab::MINE, None).await
}

/// An image of somebody else.
pub async fn received(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    show(app, image, Tab::FOR_ME, None).await
}

/// The section that has an image.
pub async fn album(State(app): State<Arc<App>>, Path(image): Path<String>, head: HeaderMap) -> Response {
    let remembered = app.remembered(&head);
    show(app, image, Tab::MINE, Some(remembered)).await
}

async fn show(app: Arc<App>, image: String, tab: Tab, remembered: Option<Remembered>) -> Response {
    let shared = app.clone();
    frame::show(&app, tab, move |me| view(shared, me, image, remembered)).await
}

/// With `remembered`, shows the whole section.
async fn view(
    app: Arc<App>,
    me: LoggedIn,
    image: String,
    remembered: Option<Remembered>,
) -> Result<Html, Problem> {
    let image = image.parse::<ImageId>().map_err(Problem::bad)?;
    let library = Library::of(&me.home, &me.user)?;
    let (mut lines, is_answered) = match me.client.whole_list(me.user.clone()).timeout(me.timeout).await {
        Err(error) if error.is_unanswered() && library.exists() => (in_library(&me, &library)?, false),
        lines => (lines?, true),
    };
    let requests = if is_answered { Requests::of(&me, &lines).await? } else { Requests::default() };
    lines.retain(|line| remembered.is_some() || line.image == image);
    let mut sections = Section::all(lines, *app.access.utc_offset_ms.lock()).into_iter();
    let section = sections.find(|section| section.images().contains(&image));
    let section = section.ok_or_else(|| Problem::bad(text("image.gone")))?;
    let section = Section { is_one_photo: remembered.is_none(), ..section };
    if section.owner != me.user {
        return of_other(&app, &me, &section, image).await;
    }
    let sharing: Vec<Arc<Sharing>> = match &remembered {
        _ if !is_answered => Vec::new(),
        Some(remembered) => remembered.images(&me, &section.images()).await?.into_values().collect(),
        None => me.sharing(&[image]).await?.into_iter().map(Arc::new).collect(),
    };
    let viewers = match &sharing[..] {
        [] => grant_form(image, None, 1),
        [photo] if remembered.is_none() => viewers_of_one(&me, photo).await?,
        all => viewers_of_all(&me, all).await,
    };
    let seen_by = |image: ImageId| {
        let photo = &sharing[sharing.binary_search_by_key(&image, |photo| photo.details.image).ok()?];
        let opened: Vec<_> = overview([&**photo]).into_iter().filter(|(_, has)| has.opened > 0).collect();
        (!opened.is_empty())
            .then(|| filled("image.seen_by", &[("whom", &listed(opened.iter().map(|(whom, _)| whom)))]))
    };
    let is_shared = sharing.iter().flat_map(|photo| photo.grants()).any(|(_, grant)| grant.left > 0);
    let actions = html! {
        (share_and_revoke(&section, is_shared))
        form data-to="delete" data-images data-sure=(text("gallery.delete_sure")) data-then="mine" {
            button.danger { (Icon::DELETE) span { (text("gallery.delete")) } }
        }
    };
    let mut lacking = Vec::new();
    if is_shared && let Ok((found, true)) = undelivered::check(&me, Some(&section.images())).await {
        lacking = found;
    }
    let notes = html! {
        (requests.rows(Some(&section)))
        div.panels data-parts="panels" {
            div.panel {
                @if let [photo] = &sharing[..] && !photo.details.description.is_empty() { p { (one_line(&photo.details.description)) } }
                h3 { (text("image.viewers")) }
                (viewers)
                (super::undelivered::notes(&lacking))
            }
            @if is_answered { div.panel { h3 { (text("image.views")) } (last_views(&sharing)) } }
        }
    };
    let files = library.files()?;
    let copies = SecondCopies::of(&section, &sightings(&app, &me).await, &files).summary();
    let tiles = grid(&section, &library, &files, |image| requests.badge(image).or_else(|| seen_by(image)));
    Ok(
        html! { div.overview.single[remembered.is_none()] data-parts="overview" { (section.draw(&copies, &actions, &notes, &tiles)) } },
    )
}

/// What the user can do with somebody else's image.
async fn of_other(app: &App, me: &LoggedIn, section: &Section, image: ImageId) -> Result<Html, Problem> {
    let received = Received::of(app, me, &section.photos).await?;
    Ok(html! {
        div.overview.single data-parts="overview" {
            (received.draw(section))
            div.actions {
                @if received.is_here(image) {
                    a.button.cover href={ "cover/" (image) } data-said=(text("for_me.only_cover")) { (text("for_me.cover")) }
                    form data-to="delete" data-sure=(text("for_me.delete_sure")) data-then="for-me" {
                        input type="hidden" name="images" value=(serde_json::json!([image])) data-json;
                        button.danger { (text("for_me.delete")) }
                    }
                } @else {
                    form data-to="fetch" { input type="hidden" name="image" value=(image); button { (text("for_me.fetch")) } }
                }
            }
        }
    })
}

async fn viewers_of_one(me: &LoggedIn, photo: &Sharing) -> Result<Html, Problem> {
    let image = photo.details.image;
    let waiting =
        photo.details.grants.iter().filter(|(_, grant)| grant.left > 0).map(|(user, _)| user.clone());
    // Just after an election, the leader does not know yet who is online.
    let delivered = deliveries(&me.client, (&me.user, image), waiting, me.timeout).await?.unwrap_or_default();
    Ok(html! {
        @if photo.grants().next().is_none() { p.empty { (text("image.nobody")) } }
        ul.rows {
            @for (whom, grant) in photo.grants() {
                @let used = views(u32::try_from(grant.used).unwrap_or(u32::MAX));
                @let delivery = if let UserOrGroup::User(user) = &whom { delivered.get(user) } else { None };
                li {
                    (avatar(&whom.to_string()))
                    span { b { (whom) } " " (filled("image.used", &[("views", &used)])) small { (state(delivery)) } }
                    (grant_form(image, Some(&whom.to_string()), grant.left))
                }
            }
        }
    })
}

async fn viewers_of_all(me: &LoggedIn, all: &[Arc<Sharing>]) -> Html {
    let (viewers, present) = (overview(all.iter().map(Arc::as_ref)), Present::of(me).await);
    let access = me.access(&all.iter().map(|photo| photo.details.image).collect::<Vec<_>>()).await;
    let delivery = |whom: &UserOrGroup| {
        let UserOrGroup::User(user) = whom else { return None };
        let viewable =
            all.iter().filter(|photo| photo.grants().any(|(other, grant)| other == *whom && grant.left > 0));
        present.delivery(user, viewable.map(|photo| photo.details.image))
    };
    html! {
        @if viewers.is_empty() { p.empty { (text("image.nobody")) } }
        ul.rows {
            @for (whom, has) in &viewers {
                li {
                    (avatar(&whom.to_string()))
                    span {
                        b { (whom) } " " (filled("image.opened", &[("opened", &has.opened), ("photos", &photos(all.len()))]))
                        meter max=(all.len()) value=(has.opened) aria-hidden="true" {}
                        small {
                            @let viewable = access.as_ref().map_or(has.viewable, |access| access.photos_of(whom));
                            @if has.granted == 0 || (has.viewable == 0 && viewable > 0) { (text("image.through_group")) }
                            @else if viewable == 0 { (text("for_me.used_up")) }
                            @else { (filled("image.viewable", &[("photos", &photos(viewable))])) " " (state(delivery(whom).as_ref())) }
                        }
                    }
                    @if has.viewable > 0 {
                        form data-to="revoke" data-images {
                            input type="hidden" name="whom" value=(whom);
                            button aria-label=(spoken(text("gallery.revoke"), whom)) { (text("gallery.revoke")) }
                        }
                    }
                }
            }
        }
    }
}

/// How far the files are on their way to a viewer.
fn state(delivery: Option<&Delivery>) -> &'static str {
    match delivery {
        Some(Delivery::Arrived) => text("image.arrived"),
        Some(Delivery::Kept { .. }) => text("image.kept"),
        Some(Delivery::Online) => text("image.online"),
        Some(Delivery::Offline) => text("image.offline"),
        None => "",
    }
}

/// A form that sets the number of views that a user or group has left. Without `whom`, it has a field for the name.
fn grant_form(image: ImageId, whom: Option<&str>, left: u32) -> Html {
    let about = whom.unwrap_or(text("image.whom"));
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

fn last_views(all: &[Arc<Sharing>]) -> Html {
    let mut seen: Vec<(&View, &str)> = Vec::new();
    for photo in all {
        seen.extend(photo.views.iter().map(|view| (view, split_title(&photo.details.title).1)));
    }
    seen.sort_by_key(|(view, _)| Reverse(view.at_ms));
    let times: Vec<u64> = seen.iter().map(|(view, _)| view.at_ms).collect();
    html! {
        @if seen.is_empty() { p.empty { (text("image.unseen")) } } @else {
            (chart(&times))
            ul.rows.log tabindex="0" aria-label=(text("image.views")) {
                @for (view, name) in seen.iter().take(LISTED) { li { span { b { (view.viewer) } " " (title(name)) } (time(view.at_ms)) } }
            }
        }
    }
}

/// A chart of the views on each of the days up to the last one.
fn chart(times_ms: &[u64]) -> Html {
    let today = times_ms.iter().max().map_or(0, |at_ms| at_ms / DAY_MS);
    let mut days = BTreeMap::<u64, u64>::new();
    for at_ms in times_ms {
        *days.entry(today - at_ms / DAY_MS).or_default() += 1;
    }
    let most = days.values().max().copied().unwrap_or(1);
    html! {
        svg.chart viewBox={ "0 0 " (DAYS * 10) " 20" } preserveAspectRatio="none" role="img" aria-label=(text("image.chart")) {
            @for ago in 0..DAYS {
                @let height = (20 * days.get(&ago).unwrap_or(&0) / most).max(1);
                rect x=((DAYS - 1 - ago) * 10) y=(20 - height) width="9" height=(height) {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_has_a_bar_for_each_of_the_last_days() {
        let drawn = chart([100, 100, 99, 3].map(|day| day * DAY_MS + 5).as_slice()).into_string();
        assert_eq!(drawn.matches("height=\"1\"").count(), 12, "{drawn}");
        assert!(drawn.contains("<rect x=\"130\" y=\"0\" width=\"9\" height=\"20\">"), "{drawn}");
        assert!(drawn.contains("<rect x=\"120\" y=\"10\" width=\"9\" height=\"10\">"), "{drawn}");
    }
}
