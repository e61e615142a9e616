//! `veil group`: groups and their members.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_directory::{AnswerJoin, AskToJoin, RemoveMember, Role, SetRole};
use veil_env::moment;
use veil_types::{GroupName, UserName};
use veil_user::{Focus, Revocation};

use crate::cli::{args::session::UserArgs, images::queue::or_queue, say, say_json};

/// Share images with several people at once.
///
/// A group has members, some of whom are admins and let others in. `veil grant --group` gives a group views
/// of an image.
#[derive(Debug, Args)]
pub(crate) struct GroupArgs {
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    /// Create a group. You are its first member and admin.
    Create(OneGroup),
    /// Ask to join a group. Its admins are notified; you find their answer in your inbox.
    Ask(OneGroup),
    /// List the requests to join. For admins.
    Requests(OneGroup),
    /// Accept a request to join. For admins.
    Accept(OneMember),
    /// Refuse one request to join, or all of them. For admins.
    Refuse(RefuseArgs),
    /// Leave a group, or take back your request to join it.
    ///
    /// If no admin is left, the longest-standing member becomes one. When the last member leaves, the group
    /// ends, and its views are gone.
    Leave(OneGroup),
    /// Remove a member. For admins.
    Remove(OneMember),
    /// Make a member an admin, or an admin a plain member. For admins.
    ///
    /// To hand over the group, make another member an admin, and then yourself a plain member.
    Admin(AdminArgs),
    /// List all groups, or yours.
    List(ListArgs),
    /// List the members of a group. For its members.
    Members(OneGroup),
}

#[derive(Debug, Args)]
struct OneGroup {
    /// The group: 1 to 64 characters of a-z 0-9 . _ -
    group: GroupName,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Args)]
struct OneMember {
    /// The name of the group.
    group: GroupName,
    /// The name of the user.
    member: UserName,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Args)]
struct RefuseArgs {
    /// The name of the group.
    group: GroupName,
    /// The name of the user.
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    member: Option<UserName>,
    /// Refuse all requests that are waiting.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Args)]
struct AdminArgs {
    #[command(flatten)]
    of: OneMember,
    /// Make an admin a plain member.
    #[arg(long)]
    revoke: bool,
}

#[derive(Debug, Args)]
struct ListArgs {
    /// Only groups that you are a member of.
    #[arg(long)]
    mine: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: GroupArgs) -> anyhow::Result<()> {
    match args.command {
        GroupCommand::Create(args) => create(args).await,
        GroupCommand::Ask(args) => ask(args).await,
        GroupCommand::Requests(args) => requests(args).await,
        GroupCommand::Accept(args) => answer(args, true).await,
        GroupCommand::Refuse(RefuseArgs { group, member: Some(member), all: _, who }) => {
            answer(OneMember { group, member, who }, false).await
        }
        GroupCommand::Refuse(RefuseArgs { group, who, .. }) => refuse_all(OneGroup { group, who }).await,
        GroupCommand::Leave(args) => leave(args).await,
        GroupCommand::Remove(args) => remove(args).await,
        GroupCommand::Admin(args) => admin(args).await,
        GroupCommand::List(args) => list(args).await,
        GroupCommand::Members(args) => members(args).await,
    }
}

async fn create(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    me.create_group(&group).await?;
    let json = json!({ "group": group.as_str(), "admin": me.user.as_str() });
    who.cluster.done(format_args!("{} has created group {group}, and is its admin", me.user), json)?;
    Ok(())
}

async fn ask(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let ask = AskToJoin { user: me.user.clone(), group: group.clone() };
    me.client.ask_to_join(ask).deadline(who.cluster.deadline()).await?;
    who.cluster.done(
        format_args!("{} asks to join group {group}; the answer will be in your inbox", me.user),
        json!({ "group": group.as_str(), "user": me.user.as_str() }),
    )?;
    Ok(())
}

async fn requests(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let waiting = who.logged_in().await?.join_requests(&group).await?;
    if who.cluster.json {
        let row = |(user, asked_ms): &(UserName, u64)| json!({ "user": user.as_str(), "asked_ms": asked_ms });
        say_json(&Value::from_iter(waiting.iter().map(row)))?;
        return Ok(());
    }
    if waiting.is_empty() {
        say(format_args!("nobody asks to join group {group}"))?;
    }
    for (user, asked_ms) in waiting {
        say(format_args!("{}  {user}", moment(asked_ms)))?;
    }
    Ok(())
}

async fn answer(OneMember { group, member, who }: OneMember, accept: bool) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let answer = AnswerJoin { admin: me.user.clone(), group: group.clone(), user: member.clone(), accept };
    me.client.answer_join(answer).deadline(who.cluster.deadline()).await?;
    let json = json!({ "group": group.as_str(), "user": member.as_str(), "member": accept });
    if !accept {
        return who.cluster.done(format_args!("{member}'s request to join group {group} is refused"), json);
    }
    let remaining = me.remaining_of_all(Some(&group), Focus::Member(member.clone())).await;
    who.cluster.confirm(format_args!("{member} is a member of group {group}"), json, &remaining)
}

async fn refuse_all(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let refused = who.logged_in().await?.refuse_join_requests(&group).await?;
    let text = match refused {
        1 => format!("1 request to join group {group} is refused"),
        _ => format!("{refused} requests to join group {group} are refused"),
    };
    who.cluster.done(text, json!({ "group": group.as_str(), "refused": refused }))?;
    Ok(())
}

async fn leave(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    or_queue(me.leave_group(&group).await, &me, &who.cluster, Revocation::Leave(group.clone()))?;
    let remaining = me.remaining_of_all(Some(&group), Focus::default()).await;
    who.cluster.confirm(
        format_args!("{} is not in group {group} any more", me.user),
        json!({ "group": group.as_str(), "user": me.user.as_str(), "member": false }),
        &remaining,
    )?;
    Ok(())
}

async fn remove(OneMember { group, member, who }: OneMember) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let remove = RemoveMember { admin: me.user.clone(), group: group.clone(), member: member.clone() };
    let done = me.client.remove_from_group(remove).deadline(who.cluster.deadline()).await;
    or_queue(done, &me, &who.cluster, Revocation::Member(group.clone(), member.clone()))?;
    let remaining = me.remaining_of_all(None, Focus::User(member.clone())).await;
    who.cluster.confirm(
        format_args!("{member} is not in group {group} any more"),
        json!({ "group": group.as_str(), "user": member.as_str(), "member": false }),
        &remaining,
    )?;
    Ok(())
}

async fn admin(AdminArgs { of, revoke }: AdminArgs) -> anyhow::Result<()> {
    let OneMember { group, member, who } = of;
    let me = who.logged_in().await?;
    let role = if revoke { Role::Member } else { Role::Admin };
    let set = SetRole { admin: me.user.clone(), group: group.clone(), member: member.clone(), role };
    let done = me.client.set_role(set).deadline(who.cluster.deadline()).await;
    or_queue(done, &me, &who.cluster, revoke.then(|| Revocation::Admin(group.clone(), member.clone())))?;
    let text = format!("{member} is {} of group {group}", if revoke { "a plain member" } else { "an admin" });
    who.cluster
        .done(text, json!({ "group": group.as_str(), "user": member.as_str(), "role": name(role) }))?;
    Ok(())
}

async fn list(ListArgs { mine, who }: ListArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    if mine {
        let groups = me.client.groups_of(me.user).deadline(who.cluster.deadline()).await?;
        if who.cluster.json {
            let row =
                |(group, role): &(GroupName, Role)| json!({ "group": group.as_str(), "role": name(*role) });
            say_json(&Value::from_iter(groups.iter().map(row)))?;
        } else {
            for (group, role) in &groups {
                say(format_args!("{:6}  {group}", name(*role)))?;
            }
        }
        return Ok(());
    }
    let groups = me.all_groups().await?;
    if who.cluster.json {
        say_json(&Value::from_iter(groups.iter().map(|group| group.as_str())))?;
    } else {
        groups.iter().try_for_each(say)?;
    }
    Ok(())
}

async fn members(OneGroup { group, who }: OneGroup) -> anyhow::Result<()> {
    let members = who.logged_in().await?.group_members(&group).await?;
    if who.cluster.json {
        say_json(&Value::from_iter(members.iter().map(|(user, member)| {
            json!({ "user": user.as_str(), "role": name(member.role), "joined_ms": member.joined_ms })
        })))?;
        return Ok(());
    }
    for (user, member) in members {
        say(format_args!("{}  {:6}  {user}", moment(member.joined_ms), name(member.role)))?;
    }
    Ok(())
}

fn name(role: Role) -> &'static str {
    match role {
        Role::Member => "member",
        Role::Admin => "admin",
    }
}
