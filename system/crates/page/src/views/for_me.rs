//! The photos of others that the user may view.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use axum::{extract::State, response::Response};
use maud::{Html, html};
use veil_directory::{Listing, extension::album::Ending};
use veil_env::{executor, network::Tcp};
use veil_peer::{Library, fetch_thumbnails};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, removed};

use super::{
    frame::{self, Tab},
    gallery::{Section, sealed_ms, selector},
    parts::{Icon, avatar, nothing_yet},
    present::Present,
    viewing::{offline, will_arrive},
};
use crate::{
    app::App,
    news::PageEvent,
    problem::Problem,
    words::{filled, spoken, text, views},
};

/// Minimum time between two requests for a thumbnail, milliseconds.
const MIN_PAUSE_MS: u64 = 2_000;

pub async fn show(State(app): State<Arc<App>>) -> Response {
    let shared = app.clone();
    frame::show(&app, Tab::FOR_ME, move |me| view(shared, me)).await
}

/// Fetches the thumbnails that owners share and that are missing here. The page then shows them.
async fn add_thumbnails(app: Arc<App>, lines: Vec<Listing>) {
    let shared = app.clone();
    if let Ok(true) = app.work(move |me| fetch_missing(shared, me, lines)).await {
        app.news.tell(PageEvent::Change);
    }
}

/// Returns whether there are new thumbnails. Most images have none, but that of a new one may not be made yet. So the pause
/// between two requests grows with the age of the image.
async fn fetch_missing(app: Arc<App>, me: LoggedIn, lines: Vec<Listing>) -> Result<bool, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    let now_ms = veil_env::system_clock()();
    let mut missing = BTreeMap::<&UserName, Vec<ImageId>>::new();
    for line in library.fetched_thumbnails().missing(&lines) {
        let mut asked_for = app.asked_for.lock();
        let next_ms = asked_for.entry(line.image).or_default();
        if *next_ms <= now_ms {
            *next_ms = now_ms + (now_ms.abs_diff(sealed_ms(line.image)) / 2).max(MIN_PAUSE_MS);
            missing.entry(&line.owner).or_default().push(line.image);
        }
    }
    for (owner, images) in &missing {
        let again = match fetch_thumbnails(&me, Arc::new(Tcp::default()), &library, owner, images).await {
            // Some of these thumbnails may be deleted again to make room.
            Ok(fetched) => fetched,
            // The owner may be online later.
            Err(_) => images.clone(),
        };
        for image in again {
            app.asked_for.lock().remove(&image);
        }
    }
    Ok(missing.into_values().flatten().any(|image| library.thumbnail(image).is_some()))
}

/// What this device knows about the photos of others.
pub struct Received<'a> {
    app: &'a App,
    me: &'a LoggedIn,
    library: Library,
    files: BTreeMap<ImageId, PathBuf>,
    /// The images for which a request waits.
    requested: BTreeSet<ImageId>,
    /// Why no views are left.
    endings: BTreeMap<ImageId, Ending>,
    present: Present,
}

async fn view(app: Arc<App>, me: LoggedIn) -> Result<Html, Problem> {
    let mut lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    lines.retain(|line| line.owner != me.user);
    let received = Received::of(&app, &me, &lines).await?;
    // Those that the user has deleted, and cannot open either.
    lines.retain(|line| {
        let is_deleted = || {
            !received.files.contains_key(&line.image) && received.library.manifest_file(line.image).exists()
        };
        line.views_left != Some(0) || !is_deleted()
    });
    let wanted =
        lines.iter().filter(|line| !received.present.misses(&line.owner) && received.will_have(line.image));
    executor::spawn(add_thumbnails(app.clone(), wanted.cloned().collect()));
    let sections = Section::all(lines, *app.access.utc_offset_ms.lock());
    Ok(html! {
        @if sections.is_empty() {
            (nothing_yet(Icon::LOCK, text("for_me.none"), text("for_me.advice"), &html! {
                a.button.primary href="people" { (text("people.invite")) }
            }))
        }
        @for section in &sections { (received.draw(section)) }
    })
}

impl<'a> Received<'a> {
    /// Also deletes the previews of those of these images of which no view is left.
    pub async fn of(app: &'a App, me: &'a LoggedIn, lines: &[Listing]) -> Result<Self, Problem> {
        let library = Library::of(&me.home, &me.user)?;
        let used_up = lines.iter().filter(|line| line.views_left == Some(0));
        let endings = me.endings(&used_up.clone().map(|line| line.image).collect::<Vec<_>>()).await;
        for path in used_up.filter_map(|line| library.fetched_thumbnails().find(line.image)) {
            removed(&path, |path| std::fs::remove_file(path))?;
        }
        if !app.requests.lock().is_empty() && me.queue().waiting()?.is_empty() {
            let asked_ms = veil_env::system_clock()();
            let (usage, _) = me.client.usage(me.user.clone()).timeout(me.timeout).await?;
            let notices = me.inbox().await?.notices.into_iter();
            let told: BTreeMap<_, _> =
                notices.filter_map(|(_, posted)| Some((posted.notice.image()?, posted.at_ms))).collect();
            app.requests.lock().retain(|_, request| {
                let waits = usage.requests > 0 || request.at_ms >= asked_ms;
                waits && told.get(&request.image).is_none_or(|at_ms| *at_ms < request.at_ms)
            });
        }
        let requested = app.requests.lock().keys().copied().collect();
        Ok(Self {
            app,
            me,
            files: library.files()?,
            library,
            requested,
            endings,
            present: Present::of(me).await,
        })
    }

    /// Whether the user has not deleted the file of an image.
    fn will_have(&self, image: ImageId) -> bool {
        self.is_here(image) || !self.library.manifest_file(image).exists()
    }

    pub fn is_here(&self, image: ImageId) -> bool {
        self.files.contains_key(&image)
    }

    pub fn draw(&self, section: &Section) -> Html {
        let Section { owner, photos, .. } = section;
        let viewable: Vec<ImageId> =
            photos.iter().filter(|line| line.views_left != Some(0)).map(|line| line.image).collect();
        let missing = viewable.iter().find(|image| !self.is_here(**image));
        let about =
            html! { span.viewer { (avatar(owner.as_str())) (filled("for_me.from", &[("owner", owner)])) } };
        let actions = html! {
            button type="button" data-open="ask" aria-label=(section.spoken(text("for_me.ask"))) { (Icon::ADD) span { (text("for_me.ask")) } }
            @if !viewable.is_empty() {
                button.primary type="button" data-first aria-label=(section.spoken(text("for_me.view"))) { (Icon::EYE) span { (text("for_me.view")) } }
            }
        };
        let notes = html! {
            @if let Some(image) = missing && self.present.misses(owner) {
                p.note { (offline(self.me, owner, will_arrive(&self.library, &self.app.news, *image))) }
            }
        };
        let tiles = section.grid(|line, name| self.tile(line, name));
        section.draw(
            &about,
            &actions,
            &notes,
            &html! { form.grid data-to="view" data-parts="grid" { (tiles) } },
        )
    }

    fn tile(&self, line: &Listing, name: &str) -> Html {
        let (image, left) = (line.image, line.views_left.unwrap_or(0));
        let state = match left {
            0 if self.endings.get(&image) == Some(&Ending::Revoked) => text("for_me.revoked").to_owned(),
            0 => text("for_me.used_up").to_owned(),
            left => filled("for_me.left", &[("views", &views(left))]),
        };
        let badge = match left > 0 && !self.is_here(image) {
            _ if self.requested.contains(&image) => Some(text("for_me.requested")),
            true if will_arrive(&self.library, &self.app.news, image) => Some(text("for_me.on_its_way")),
            true => Some(text("mine.not_here")),
            false => None,
        };
        let face = html! {
            span.ring aria-hidden="true" data-count=(left.min(999)) {}
            b { (name) }
            small { (line.owner) " · " (state) }
            @if let Some(badge) = badge { span.badge { (badge) } }
        };
        html! {
            li data-left=(left) {
                @if left == 0 {
                    a.spent href={ "for-me/" (image) } { (face) }
                } @else {
                    button.sealed name="image" value=(image) title=(spoken(text("for_me.view"), &name)) {
                        @if self.library.thumbnail(image).is_some() { img src={ "thumbnail/" (image) } alt="" loading="lazy"; }
                        (face)
                    }
                }
                (selector(name))
            }
        }
    }
}
