//! Notices, and requests that wait for an answer.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::{Json, extract::State, response::Response};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::Value;
use veil_directory::{Acknowledge, AnswerRequest, Ask, Listing, Notice};
use veil_types::{ImageId, UserName, one_line};
use veil_user::{
    Album, LoggedIn, NoticeGroup, QueuedChange, group_notices, requested_album, split_note, split_title,
};

use super::{
    frame::{self, Tab},
    gallery::Section,
    parts::{avatar, time},
    people::member_form,
};
use crate::{
    app::App,
    problem::Problem,
    words::{filled, listed, photos, spoken, text, title, views, with_count},
};

pub async fn show(State(app): State<Arc<App>>) -> Response {
    frame::show(&app, Tab::INBOX, view).await
}

async fn view(me: LoggedIn) -> Result<Html, Problem> {
    let (inbox, requests) = (me.inbox().await?, Requests::of(&me, &me.own_images().await?).await?);
    let mut groups = group_notices(&inbox.notices, &inbox.titles);
    // These are shown once, with their buttons.
    groups.retain(|group| !matches!(group.latest.notice, Notice::Requested { .. }));
    Ok(html! {
        div.panel {
            h2 { (text("inbox.requests")) }
            @if requests.0.is_empty() { p.empty { (text("inbox.no_requests")) } }
            (requests.rows(None))
        }
        div.panel {
            h2 { (text("inbox.notices")) }
            @if groups.is_empty() { p.empty { (text("inbox.none")) } }
            ul.rows {
                @for group in groups.iter().rev() {
                    @let notice = &group.latest.notice;
                    li {
                        @if let Some(sender) = notice.sender() { (avatar(sender.as_str())) }
                        span { (sentence(group, &inbox.titles)) small { (time(group.latest.at_ms)) } }
                        @match notice {
                            // The notice disappears when one of the admins has answered.
                            Notice::JoinRequested { group, user } => {
                                (member_form(group, user, "accept", text("people.accept")))
                                (member_form(group, user, "refuse", text("people.refuse")))
                            }
                            Notice::Granted { views_left: 1.., .. } | Notice::GrantedToGroup { views_left: 1.., .. } => {
                                a.button href="for-me" { (text("inbox.show")) }
                            }
                            _ => {}
                        }
                    }
                }
            }
            div.actions {
                @if let Some((last, _)) = inbox.notices.last() {
                    form data-to="acknowledge" {
                        input type="hidden" name="upto" value=(last) data-json;
                        button { (text("inbox.acknowledge")) }
                    }
                }
                // The script shows this button if the browser supports notifications, and the user was not asked yet.
                button #notify type="button" hidden { (text("inbox.notify")) }
            }
        }
    })
}

/// The requests for views that wait for the user, by image, each with the title of the image.
#[derive(Default)]
pub struct Requests(BTreeMap<ImageId, (String, Vec<(UserName, Ask)>)>);

impl Requests {
    /// `lines` are the user's images.
    pub async fn of(me: &LoggedIn, lines: &[Listing]) -> Result<Self, Problem> {
        let mut all = Self::default();
        for (image, user, ask) in me.view_requests().await? {
            all.0.entry(image).or_default().1.push((user, ask));
        }
        for line in lines {
            all.0.entry(line.image).and_modify(|(title, _)| title.clone_from(&line.title));
        }
        Ok(all)
    }

    /// Says who asks for this image alone.
    pub fn badge(&self, image: ImageId) -> Option<String> {
        let (title, asks) = self.0.get(&image)?;
        let users: Vec<_> = asks
            .iter()
            .filter(|(_, ask)| requested_album(title, ask).is_none())
            .map(|(user, _)| user)
            .collect();
        (!users.is_empty()).then(|| filled("inbox.badge", &[("users", &listed(users))]))
    }

    /// The requests with their buttons: those for a section, or else all.
    pub fn rows(&self, section: Option<&Section>) -> Html {
        let images: Option<BTreeSet<ImageId>> = section.map(|section| section.images().into_iter().collect());
        let meant: Vec<_> = self
            .0
            .iter()
            .filter(|(image, _)| images.as_ref().is_none_or(|all| all.contains(image)))
            .collect();
        html! {
            @if !meant.is_empty() {
                ul.rows.requests {
                    @for (image, (title, asks)) in meant {
                        @for (user, ask) in asks {
                            @let sentence = asks_for(user, ask.views, &ask.note, title);
                            @let (is_album, message) = split_note(&ask.note);
                            li {
                                img src={ "thumbnail/" (image) } alt="" loading="lazy";
                                span { (sentence) small { @if !message.is_empty() { q { (one_line(message)) } " " } (time(ask.asked_ms)) } }
                                div.actions {
                                    (answer_form(*image, user, Some(ask.views), is_album, &sentence))
                                    (answer_form(*image, user, None, is_album, &sentence))
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// A request for the image with this title as text.
fn asks_for(user: &UserName, count: u32, note: &str, of: &str) -> String {
    let what = match (split_note(note), split_title(of)) {
        ((true, _), (Some(album), _)) => filled("inbox.each_photo", &[("album", &one_line(album))]),
        _ => format!("\"{}\"", title(of)),
    };
    filled("inbox.asks", &[("user", user), ("views", &views(count)), ("image", &what)])
}

/// A form that grants views, or refuses them if there is no number. `asks` is the request in words.
fn answer_form(image: ImageId, user: &UserName, views: Option<u32>, is_album: bool, asks: &str) -> Html {
    let answer = text(if views.is_some() { "inbox.grant" } else { "inbox.refuse" });
    html! {
        form data-to="answer" {
            input type="hidden" name="image" value=(image);
            input type="hidden" name="user" value=(user);
            @if is_album { input type="hidden" name="is_album" value="true" data-json; }
            @if let Some(views) = views { input type="hidden" name="views" value=(views) data-json; }
            button.primary[views.is_some()] aria-label=(spoken(answer, &asks)) { (answer) }
        }
    }
}

/// Notices as text.
pub fn sentence(notices: &NoticeGroup<'_>, titles: &BTreeMap<ImageId, String>) -> String {
    let notice = &notices.latest.notice;
    let of = notice.image().and_then(|image| titles.get(&image)).map_or("", String::as_str);
    let image = match (notices.photos, notices.album) {
        (1, _) if !of.is_empty() => format!("\"{}\"", title(of)),
        (count, Some(album)) => {
            filled("inbox.photos_in", &[("photos", &photos(count)), ("album", &one_line(album))])
        }
        (count, None) => photos(count),
    };
    match notice {
        Notice::Requested { user, views: count, note, .. } => asks_for(user, *count, note, of),
        Notice::Granted { owner, views_left: 0, .. } => {
            filled("inbox.taken_back", &[("owner", owner), ("image", &image)])
        }
        Notice::Granted { owner, views_left, .. } => {
            filled("inbox.granted", &[("owner", owner), ("views", &views(*views_left)), ("image", &image)])
        }
        Notice::GrantedToGroup { owner, group, views_left: 0, .. } => {
            filled("inbox.group_taken_back", &[("owner", owner), ("group", group), ("image", &image)])
        }
        Notice::GrantedToGroup { owner, group, views_left, .. } => filled(
            "inbox.group_granted",
            &[("owner", owner), ("group", group), ("views", &views(*views_left)), ("image", &image)],
        ),
        Notice::Refused { owner, .. } => {
            // The request may have been for the whole album.
            let image = notices.album.map_or(image, |album| format!("\"{}\"", one_line(album)));
            filled("inbox.refused", &[("owner", owner), ("image", &image)])
        }
        Notice::Withdrawn { owner, .. } => filled("inbox.withdrawn", &[("owner", owner), ("image", &image)]),
        Notice::JoinRequested { group, user } => {
            filled("inbox.asks_to_join", &[("user", user), ("group", group)])
        }
        Notice::Joined { group } => filled("inbox.joined", &[("group", group)]),
        Notice::JoinRefused { group } => filled("inbox.join_refused", &[("group", group)]),
        Notice::Removed { group } => filled("inbox.removed", &[("group", group)]),
        Notice::NowAdmin { group } => filled("inbox.now_admin", &[("group", group)]),
    }
}

/// An answer to a request for views.
#[derive(Deserialize)]
pub struct AnswerForm {
    image: ImageId,
    user: UserName,
    /// Without a number, the request is refused.
    views: Option<u32>,
    /// Whether the request is for an album. Without the cluster, it is not known which photos that covers.
    #[serde(default)]
    is_album: bool,
}

pub async fn answer(
    State(app): State<Arc<App>>,
    Json(answer): Json<AnswerForm>,
) -> Result<Json<Value>, Problem> {
    let AnswerForm { image, user, views: count, is_album } = answer;
    app.clone()
        .change(async move |me| {
            let alone = AnswerRequest { owner: me.user.clone(), image, user: user.clone(), views: count };
            let (changes, taken_back, uncertain) = match count {
                None => (vec![QueuedChange::Answer(alone)], 0, 0),
                Some(_) => match me.approval(image, &user, count).await {
                    Ok(approval) => (approval.changes, approval.taken_back, approval.uncertain),
                    Err(error) if error.is_unanswered() && !is_album => {
                        (vec![QueuedChange::Answer(alone)], 0, 0)
                    }
                    Err(error) => return Err(error.into()),
                },
            };
            let done = match changes.as_slice() {
                [QueuedChange::Answer(AnswerRequest { views: None, .. })] => {
                    filled("inbox.denied", &[("user", &user)])
                }
                [QueuedChange::Answer(AnswerRequest { views: Some(left), .. })] => {
                    filled("inbox.answered", &[("user", &user), ("views", &views(*left))])
                }
                all => {
                    let granted = all.iter().filter_map(QueuedChange::granted_image).count();
                    filled("inbox.approved", &[("user", &user), ("photos", &photos(granted))])
                }
            };
            let done =
                with_count(with_count(done, "inbox.left_out", taken_back), "inbox.uncertain", uncertain);
            // Without the cluster, the answer is queued, and nothing is confirmed.
            let lines = if is_album { me.own_images().await.unwrap_or_default() } else { Vec::new() };
            let images = Album::with(image, lines).map(|album| album.images()).unwrap_or_default();
            app.submit_for(&me, changes, &images, |_| done).await
        })
        .await
}

/// Notices that the user has read.
#[derive(Deserialize)]
pub struct Read {
    upto: u64,
}

pub async fn acknowledge(
    State(app): State<Arc<App>>,
    Json(read): Json<Read>,
) -> Result<Json<Value>, Problem> {
    app.change(move |me| acknowledge_upto(me, read.upto)).await
}

async fn acknowledge_upto(me: LoggedIn, upto: u64) -> Result<String, Problem> {
    me.client.acknowledge(Acknowledge { user: me.user.clone(), upto }).timeout(me.timeout).await?;
    Ok(text("inbox.acknowledged").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_names_who_what_and_how_many() {
        let (image, owner) = (ImageId(1), "anna".parse().unwrap());
        let titles = BTreeMap::from([(image, "Lake\u{202e}".to_owned())]);
        let granted = Notice::Granted { image, owner, views_left: 2 };
        let latest = &veil_directory::Posted { at_ms: 0, notice: granted, known: true };
        let description = |photos, album| sentence(&NoticeGroup { latest, photos, album }, &titles);
        assert_eq!(description(1, None), "anna gave you 2 views of \"Lake\\u{202e}\".");
        assert_eq!(description(20, Some("Trip")), "anna gave you 2 views of 20 photos in \"Trip\".");
    }
}
