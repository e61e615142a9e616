//! `veil request`, `requests`, `answer`, `approve` and `refuse`: requests for views.

use std::ffi::OsString;

use anyhow::Context;
use clap::{Args, value_parser};
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_directory::{AnswerRequest, AskForViews};
use veil_env::moment;
use veil_types::{ImageId, UserName, count_of};
use veil_user::{LoggedIn, QueuedChange};

use super::queue::submit;
use crate::cli::{
    args::{image::image_of, session::UserArgs},
    complain, say, say_json,
    terminal::escape::one_line,
};

/// Ask a user for views of their image.
///
/// The owner finds your request in their inbox, and you find the answer in yours (`veil inbox`). If you ask
/// again for the same image, the new request replaces the old one.
#[derive(Debug, Args)]
pub(crate) struct RequestArgs {
    /// The owner of the image.
    #[arg(value_name = "USER")]
    owner: UserName,
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The number of views.
    #[arg(long, value_parser = value_parser!(u32).range(1..))]
    views: u32,
    /// A message to the owner: at most 200 characters, on one line.
    #[arg(long, value_name = "TEXT", default_value = "")]
    note: String,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn request(args: RequestArgs) -> anyhow::Result<()> {
    let RequestArgs { owner, image, views, note, who } = args;
    let me = who.session().await?;
    let image = image_of(&me, &image, &owner).await?;
    me.ensure_belongs(image, &owner).await?;
    let asked = count_of(views, "view");
    let text = format!("asked for {asked} of {image}; the answer will be in your inbox");
    let json = json!({ "image": image.to_string(), "views": views });
    let ask = AskForViews { user: me.user.clone(), image, views, note };
    submit(&me, &who.cluster, QueuedChange::Ask(ask), text, json).await
}

/// List the unanswered requests for views of your images, or refuse them all.
#[derive(Debug, Args)]
pub(crate) struct RequestsArgs {
    /// Refuse all requests that are waiting.
    #[arg(long)]
    refuse_all: bool,
    /// Only requests of this user.
    #[arg(long, value_name = "USER")]
    from: Option<UserName>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn requests(args: RequestsArgs) -> anyhow::Result<()> {
    let RequestsArgs { refuse_all, from, who } = args;
    let me = who.logged_in().await?;
    if refuse_all {
        let refused = me.refuse_view_requests(from.as_ref(), complain).await?;
        let word = if refused == 1 { "request is" } else { "requests are" };
        return who.cluster.done(format_args!("{refused} {word} refused"), json!({ "refused": refused }));
    }
    let mut waiting = me.view_requests().await?;
    waiting.retain(|(_, user, _)| from.as_ref().is_none_or(|from| from == user));
    if who.cluster.json {
        say_json(&Value::from_iter(waiting.iter().map(|(image, user, ask)| {
            json!({
                "image": image.to_string(),
                "user": user.as_str(),
                "views": ask.views,
                "note": ask.note,
                "asked_ms": ask.asked_ms,
            })
        })))?;
        return Ok(());
    }
    if waiting.is_empty() {
        say("nobody asks for views")?;
    }
    for (image, user, ask) in waiting {
        let note = if ask.note.is_empty() { String::new() } else { format!(": {}", one_line(&ask.note)) };
        let (at, views) = (moment(ask.asked_ms), count_of(ask.views, "view"));
        say(format_args!("{at}  {image}  {user} asks for {views}{note}"))?;
    }
    Ok(())
}

/// Answer a request for views of your image.
///
/// You can grant another number than requested. It replaces the user's remaining views.
#[derive(Debug, Args)]
pub(crate) struct AnswerArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The user who asked.
    viewer: UserName,
    /// The new number of remaining views, or `refuse`.
    #[arg(value_name = "VIEWS|refuse", value_parser = parse_answer)]
    answer: Answered,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answered {
    Views(u32),
    Refused,
}

fn parse_answer(text: &str) -> Result<Answered, String> {
    match (veil_types::text::folded(text).as_str(), text.parse()) {
        ("refuse", _) => Ok(Answered::Refused),
        (_, Ok(views)) if views > 0 => Ok(Answered::Views(views)),
        _ => Err("expected a number of views from 1, or `refuse`".to_owned()),
    }
}

pub(crate) async fn answer(args: AnswerArgs) -> anyhow::Result<()> {
    let AnswerArgs { image, viewer, answer, who } = args;
    let views = match answer {
        Answered::Views(views) => Some(views),
        Answered::Refused => None,
    };
    let me = who.session().await?;
    let image = image_of(&me, &image, &me.user).await?;
    settle(&me, &who, image, viewer, views).await
}

/// Approve a request for views of your image.
#[derive(Debug, Args)]
pub(crate) struct ApproveArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The user who asked.
    viewer: UserName,
    /// The new number of remaining views. The default is what was asked for, or what the user has if that is more.
    #[arg(long, value_parser = value_parser!(u32).range(1..))]
    views: Option<u32>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn approve(args: ApproveArgs) -> anyhow::Result<()> {
    let ApproveArgs { image, viewer, views, who } = args;
    let me = who.session().await?;
    let image = image_of(&me, &image, &me.user).await?;
    super::album::ensure_single(&me, image, &viewer).await?;
    let views = match views {
        Some(views) => views,
        None => asked_for(&me, image, &viewer).await?,
    };
    settle(&me, &who, image, viewer, Some(views)).await
}

async fn asked_for(me: &LoggedIn, image: ImageId, viewer: &UserName) -> anyhow::Result<u32> {
    match me.views_after_approval(image, viewer).await {
        Err(error @ ClientError::Refused(_)) => Err(error.into()),
        asked => asked.context("what was asked for is not known: say how many --views to grant"),
    }
}

/// Refuse a request for views of your image. The user keeps the views that they have.
#[derive(Debug, Args)]
pub(crate) struct RefuseArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The user who asked.
    viewer: UserName,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn refuse(args: RefuseArgs) -> anyhow::Result<()> {
    let RefuseArgs { image, viewer, who } = args;
    let me = who.session().await?;
    let image = image_of(&me, &image, &me.user).await?;
    settle(&me, &who, image, viewer, None).await
}

/// Answers a request, with a number of views from now on or with a refusal.
async fn settle(
    me: &LoggedIn,
    who: &UserArgs,
    image: ImageId,
    user: UserName,
    views: Option<u32>,
) -> anyhow::Result<()> {
    let text = match views {
        Some(left) => format!("{user} has {} of {image} left", count_of(left, "view")),
        None => format!("{user} is refused views of {image}"),
    };
    let json = json!({ "image": image.to_string(), "viewer": user.as_str(), "views_left": views });
    let answer = AnswerRequest { owner: me.user.clone(), image, user, views };
    submit(me, &who.cluster, QueuedChange::Answer(answer), text, json).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_a_number_or_a_refusal() {
        assert_eq!(parse_answer("3"), Ok(Answered::Views(3)));
        assert_eq!(parse_answer("refuse"), Ok(Answered::Refused));
        for bad in ["0", "-1", "yes", ""] {
            assert!(parse_answer(bad).is_err(), "{bad}");
        }
    }
}
