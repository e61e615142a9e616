//! Contacts, groups, rules for automatic answers, blocked users, and invitations.

use std::sync::Arc;

use axum::{Json, extract::State, http::HeaderMap, response::Response};
use futures_util::future::join_all;
use maud::{Html, html};
use qrcode::{Color, EcLevel, QrCode};
use serde::Deserialize;
use serde_json::{Value, json};
use veil_crypto::identity::Fingerprint;
use veil_directory::{
    AnswerJoin, AskToJoin, Block, MAX_VIEWS, Membership, RemoveMember, Role, SetRole, Unblock,
};
use veil_types::{GroupName, UserName};
use veil_user::{Focus, LoggedIn, Revocation, UserOrGroup};

use super::{
    contacts::contacts,
    frame::{self, Tab},
    keepers,
    parts::{avatar, time},
    present::Present,
};
use crate::{
    app::App,
    problem::Problem,
    remembered::Remembered,
    words::{filled, spoken, text, views, with_access},
};

pub async fn show(State(app): State<Arc<App>>, head: HeaderMap) -> Response {
    let (remembered, shared) = (app.remembered(&head), app.clone());
    frame::show(&app, Tab::PEOPLE, move |me| view(shared, me, remembered)).await
}

/// A group, with the details that the user may see.
struct Group {
    name: GroupName,
    role: Role,
    members: Vec<(UserName, Membership)>,
    /// Who asks to join. Only admins see them.
    asking: Vec<UserName>,
}

async fn look_at(me: &LoggedIn, (name, role): (GroupName, Role)) -> Result<Group, Problem> {
    let members = me.group_members(&name).await?;
    let asking = match role {
        Role::Admin => me.join_requests(&name).await?.into_iter().map(|(user, _)| user).collect(),
        Role::Member => Vec::new(),
    };
    Ok(Group { name, role, members, asking })
}

async fn view(app: Arc<App>, me: LoggedIn, remembered: Remembered) -> Result<Html, Problem> {
    let mine = me.client.groups_of(me.user.clone()).timeout(me.timeout).await?;
    let groups = join_all(mine.into_iter().map(|group| look_at(&me, group))).await;
    let groups = groups.into_iter().collect::<Result<Vec<Group>, Problem>>()?;
    let blocked = me.client.blocked(me.user.clone()).timeout(me.timeout).await?;
    let mut known = contacts(&me, &remembered).await?;
    known.extend(groups.iter().flat_map(|group| &group.members).map(|(user, _)| user.clone()));
    known.retain(|user| *user != me.user && !blocked.contains(user));
    let present = Present::of(&me).await;
    let strangers = present.users().filter(|user| !known.contains(*user) && !blocked.contains(user));
    let others: Vec<_> = known.iter().chain(strangers).collect();
    let rules = me.home.answer_rules(&me.user)?;
    let by_user = rules.users.iter().map(|(user, views)| (user.to_string(), *views));
    let by_group = rules.groups.iter().map(|(group, views)| (format!("@{group}"), *views));
    Ok(html! {
        div.panel data-parts="invite" {
            h2 { (text("people.invite")) }
            p { (text("people.invite_about")) }
            form data-to="invite" { button.primary { (text("people.invite")) } }
            div #invitation {}
        }
        div.panel data-parts="contacts" {
            h2 { (text("people.contacts")) }
            @if known.is_empty() { p.empty { (text("people.no_contacts")) } }
            ul.rows {
                @for user in &known {
                    li {
                        (avatar(user.as_str()))
                        span { b { (user) } @if present.has(user) { small { (text("people.online")) } } }
                        (block_form(user, "block", text("people.block")))
                    }
                }
            }
        }
        (keepers::of_user(&app, &me, &present, &others).await?)
        (keepers::for_others(&app, &me, &others).await?)
        div.panel data-parts="groups" {
            h2 { (text("people.groups")) }
            @if groups.is_empty() { p.empty { (text("people.no_groups")) } }
            @for group in &groups { (group_section(group)) }
            form data-to="group" {
                input name="group" required spellcheck="false" aria-label=(text("people.group_name")) placeholder=(text("people.example_group"));
                button name="what" value="create" { (text("people.create")) }
                button name="what" value="ask" { (text("people.ask")) }
            }
        }
        div.panel data-parts="rules" {
            h2 { (text("people.rules")) }
            p { (text("people.rules_about")) }
            ul.rows { @for (whom, count) in by_user.chain(by_group) { li { span { b { (whom) } " " (views(count)) } } } }
            form data-to="rule" {
                label { (text("people.for_contacts")) " " input name="views" type="number" min="0" max=(MAX_VIEWS) value=(rules.contacts) required; }
                button aria-label=(spoken(text("people.save"), &text("people.for_contacts"))) { (text("people.save")) }
            }
            form data-to="rule" {
                input name="whom" required spellcheck="false" aria-label=(text("people.whom")) placeholder=(text("image.example"));
                input name="views" type="number" min="0" max=(MAX_VIEWS) value="1" required aria-label=(text("people.rule_views"));
                button aria-label=(spoken(text("people.save"), &text("people.whom"))) { (text("people.save")) }
            }
        }
        div.panel data-parts="blocked" {
            h2 { (text("people.blocked")) }
            p { (text("people.blocked_about")) }
            ul.rows { @for user in &blocked { li { span { b { (user) } } (block_form(user, "unblock", text("people.unblock"))) } } }
            form data-to="block" {
                input name="user" required spellcheck="false" aria-label=(text("people.user")) placeholder=(text("people.example_blocked"));
                button name="what" value="block" aria-label=(spoken(text("people.block"), &text("people.user"))) { (text("people.block")) }
            }
        }
    })
}

fn group_section(group: &Group) -> Html {
    let is_admin = group.role == Role::Admin;
    html! {
        h3 { (group.name) }
        ul.rows {
            @for user in &group.asking {
                li {
                    span { (filled("people.asks", &[("user", user)])) }
                    (member_form(&group.name, user, "accept", text("people.accept")))
                    (member_form(&group.name, user, "refuse", text("people.refuse")))
                }
            }
            @for (user, membership) in &group.members {
                li {
                    span { b { (user) } @if membership.role == Role::Admin { " " (text("people.admin")) } }
                    @if is_admin {
                        @match membership.role {
                            Role::Member => { (member_form(&group.name, user, "admin", text("people.make_admin"))) }
                            Role::Admin => { (member_form(&group.name, user, "member", text("people.make_member"))) }
                        }
                        (member_form(&group.name, user, "remove", text("people.remove")))
                    }
                }
            }
        }
        form data-to="group" {
            input type="hidden" name="group" value=(group.name);
            button name="what" value="leave" aria-label=(spoken(text("people.leave"), &group.name)) { (text("people.leave")) }
        }
    }
}

/// A form for an action on a member of a group, or on a user who asks to join.
pub fn member_form(group: &GroupName, user: &UserName, what: &str, button: &str) -> Html {
    let member = filled("people.member", &[("user", user), ("group", group)]);
    html! {
        form data-to="member" {
            input type="hidden" name="group" value=(group);
            input type="hidden" name="user" value=(user);
            button name="what" value=(what) aria-label=(spoken(button, &member)) { (button) }
        }
    }
}

fn block_form(user: &UserName, what: &str, button: &str) -> Html {
    html! {
        form data-to="block" {
            input type="hidden" name="user" value=(user);
            button name="what" value=(what) aria-label=(spoken(button, user)) { (button) }
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum WithGroup {
    Create,
    Ask,
    Leave,
}

/// An action of the user on a group.
#[derive(Deserialize)]
pub struct OneGroup {
    group: String,
    what: WithGroup,
}

pub async fn group(State(app): State<Arc<App>>, Json(asked): Json<OneGroup>) -> Result<Json<Value>, Problem> {
    let group = GroupName::typed(&asked.group).map_err(Problem::bad)?;
    let later = matches!(asked.what, WithGroup::Leave).then(|| Revocation::Leave(group.clone()));
    app.change_or_queue(later, move |me| change_group(me, group, asked.what)).await
}

async fn change_group(me: LoggedIn, group: GroupName, what: WithGroup) -> Result<String, Problem> {
    let done = match what {
        WithGroup::Create => {
            me.create_group(&group).await?;
            "people.created"
        }
        WithGroup::Ask => {
            let ask = AskToJoin { user: me.user.clone(), group: group.clone() };
            me.client.ask_to_join(ask).timeout(me.timeout).await?;
            "people.asked"
        }
        WithGroup::Leave => {
            me.leave_group(&group).await?;
            let remaining = me.remaining_of_all(Some(&group), Focus::default()).await;
            return Ok(with_access(filled("people.left", &[("group", &group)]), &remaining));
        }
    };
    Ok(filled(done, &[("group", &group)]))
}

#[derive(Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum WithMember {
    Accept,
    Refuse,
    Remove,
    /// Becomes an admin.
    Admin,
    /// Is no admin any more.
    Member,
}

/// An action of an admin on a member of a group.
#[derive(Deserialize)]
pub struct OneMember {
    group: GroupName,
    user: UserName,
    what: WithMember,
}

pub async fn member(
    State(app): State<Arc<App>>,
    Json(asked): Json<OneMember>,
) -> Result<Json<Value>, Problem> {
    let later = match asked.what {
        WithMember::Remove => Some(Revocation::Member(asked.group.clone(), asked.user.clone())),
        WithMember::Member => Some(Revocation::Admin(asked.group.clone(), asked.user.clone())),
        _ => None,
    };
    app.change_or_queue(later, move |me| change_member(me, asked)).await
}

async fn change_member(me: LoggedIn, asked: OneMember) -> Result<String, Problem> {
    let OneMember { group, user, what } = asked;
    let (admin, done) = (me.user.clone(), filled("people.done", &[("user", &user), ("group", &group)]));
    match what {
        WithMember::Remove => {
            let remove = RemoveMember { admin, group, member: user.clone() };
            me.client.remove_from_group(remove).timeout(me.timeout).await?;
            return Ok(with_access(done, &me.remaining_of_all(None, Focus::User(user)).await));
        }
        WithMember::Admin | WithMember::Member => {
            let role = if what == WithMember::Admin { Role::Admin } else { Role::Member };
            let set = SetRole { admin, group, member: user, role };
            me.client.set_role(set).timeout(me.timeout).await?;
        }
        WithMember::Accept | WithMember::Refuse => {
            let accept = what == WithMember::Accept;
            let answer = AnswerJoin { admin, group: group.clone(), user: user.clone(), accept };
            me.client.answer_join(answer).timeout(me.timeout).await?;
            if accept {
                return Ok(with_access(done, &me.remaining_of_all(Some(&group), Focus::Member(user)).await));
            }
        }
    }
    Ok(done)
}

/// A rule for automatic answers.
#[derive(Deserialize)]
pub struct Rule {
    /// A user or a group. Without it, the rule is for all contacts.
    whom: Option<String>,
    views: u32,
}

pub async fn rule(State(app): State<Arc<App>>, Json(rule): Json<Rule>) -> Result<Json<Value>, Problem> {
    let whom = rule.whom.map(|whom| whom.trim().parse()).transpose().map_err(Problem::bad)?;
    app.change(move |me| change_rule(me, whom, rule.views)).await
}

async fn change_rule(me: LoggedIn, whom: Option<UserOrGroup>, count: u32) -> Result<String, Problem> {
    me.home.change_answer_rules(&me.user, |rules| match whom {
        None => rules.contacts = count,
        Some(UserOrGroup::User(user)) => rules.users.extend([(user, count)]),
        Some(UserOrGroup::Group(group)) => rules.groups.extend([(group, count)]),
    })?;
    Ok(text("people.saved").to_owned())
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum WithUser {
    Block,
    Unblock,
}

/// A user to block or unblock.
#[derive(Deserialize)]
pub struct OneUser {
    user: String,
    what: WithUser,
}

pub async fn block(State(app): State<Arc<App>>, Json(asked): Json<OneUser>) -> Result<Json<Value>, Problem> {
    let user = UserName::typed(&asked.user).map_err(Problem::bad)?;
    let later = matches!(asked.what, WithUser::Block).then(|| Revocation::Block(user.clone()));
    app.change_or_queue(later, move |me| change_block(me, user, asked.what)).await
}

async fn change_block(me: LoggedIn, blocked: UserName, what: WithUser) -> Result<String, Problem> {
    let (user, name) = (me.user.clone(), blocked.clone());
    let done = match what {
        WithUser::Block => {
            me.client.block_user(Block { user, blocked }).timeout(me.timeout).await?;
            let done = filled("people.is_blocked", &[("user", &name)]);
            return Ok(with_access(done, &me.remaining_of_all(None, Focus::User(name)).await));
        }
        WithUser::Unblock => {
            me.client.unblock_user(Unblock { user, blocked }).timeout(me.timeout).await?;
            "people.is_unblocked"
        }
    };
    Ok(filled(done, &[("user", &name)]))
}

/// Creates an invitation. The answer contains it as text and as a QR code.
pub async fn invite(State(app): State<Arc<App>>) -> Result<Json<Value>, Problem> {
    let authority = app.authority.ok_or_else(|| Problem::bad(text("people.no_authority")))?;
    let (invitation, expires_ms) = app.work(move |me| make_invitation(me, authority)).await?;
    let sentence = match expires_ms {
        Some(_) => text("people.invited"),
        None => text("people.for_all"),
    };
    let drawn = html! {
        p { (sentence) @if let Some(at_ms) = expires_ms { " " (text("people.expires")) " " (time(at_ms)) } }
        p { code { "veil join " (invitation) } }
        div.actions {
            button type="button" data-copy=(invitation) { (text("people.copy")) }
            a href={ "veil:" (invitation) } { (text("people.link")) }
        }
        @if let Some(code) = qr(&invitation) { (code) }
    };
    Ok(Json(json!({ "said": sentence, "invitation": drawn.into_string() })))
}

/// Also returns when it expires, in milliseconds since the Unix epoch, if it is for one person.
async fn make_invitation(me: LoggedIn, authority: Fingerprint) -> Result<(String, Option<u64>), Problem> {
    let (invitation, expires_ms) = me.invite(authority, None).await?;
    Ok((invitation.to_text().map_err(Problem::broken)?, expires_ms))
}

/// A QR code. `None` if the text is too long.
fn qr(invitation: &str) -> Option<Html> {
    // Capital letters make a smaller code.
    let code = QrCode::with_error_correction_level(invitation.to_ascii_uppercase(), EcLevel::L).ok()?;
    let width = code.width();
    let dots = code.to_colors().into_iter().enumerate().filter(|(_, colour)| *colour == Color::Dark);
    let path: String =
        dots.map(|(at, _)| format!("M{} {}h1v1h-1z", at % width + 4, at / width + 4)).collect();
    Some(html! {
        svg.qr viewBox={ "0 0 " (width + 8) " " (width + 8) } role="img" aria-label=(text("people.qr")) {
            path d=(path) {}
        }
    })
}
