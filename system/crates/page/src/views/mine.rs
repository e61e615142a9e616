//! The user's own photos.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use axum::{extract::State, http::HeaderMap, response::Response};
use maud::{Html, html};
use veil_directory::{Listing, extension::dump::Restores};
use veil_env::system_clock;
use veil_peer::{Library, about_file};
use veil_types::{ImageId, one_line};
use veil_user::{LoggedIn, Sharing, overview, split_title};

use super::{
    cards::preview_address,
    copies::{SecondCopies, sightings},
    frame::{self, Tab},
    gallery::{Section, selector},
    inbox::Requests,
    parts::{Icon, avatar, nothing_yet},
};
use crate::{
    app::App,
    problem::Problem,
    remembered::{NEWEST, Remembered},
    words::{filled, photos, text},
};

/// How many viewers the heading of a section names.
const NAMED: usize = 3;
/// How long the page says what was repeated after a restore, milliseconds.
const REPORT_MS: u64 = 7 * 24 * 3_600_000;

pub async fn show(State(app): State<Arc<App>>, head: HeaderMap) -> Response {
    let (remembered, shared) = (app.remembered(&head), app.clone());
    frame::show(&app, Tab::MINE, move |me| view(shared, me, remembered)).await
}

async fn view(app: Arc<App>, me: LoggedIn, remembered: Remembered) -> Result<Html, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    // Before the list, or a photo that is being sealed would seem to be withdrawn.
    let files = library.files()?;
    let (lines, requests, withdrawn) = match me.own_images().await {
        Ok(lines) => {
            let (requests, withdrawn) = (Requests::of(&me, &lines).await?, withdrawn(&app, &files, &lines));
            (lines, requests, withdrawn)
        }
        Err(error) if error.is_unanswered() && library.exists() => {
            (in_library(&me, &library)?, Requests::default(), Vec::new())
        }
        Err(error) => return Err(error.into()),
    };
    let (lost, withdrawn) = split_lost(&me, withdrawn).await;
    let report = me.journal().state().ok().and_then(|state| state.report);
    let report = report.filter(|(at_ms, _)| system_clock()().abs_diff(*at_ms) < REPORT_MS);
    let sections = Section::all(lines, *app.access.utc_offset_ms.lock());
    // Older sections show their viewers only on their own pages.
    let mut newest = Vec::new();
    for section in &sections {
        if newest.len() + section.photos.len() <= NEWEST && !app.news.is_away() {
            newest.extend(section.images());
        }
    }
    let copies = sightings(&app, &me).await;
    let known = remembered.images(&me, &newest).await.unwrap_or_default();
    Ok(html! {
        @if let Some((_, lines)) = report {
            div.note { div { strong { (text("mine.restored")) } @for line in lines { br; (line) } } }
        }
        @if let Some(progress) = app.news.returning() {
            p.note { label {
                (filled("mine.returning", &[("here", &progress.here), ("total", &progress.total), ("folder", &library.folder().display())])) " "
                progress value=(progress.here) max=(progress.total) {}
            } }
        }
        @if !lost.is_empty() {
            p.note { (filled("mine.lost", &[("photos", &photos(lost.len())), ("folder", &library.folder().display())])) }
        }
        @if !withdrawn.is_empty() {
            form.note data-to="delete" data-sure=(text("mine.withdrawn_sure")) {
                input type="hidden" name="images" value=(serde_json::json!(withdrawn)) data-json;
                span { (filled("mine.withdrawn", &[("photos", &photos(withdrawn.len()))])) }
                button { (text("gallery.delete")) }
            }
        }
        (super::undelivered::notes(&app.news.stuck()))
        (super::account::recovery_reminder(&app, &me).await)
        (super::deleted::link(&app, &me).await)
        @if sections.is_empty() {
            (nothing_yet(Icon::PHOTO, text("mine.none"), text("mine.advice"), &html! {
                button.primary type="button" data-choose="photos" { (text("mine.choose_photos")) }
                button type="button" data-choose="folder" { (text("mine.choose_folder")) }
            }))
        }
        @for section in &sections {
            @let sharing: Option<Vec<&Sharing>> = section.photos.iter().map(|line| known.get(&line.image).map(Arc::as_ref)).collect();
            (draw(section, sharing.as_deref(), &requests, &SecondCopies::of(section, &copies, &files), &library, &files))
        }
    })
}

/// The user's images as the library tells, for the time in which the cluster does not answer.
pub fn in_library(me: &LoggedIn, library: &Library) -> Result<Vec<Listing>, Problem> {
    let own = library.items()?.into_iter().filter(|item| item.owner == me.user);
    let line = |item: veil_peer::Item| {
        let (title, length) = (item.title().to_owned(), item.bytes());
        Listing { image: item.image, owner: item.owner, length, views_left: None, title }
    };
    Ok(own.map(line).collect())
}

/// The user's images that were withdrawn, perhaps on another device, and whose files are still here. They are not deleted
/// unasked: the cluster may have been restored from an old backup, and this device may have their keys.
fn withdrawn(app: &App, files: &BTreeMap<ImageId, PathBuf>, own: &[Listing]) -> Vec<ImageId> {
    let listed: BTreeSet<ImageId> = own.iter().map(|line| line.image).collect();
    let mut known = app.unlisted.lock();
    known.retain(|image, _| files.contains_key(image));
    let unlisted = files.iter().filter(|(image, _)| !listed.contains(image));
    let is_own = |path: &PathBuf| about_file(path).is_some_and(|(_, owner)| owner == *app.user());
    unlisted
        .filter(|(image, path)| *known.entry(**image).or_insert_with(|| is_own(path)))
        .map(|(image, _)| *image)
        .collect()
}

/// Splits images that the cluster does not know into those that a restore may have lost, and those that were withdrawn.
async fn split_lost(me: &LoggedIn, unknown: Vec<ImageId>) -> (Vec<ImageId>, Vec<ImageId>) {
    if unknown.is_empty() {
        return Default::default();
    }
    let restores = me.client.query(Restores).timeout(me.timeout).await.ok();
    let journal = me.journal();
    unknown.iter().partition(|image| !journal.is_withdrawn(**image, restores.as_deref()))
}

/// A section. `sharing` is that of its photos, if it is known.
fn draw(
    section: &Section,
    sharing: Option<&[&Sharing]>,
    requests: &Requests,
    copies: &SecondCopies<'_>,
    library: &Library,
    files: &BTreeMap<ImageId, PathBuf>,
) -> Html {
    let viewers = sharing.map(|photos| overview(photos.iter().copied()));
    let about = html! {
        @if let Some(viewers) = &viewers {
            @let shown: Vec<_> = viewers.iter().filter(|(_, has)| has.viewable + has.opened > 0).collect();
            @if shown.is_empty() { span { (text("mine.only_you")) } }
            @for (whom, has) in shown.iter().take(NAMED) {
                @let key = match (has.opened, has.viewable) { (0, _) => "mine.unopened", (_, 0) => "mine.opened_all_used", _ => "mine.opened" };
                span.viewer { (avatar(&whom.to_string())) (filled(key, &[("whom", whom), ("opened", &has.opened)])) }
            }
            @if shown.len() > NAMED { span { (filled("frame.and_more", &[("count", &(shown.len() - NAMED))])) } }
        }
        (copies.summary())
    };
    let actions = html! {
        a.button href={ "album/" (section.newest) } aria-label=(section.spoken(text("mine.overview"))) { (Icon::EYE) span { (text("mine.overview")) } }
        (share_and_revoke(section, viewers.is_none_or(|all| all.values().any(|has| has.viewable > 0))))
    };
    section.draw(
        &about,
        &actions,
        &requests.rows(Some(section)),
        &grid(section, library, files, |image| requests.badge(image).or_else(|| copies.badge(image))),
    )
}

/// The buttons that share all photos of a section, and take them back.
pub fn share_and_revoke(section: &Section, may_be_shared: bool) -> Html {
    html! {
        button type="button" data-open="share" aria-label=(section.spoken(text("gallery.share"))) { (Icon::SHARE) span { (text("gallery.share")) } }
        @if may_be_shared {
            form data-to="revoke" data-images data-sure=(text("gallery.revoke_sure")) {
                button aria-label=(section.spoken(text("gallery.revoke"))) { (Icon::BACK) span { (text("gallery.revoke")) } }
            }
        }
    }
}

/// The grid of the user's own photos, some of which have a `badge`.
pub fn grid(
    section: &Section,
    library: &Library,
    files: &BTreeMap<ImageId, PathBuf>,
    badge: impl Fn(ImageId) -> Option<String>,
) -> Html {
    let tiles = section.grid(|Listing { image, title, .. }, name| {
        // Every section has a "Photo 1".
        let file = split_title(title).1.is_empty().then(|| format!("{} - {name}", one_line(&section.name)));
        html! {
            li data-file=[file] {
                a href={ "image/" (image) } {
                    @if files.contains_key(image) {
                        img src=(preview_address(library, *image)) alt=(name) loading="lazy";
                    } @else {
                        b { (name) } small { (text("mine.not_here")) }
                    }
                    @if let Some(badge) = badge(*image) { span.badge { (badge) } }
                }
                (selector(name))
            }
        }
    });
    html! { div.grid data-parts="grid" { (tiles) } }
}
