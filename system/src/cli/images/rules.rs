//! `veil rules`: how the user's peer answers requests for views.

use clap::Args;
use serde_json::json;
use veil_types::{GroupName, UserName, count_of};
use veil_user::AnswerRules;

use super::seal::given;
use crate::cli::args::session::UserArgs;

/// Show or set the rules by which your peer answers requests for views.
///
/// While `veil peer` runs, it approves a user's first request for an image automatically, with the number of views
/// that the rules allow. If several rules apply, the highest number counts. All other requests wait for you (`veil
/// requests`): those without a rule, and those of users who were granted views of the image before, or refused some
/// on this device.
#[derive(Debug, Args)]
pub(crate) struct RulesArgs {
    /// How many views this user gets; 0 removes the rule. Can be given several times.
    #[arg(long = "for", value_name = "USER=VIEWS", value_parser = parse_user)]
    users: Vec<(UserName, u32)>,
    /// How many views each member of this group gets; 0 removes the rule. You have to be a member. Can be given
    /// several times.
    #[arg(long = "for-group", value_name = "GROUP=VIEWS", value_parser = parse_group)]
    groups: Vec<(GroupName, u32)>,
    /// How many views your contacts get: users you have granted views to, whose images you have opened, or who
    /// share a group with you. 0 removes the rule.
    #[arg(long = "for-contacts", value_name = "VIEWS")]
    contacts: Option<u32>,
    #[command(flatten)]
    who: UserArgs,
}

fn parse_user(text: &str) -> Result<(UserName, u32), String> {
    given(text, "expected USER=VIEWS, for instance ben=3")
}

fn parse_group(text: &str) -> Result<(GroupName, u32), String> {
    given(text, "expected GROUP=VIEWS, for instance family=3")
}

pub(crate) async fn run(args: RulesArgs) -> anyhow::Result<()> {
    let RulesArgs { users, groups, contacts, who } = args;
    let me = who.session().await?;
    let rules = match users.is_empty() && groups.is_empty() && contacts.is_none() {
        true => me.home.answer_rules(&me.user)?,
        false => me.home.change_answer_rules(&me.user, |rules| {
            rules.users.extend(users);
            rules.groups.extend(groups);
            rules.contacts = contacts.unwrap_or(rules.contacts);
        })?,
    };
    let AnswerRules { contacts, users, groups, .. } = &rules;
    let json = json!({ "contacts": contacts, "users": users, "groups": groups });
    who.cluster.done(in_sentences(&rules), json)
}

fn in_sentences(rules: &AnswerRules) -> String {
    if rules.is_empty() {
        return "no rules: all requests wait for you".to_owned();
    }
    let users = rules.users.iter().map(|(user, views)| format!("{user} gets {}", count_of(*views, "view")));
    let groups = rules.groups.iter();
    let groups =
        groups.map(|(group, views)| format!("members of group {group} get {}", count_of(*views, "view")));
    let contacts = (rules.contacts > 0).then(|| format!("contacts get {}", count_of(rules.contacts, "view")));
    users.chain(groups).chain(contacts).collect::<Vec<_>>().join("\n")
}
