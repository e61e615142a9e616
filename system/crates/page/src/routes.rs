//! The routes of the page.

use std::sync::Arc;

use axum::{
    Router,
    extract::DefaultBodyLimit,
    routing::{get, post},
};

use crate::{
    app::App,
    events,
    views::{
        account, cards, changes, choice, cluster, contacts, deleted, entrance::behind_entrance, for_me,
        inbox, keepers, mine, overview, people, seal, viewing,
    },
};

/// All pages and changes, behind the guard.
pub fn routes(app: Arc<App>) -> Router {
    let access = app.access.clone();
    let at = |path: &str| format!("{}{path}", access.folder());
    let router = Router::new()
        .route(&at("events"), get(events::events))
        .route(&at("mine"), get(mine::show))
        .route(&at("choose"), post(choice::choose).layer(DefaultBodyLimit::max(seal::MAX_REQUEST)))
        .route(&at("albums-with"), post(choice::albums_with).layer(DefaultBodyLimit::max(seal::MAX_REQUEST)))
        .route(&at("photo"), post(seal::photo).layer(DefaultBodyLimit::max(seal::MAX_REQUEST)))
        .route(&at("seal"), post(seal::seal).layer(DefaultBodyLimit::max(seal::MAX_REQUEST)))
        .route(&at("image/{image}"), get(overview::image))
        .route(&at("album/{image}"), get(overview::album))
        .route(&at("grant"), post(changes::grant))
        .route(&at("share"), post(changes::share))
        .route(&at("revoke"), post(changes::revoke))
        .route(&at("move"), post(changes::move_to_album))
        .route(&at("withdraw"), post(changes::withdraw))
        .route(&at("delete"), post(changes::delete))
        .route(&at("deleted"), get(deleted::show))
        .route(&at("undelete"), post(deleted::undelete))
        .route(&at("thumbnail/{image}"), get(cards::thumbnail_file))
        .route(&at("cover/{image}"), get(cards::cover_file))
        .route(&at("for-me"), get(for_me::show))
        .route(&at("for-me/{image}"), get(overview::received))
        .route(&at("view"), post(viewing::open))
        .route(&at("sample.avif"), get(viewing::sample))
        .route(&at("sitting"), post(viewing::sitting))
        .route(&at("picture/{address}"), get(viewing::picture))
        .route(&at("fetch"), post(viewing::fetch))
        .route(&at("request"), post(changes::request))
        .route(&at("ask"), post(changes::ask))
        .route(&at("people"), get(people::show))
        .route(&at("contacts"), get(contacts::suggest))
        .route(&at("keeper"), post(keepers::keeper))
        .route(&at("keep-for"), post(keepers::keep_for))
        .route(&at("group"), post(people::group))
        .route(&at("member"), post(people::member))
        .route(&at("rule"), post(people::rule))
        .route(&at("block"), post(people::block))
        .route(&at("invite"), post(people::invite))
        .route(&at("inbox"), get(inbox::show))
        .route(&at("answer"), post(inbox::answer))
        .route(&at("acknowledge"), post(inbox::acknowledge))
        .route(&at("cluster"), get(cluster::show))
        .route(&at("account"), get(account::show))
        .route(&at("pair"), post(account::pair))
        .route(&at("lock-out"), post(account::lock_out))
        .route(&at("recovery-code"), post(account::recovery_code))
        .route(&at("delete-account"), post(account::delete))
        .with_state(app);
    behind_entrance(router, &access)
}
