//! Changes of one or several images: sharing, taking back, asking for views, moving and deleting.

use std::{collections::BTreeSet, sync::Arc};

use axum::{Json, extract::State};
use serde::Deserialize;
use serde_json::Value;
use veil_directory::AskForViews;
use veil_env::system_clock;
use veil_peer::{DeleteError, Library, Loss, delete_images, withdraw_image};
use veil_types::ImageId;
use veil_user::{Album, AlbumName, Focus, QueuedChange, Remaining, Revocation, UserOrGroup};

use crate::{
    app::{App, Requested},
    problem::Problem,
    words::{filled, listed, photos, text, views, with_access},
};

type Answer = Result<Json<Value>, Problem>;

/// Reads users and groups that are separated by commas or spaces.
pub fn viewers(text: &str) -> Result<BTreeSet<UserOrGroup>, Problem> {
    let names = text.split([',', ' ']).filter(|name| !name.is_empty());
    names.map(|name| name.to_lowercase().parse().map_err(Problem::bad)).collect()
}

/// Reads the name of an album, if there is one.
pub fn album_named(text: &str) -> Result<Option<AlbumName>, Problem> {
    (!text.trim().is_empty()).then(|| text.parse().map_err(Problem::bad)).transpose()
}

/// The number of views that a user or group should have left of an image.
#[derive(Deserialize)]
pub struct Given {
    image: ImageId,
    whom: String,
    views: u32,
}

pub async fn grant(State(app): State<Arc<App>>, Json(given): Json<Given>) -> Answer {
    let whom: UserOrGroup = given.whom.trim().parse().map_err(Problem::bad)?;
    let done = filled("image.granted", &[("whom", &whom), ("views", &views(given.views))]);
    app.clone()
        .change(async move |me| app.submit(&me, vec![me.grant(given.image, &whom, given.views)], done).await)
        .await
}

/// Several images, and what the form for them contains.
#[derive(Deserialize)]
pub struct Selected {
    images: Vec<ImageId>,
    #[serde(default)]
    whom: String,
    #[serde(default)]
    views: u32,
    #[serde(default)]
    album: String,
    #[serde(default)]
    note: String,
}

pub async fn share(State(app): State<Arc<App>>, Json(form): Json<Selected>) -> Answer {
    let (all, images) = (viewers(&form.whom)?, form.images);
    if all.is_empty() {
        return Err(Problem::bad(text("gallery.nobody_named")));
    }
    let done = filled(
        "gallery.shared",
        &[("photos", &photos(images.len())), ("whom", &listed(&all)), ("views", &views(form.views))],
    );
    app.clone()
        .change(async move |me| {
            let grants =
                all.iter().flat_map(|whom| images.iter().map(|image| me.grant(*image, whom, form.views)));
            app.submit(&me, grants.collect(), done).await
        })
        .await
}

/// Takes images back from one user or group, or else from everybody.
pub async fn revoke(State(app): State<Arc<App>>, Json(form): Json<Selected>) -> Answer {
    let from: Option<UserOrGroup> =
        (!form.whom.is_empty()).then(|| form.whom.parse()).transpose().map_err(Problem::bad)?;
    let whom = from.as_ref().map_or_else(|| text("gallery.everybody").to_owned(), ToString::to_string);
    app.clone()
        .change_or_queue(Some(Revocation::Views(form.images.clone(), from.clone())), async move |me| {
            // A grant that waits in the queue has to be taken back, too.
            app.submit(&me, Vec::new(), String::new()).await?;
            let changes = me.revocations(&form.images, from.as_ref()).await?;
            let was_granted = !changes.is_empty();
            let done = |remaining: Option<&Remaining>| {
                let key = match (was_granted, remaining.is_none_or(|it| it.excludes(from.as_ref()))) {
                    (true, true) => "gallery.revoked",
                    (true, false) => "gallery.partly_revoked",
                    (false, true) => "gallery.not_shared",
                    (false, false) => "gallery.not_revoked",
                };
                filled(key, &[("photos", &photos(form.images.len())), ("whom", &whom)])
            };
            app.submit_for(&me, changes, &form.images, done).await
        })
        .await
}

pub async fn move_to_album(State(app): State<Arc<App>>, Json(form): Json<Selected>) -> Answer {
    let album = album_named(&form.album)?;
    app.change(async move |me| {
        me.move_to_album(&form.images, album.as_ref()).await?;
        let key = if album.is_some() { "gallery.moved" } else { "gallery.moved_out" };
        let done = filled(key, &[("photos", &photos(form.images.len())), ("album", &form.album.trim())]);
        Ok(with_access(done, &me.remaining(&form.images, Focus::default()).await))
    })
    .await
}

pub async fn delete(State(app): State<Arc<App>>, Json(form): Json<Selected>) -> Answer {
    form.images.iter().for_each(|image| app.pictures.forget(*image));
    app.change_or_queue(Some(Revocation::Withdraw(form.images.clone())), async move |me| {
        let withdrawn = match delete_images(&me, &form.images, false).await {
            // The user has confirmed these in the dialog.
            Err(DeleteError::LastCopies(losses))
                if losses.iter().all(|loss| matches!(loss, Loss::Kept(..))) =>
            {
                delete_images(&me, &form.images, true).await?
            }
            deleted => deleted?,
        };
        let key = if withdrawn > 0 { "gallery.deleted" } else { "for_me.deleted" };
        Ok(filled(key, &[("photos", &photos(form.images.len()))]))
    })
    .await
}

/// An image to be withdrawn. Its file stays.
#[derive(Deserialize)]
pub struct Withdrawn {
    image: ImageId,
}

pub async fn withdraw(State(app): State<Arc<App>>, Json(Withdrawn { image }): Json<Withdrawn>) -> Answer {
    app.change_or_queue(Some(Revocation::Withdraw(vec![image])), async move |me| {
        withdraw_image(&me, image, false).await?;
        Library::of(&me.home, &me.user)?.forget_thumbnail(image)?;
        Ok(text("image.withdrawn").to_owned())
    })
    .await
}

/// A request for more views of one image.
#[derive(Deserialize)]
pub struct Request {
    image: ImageId,
    owner: String,
    views: u32,
}

pub async fn request(State(app): State<Arc<App>>, Json(asked): Json<Request>) -> Answer {
    let Request { image, owner, views } = asked;
    let ask = QueuedChange::Ask(AskForViews { user: app.user().clone(), image, views, note: String::new() });
    let (done, at_ms) = (filled("for_me.asked", &[("owner", &owner)]), system_clock()());
    app.clone()
        .change(async move |me| {
            let message = app.submit(&me, vec![ask], done).await?;
            app.requests.lock().insert(image, Requested { image, at_ms });
            Ok(message)
        })
        .await
}

/// Asks for more views: once for each album that is selected as a whole, and once for each other image.
pub async fn ask(State(app): State<Arc<App>>, Json(form): Json<Selected>) -> Answer {
    let Selected { images, views, note, .. } = form;
    app.clone()
        .change(async move |me| {
            let (mut single, at_ms): (BTreeSet<ImageId>, _) =
                (images.into_iter().collect(), system_clock()());
            let lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
            let owners: BTreeSet<_> = lines
                .iter()
                .filter(|line| single.contains(&line.image))
                .map(|line| line.owner.clone())
                .collect();
            let (mut changes, mut requests) = (Vec::new(), Vec::new());
            for album in Album::all(lines) {
                let images = album.images();
                if images.len() > 1 && images.iter().all(|image| single.contains(image)) {
                    single.retain(|image| images.binary_search(image).is_err());
                    changes.extend(me.album_request(&album, views, &note));
                    requests
                        .extend(images.iter().map(|image| (*image, Requested { image: images[0], at_ms })));
                }
            }
            for image in single {
                changes.push(QueuedChange::Ask(AskForViews {
                    user: me.user.clone(),
                    image,
                    views,
                    note: note.clone(),
                }));
                requests.push((image, Requested { image, at_ms }));
            }
            let message =
                app.submit(&me, changes, filled("for_me.asked", &[("owner", &listed(&owners))])).await?;
            app.requests.lock().extend(requests);
            Ok(message)
        })
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_people_type_them() {
        assert_eq!(listed(viewers("Ben, @family carl,ben,").unwrap()), "ben, carl, @family");
        assert!(viewers(" ").unwrap().is_empty());
        assert!(viewers("ben, <b>").is_err());
    }
}
