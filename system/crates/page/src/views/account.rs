//! The user's devices and recovery code, and the end of the account.

use std::sync::Arc;

use axum::{Extension, Json, extract::State, response::Response};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use veil_client::Credential;
use veil_directory::extension::device::ListedDevice;
use veil_env::executor;
use veil_peer::{DeleteError, Remnant};
use veil_types::one_line;
use veil_user::{DeviceList, LockOutPlan, LoggedIn, Revocation, short_id};

use super::{
    frame::{self, Tab},
    parts::time,
};
use crate::{
    app::{App, Closed},
    problem::Problem,
    words::{filled, listed, text},
};

pub async fn show(State(app): State<Arc<App>>) -> Response {
    frame::show(&app, Tab::ACCOUNT, view).await
}

async fn view(me: LoggedIn) -> Result<Html, Problem> {
    let devices = me.devices().await?;
    Ok(html! {
        div.panel data-parts="devices" {
            h2 { (text("account.devices")) }
            ul.rows {
                @for device in &devices.account.devices { (row(&devices, device)) }
                @for made_ms in &devices.account.pairing_codes {
                    li { span { b { (text("account.open_code")) } small { (text("account.since")) " " (time(*made_ms)) } } }
                }
            }
            p { (text("account.unlisted")) " " code { "veil devices lock-out --others" } }
            p { (text("account.pair_about")) }
            form data-to="pair" { button.primary { (text("account.pair")) } }
            div #invitation {}
        }
        @if let Some(has_code) = devices.account.has_recovery_code {
            div.panel data-parts="recovery" {
                h2 { (text("account.recovery")) }
                p { (text(if has_code { "account.has_recovery" } else { "account.no_recovery" })) }
                p { (text("account.recovery_about")) }
                form data-to="recovery-code" data-sure=[has_code.then(|| text("account.recovery_sure"))] {
                    button.primary[!has_code] { (text("account.make_recovery")) }
                }
                div #recovery {}
            }
        }
        div.panel {
            h2 { (text("account.delete")) }
            p { (text("account.delete_about")) }
            @for (whom, count) in veil_peer::kept_for_others(&me, |_| true) {
                p { b { (filled("account.delete_kept", &[("photos", &crate::words::photos(count)), ("whom", &whom)])) } }
            }
            form data-to="delete-account" data-sure=(text("account.delete_sure")) {
                input name="name" required autocomplete="off" spellcheck="false" aria-label=(text("account.confirm")) placeholder=(text("account.confirm"));
                button.danger { (text("account.delete")) }
            }
        }
    })
}

fn row(devices: &DeviceList, device: &ListedDevice) -> Html {
    html! {
        li {
            span {
                b { (name(device)) }
                @if device.id == devices.own { " " (text("account.this_one")) }
                @if device.sessions.is_empty() { " " (text("account.logged_out")) }
                small { (text("account.since")) " " (time(device.record.added_ms)) }
            }
            @if device.id != devices.own {
                form data-to="lock-out" data-sure=(describe("account.lock_out_sure", device, &devices.without(device.id))) {
                    input type="hidden" name="device" value=(device.id.to_string());
                    button.danger { (text("account.lock_out")) }
                }
            }
        }
    }
}

fn name(device: &ListedDevice) -> String {
    format!("{} {}", one_line(&device.record.name), short_id(device.id))
}

/// A sentence about a lock-out, and what it means for the other devices.
fn describe(key: &'static str, lost: &ListedDevice, plan: &LockOutPlan) -> String {
    let mut sentences = vec![filled(key, &[("device", &name(lost))])];
    for (key, devices) in [("account.kept", &plan.kept), ("account.unpaired", &plan.unpaired)] {
        if !devices.is_empty() {
            sentences.push(filled(key, &[("devices", &listed(devices.iter().map(name)))]));
        }
    }
    sentences.join(" ")
}

/// The id of the device to lock out.
#[derive(Deserialize)]
pub struct Lost {
    device: String,
}

pub async fn lock_out(State(app): State<Arc<App>>, Json(lost): Json<Lost>) -> Result<Json<Value>, Problem> {
    app.change_or_queue(Some(Revocation::Device(Some(lost.device.clone()))), async move |me| {
        let devices = me.devices().await?;
        let lost = devices.others().find(|device| device.id.to_string() == lost.device);
        let lost = lost.ok_or_else(|| Problem::bad(text("account.no_device")))?;
        let plan = devices.without(lost.id);
        me.lock_out(&plan).await?;
        Ok(describe("account.locked_out", lost, &plan))
    })
    .await
}

/// Offers a recovery code to a user who has neither that nor a password.
pub async fn recovery_reminder(app: &App, me: &LoggedIn) -> Html {
    let is_at_risk = |DeviceList { account, .. }| {
        account.has_recovery_code == Some(false) && account.has_password == Some(false)
    };
    let is_due = !app.news.is_away() && me.devices().await.is_ok_and(is_at_risk);
    html! {
        @if is_due {
            p.reminder { (text("account.no_recovery")) " " a href="account" { (text("account.make_recovery")) } }
        }
    }
}

/// Makes a recovery code.
pub async fn recovery_code(State(app): State<Arc<App>>) -> Result<Json<Value>, Problem> {
    let authority = app.authority.ok_or_else(|| Problem::bad(text("people.no_authority")))?;
    let code = app
        .work(async move |me| me.recovery_code(authority).await?.to_text().map_err(Problem::broken))
        .await?;
    Ok(Json(
        json!({ "said": text("account.recovery_made"), "recovery": to_copy(text("account.keep"), &code) }),
    ))
}

fn to_copy(advice: &str, code: &str) -> String {
    let drawn = html! {
        p { (advice) }
        p { code { (code) } }
        button type="button" data-copy=(code) { (text("people.copy")) }
    };
    drawn.into_string()
}

/// Makes a pairing code.
pub async fn pair(State(app): State<Arc<App>>) -> Result<Json<Value>, Problem> {
    let authority = app.authority.ok_or_else(|| Problem::bad(text("people.no_authority")))?;
    let code = app
        .work(async move |me| me.pairing_code(authority).await?.to_text().map_err(Problem::broken))
        .await?;
    Ok(Json(
        json!({ "said": text("account.code_made"), "invitation": to_copy(text("account.paste"), &code) }),
    ))
}

/// The name that the user has typed to confirm.
#[derive(Deserialize)]
pub struct Confirmed {
    name: String,
}

pub async fn delete(
    State(app): State<Arc<App>>,
    Extension(closed): Extension<Closed>,
    Json(confirmed): Json<Confirmed>,
) -> Result<Response, Problem> {
    if confirmed.name.trim() != app.user().as_str() {
        return Err(Problem::bad(filled("account.other_name", &[("user", app.user())])));
    }
    let (answer, deleted) = oneshot::channel();
    executor::spawn(async move {
        let _running = app.news.last_work().await;
        let deleting = app.work(async |me| {
            let key = Credential::Key(me.home.own_key(&me.user)?);
            // The page has named the copies of others, and the user has confirmed.
            Ok(match veil_peer::delete_account(&me, &key, false).await {
                Err(DeleteError::LastCopies(_)) => veil_peer::delete_account(&me, &key, true).await?,
                deleted => deleted?,
            })
        });
        // The browser may be gone.
        let _ = answer.send(deleting.await);
        closed.wait().await;
    });
    let deleted = deleted.await.map_err(Problem::broken)?;
    let said = |remnants: Vec<Remnant>| {
        let remaining = remnants.iter().map(|what| filled("account.remains", &[("what", what)]));
        Vec::from_iter([text("account.deleted").to_owned()].into_iter().chain(remaining)).join(" ")
    };
    Ok(Closed::after(deleted.map(|(_, remnants)| Json(json!({ "said": said(remnants), "ended": true })))))
}
