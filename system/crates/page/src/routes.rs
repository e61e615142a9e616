//! The routes of the page, and the files that it needs.

use std::sync::Arc;

use axum::{
    Router,
    extract::DefaultBodyLimit,
    http::header::CONTENT_TYPE,
    middleware::from_fn_with_state,
    response::IntoResponse,
    routing::{get, post},
};

use crate::{
    app::App,
    events,
    session::access::guard,
    views::{cards, cluster, entrance, for_me, image, inbox, mine, people, seal},
};

/// All pages and changes, behind the guard.
pub fn routes(app: Arc<App>) -> Router {
    let access = app.access.clone();
    let at = |path: &str| format!("{}{path}", access.folder());
    let router: Router = Router::new()
        .route(&at("open"), get(entrance::show))
        .route(&at("session"), post(entrance::enter))
        .route(&at("page.css"), get(style))
        .route(&at("page.js"), get(script))
        .route(&at("icon.svg"), get(icon))
        .route(&at("peer"), get(entrance::peer))
        .route(&at("events"), get(events::events))
        .route(&at("mine"), get(mine::show))
        .route(&at("seal"), post(seal::seal).layer(DefaultBodyLimit::max(seal::MAX_REQUEST)))
        .route(&at("image/{image}"), get(image::show))
        .route(&at("grant"), post(image::grant))
        .route(&at("withdraw"), post(image::withdraw))
        .route(&at("thumbnail/{image}"), get(cards::thumbnail_file))
        .route(&at("cover/{image}"), get(cards::cover_file))
        .route(&at("for-me"), get(for_me::show))
        .route(&at("view"), post(for_me::open))
        .route(&at("picture/{address}"), get(for_me::picture))
        .route(&at("fetch"), post(for_me::fetch))
        .route(&at("request"), post(for_me::request))
        .route(&at("people"), get(people::show))
        .route(&at("group"), post(people::group))
        .route(&at("member"), post(people::member))
        .route(&at("rule"), post(people::rule))
        .route(&at("block"), post(people::block))
        .route(&at("invite"), post(people::invite))
        .route(&at("inbox"), get(inbox::show))
        .route(&at("answer"), post(inbox::answer))
        .route(&at("acknowledge"), post(inbox::acknowledge))
        .route(&at("cluster"), get(cluster::show))
        .with_state(app);
    router.layer(from_fn_with_state(access.clone(), guard))
}

pub async fn style() -> impl IntoResponse {
    ([(CONTENT_TYPE, "text/css; charset=utf-8")], include_str!("assets/page.css"))
}

pub async fn script() -> impl IntoResponse {
    ([(CONTENT_TYPE, "text/javascript; charset=utf-8")], include_str!("assets/page.js"))
}

pub async fn icon() -> impl IntoResponse {
    ([(CONTENT_TYPE, "image/svg+xml")], include_str!("assets/icon.svg"))
}
