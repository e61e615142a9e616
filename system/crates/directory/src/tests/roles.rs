//! Tests all permissions: every action and every question, for every kind of principal.
//!
//! Actions and questions are about objects of Anna: image 10, and the group `choir`, of which she is an admin and Mia a
//! member. Ben and the group have views of the image. Every user asks in their own name, except the impostor, who asks
//! in Anna's.
//!
//! A new action or question breaks the build of [`action_after`] or [`query_after`] until it is in the table.

use veil_crypto::identity::{InvitationId, InvitationToken};

use super::{
    fixture::{Fixture, group},
    *,
};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Who {
    Unauthenticated,
    /// A user without any other role.
    User,
    /// The owner of the image.
    Owner,
    Grantee,
    /// Of the choir.
    Member,
    /// Of the choir.
    Admin,
    Operator,
    Node,
    /// A user who asks in the name of another.
    Impostor,
}
use Who::*;

const EVERYBODY: &[Who] = &[Unauthenticated, User, Owner, Grantee, Member, Admin, Operator, Node, Impostor];
/// All users who ask in their own name.
const USERS: &[Who] = &[User, Owner, Grantee, Member, Admin];
/// All users who are logged in, including the impostor.
const LOGGED_IN: &[Who] = &[User, Owner, Grantee, Member, Admin, Impostor];
const MEMBERS: &[Who] = &[Owner, Member, Admin];
const ADMINS: &[Who] = &[Owner, Admin];
const OPERATORS: &[Who] = &[Operator, Node];

/// The action after `last`, requested in the name of `me`, and the principals with the permission.
fn action_after(last: Option<&Action>, me: &UserName, image: ImageId) -> Option<(Action, &'static [Who])> {
    let (me, ben, choir) = (me.clone(), name("ben"), group("choir"));
    let id = session(&me);
    Some(match last {
        None => (Action::Register(Register { user: me, key: public_key("x"), password: None }), EVERYBODY),
        Some(Action::Register(_)) => (record_earlier(me.as_str(), &[], 1), USERS),
        Some(Action::RecordEarlier(_)) => (open(me.as_str(), image), USERS),
        Some(Action::OpenView(_)) => {
            (SetGrantEarlier(SetGrant { owner: me, image, viewer: ben, views: 1 }).into(), &[Owner])
        }
        Some(Action::SetGrantEarlier(_)) => (log_in(me.as_str()), &[Node]),
        Some(Action::LogIn(_)) => (Action::Renew(Renew { user: me, session: id, lifetime_ms: 1 }), USERS),
        Some(Action::Renew(_)) => (Action::EndSession(EndSession { user: me, session: id }), USERS),
        Some(Action::EndSession(_)) => (Action::EndSessions(EndSessions { user: me, keep: None }), USERS),
        Some(Action::EndSessions(_)) => {
            let password = PasswordHash::of_nobody();
            (Action::SetPassword(SetPassword { user: me, password, credentials: 0, keep: None }), &[Node])
        }
        Some(Action::SetPassword(_)) => {
            (Action::SetKey(SetKey { user: me, key: public_key("x"), credentials: 0, keep: None }), &[Node])
        }
        Some(Action::SetKey(_)) => (Action::Rewrap(Rewrap { under: 1, keys: Vec::new() }), OPERATORS),
        Some(Action::Rewrap(_)) => {
            (Action::CreateGroup(CreateGroup { user: me, group: group("band") }), USERS)
        }
        Some(Action::CreateGroup(_)) => (Action::AskToJoin(AskToJoin { user: me, group: choir }), USERS),
        Some(Action::AskToJoin(_)) => {
            (Action::AnswerJoin(AnswerJoin { admin: me, group: choir, user: ben, accept: true }), ADMINS)
        }
        Some(Action::AnswerJoin(_)) => (Action::LeaveGroup(LeaveGroup { user: me, group: choir }), USERS),
        Some(Action::LeaveGroup(_)) => {
            (Action::RemoveMember(RemoveMember { admin: me, group: choir, member: ben }), ADMINS)
        }
        Some(Action::RemoveMember(_)) => {
            (Action::SetRole(SetRole { admin: me, group: choir, member: ben, role: Role::Admin }), ADMINS)
        }
        Some(Action::SetRole(_)) => {
            let set = SetGroupGrant { owner: me, image, group: choir, views: 1 };
            (SetGroupGrantEarlier(set).into(), &[Owner])
        }
        Some(Action::SetGroupGrantEarlier(_)) => {
            let (title, description) = (String::new(), String::new());
            (Action::Describe(Describe { owner: me, image, title, description }), &[Owner])
        }
        Some(Action::Describe(_)) => (Action::Withdraw(Withdraw { owner: me, image }), &[Owner]),
        Some(Action::Withdraw(_)) => {
            let ask = AskForViews { user: me, image, views: 1, note: String::new() };
            (Action::AskForViews(ask), &[User, Grantee, Member, Admin])
        }
        Some(Action::AskForViews(_)) => {
            (Action::AnswerRequest(AnswerRequest { owner: me, image, user: ben, views: None }), &[Owner])
        }
        Some(Action::AnswerRequest(_)) => (Action::Acknowledge(Acknowledge { user: me, upto: 1 }), USERS),
        Some(Action::Acknowledge(_)) => (Action::Restore(Restore { records: Vec::new() }), OPERATORS),
        Some(Action::Restore(_)) => {
            (Action::SetQuotas(SetQuotas { set: Vec::new(), founding: false }), OPERATORS)
        }
        Some(Action::SetQuotas(_)) => (Action::Block(Block { user: me, blocked: ben }), USERS),
        Some(Action::Block(_)) => (Action::Unblock(Unblock { user: me, blocked: ben }), USERS),
        Some(Action::Unblock(_)) => (Action::SetClock(SetClock { clock_ms: NOW }), OPERATORS),
        Some(Action::SetClock(_)) => (record(me.as_str(), &[], 1), USERS),
        Some(Action::RecordImage(record)) if record.group_grants.is_empty() => {
            let group_grants = BTreeMap::from([(choir, 1)]);
            (Action::RecordImage(RecordImage { group_grants, ..record.clone() }), MEMBERS)
        }
        Some(Action::RecordImage(_)) => {
            let set = SetGrant { owner: me, image, viewer: ben, views: 1 };
            (SetGrantAlwaysRecorded(set).into(), &[Owner])
        }
        Some(Action::SetGrantAlwaysRecorded(_)) => {
            (Action::SetGroupGrant(SetGroupGrant { owner: me, image, group: choir, views: 1 }), &[Owner])
        }
        Some(Action::SetGroupGrant(_)) => (SetRegistration::default().into(), OPERATORS),
        Some(Action::SetRegistration(_)) => {
            (Invite { user: me, invitation: invitation(1), valid_s: None }.into(), USERS)
        }
        Some(Action::Invite(_)) => (RevokeInvitation { user: me, invitation: invitation(1) }.into(), USERS),
        Some(Action::RevokeInvitation(_)) => {
            let register = Register { user: me, key: public_key("x"), password: None };
            (RegisterInvited { register, invitation: invitation(1) }.into(), EVERYBODY)
        }
        Some(Action::RegisterInvited(_)) => (SetKeepers { user: me, keepers: vec![ben] }.into(), USERS),
        Some(Action::SetKeepers(_)) => (SetKeeperGroups { user: me, groups: vec![choir] }.into(), MEMBERS),
        Some(Action::SetKeeperGroups(_)) => (grant(me.as_str(), image, "ben", 1), &[Owner]),
        Some(Action::SetGrant(_)) => (RaiseClusterVersion { to: 2 }.into(), &[Node]),
        Some(Action::RaiseClusterVersion(_) | Action::Extension(_)) => return None,
    })
}

/// The question after `last`, asked in the name of `me`, and the principals with the permission.
fn query_after(last: Option<&Query>, me: &UserName, image: ImageId) -> Option<(Query, &'static [Who])> {
    let (user, group) = (me.clone(), group("choir"));
    Some(match last {
        None => (question::List { user, after: None }.into(), USERS),
        Some(Query::List(_)) => (question::Users { after: None }.into(), OPERATORS),
        Some(Query::Users(_)) => (question::Images { after: None }.into(), OPERATORS),
        Some(Query::Images(_)) => (question::Hash.into(), OPERATORS),
        // This question names no user. It is about the one who asks.
        Some(Query::Hash(_)) => {
            (question::Block { image }.into(), &[Owner, Grantee, Member, Admin, Operator, Node])
        }
        Some(Query::Block(_)) => (question::Sessions { user }.into(), USERS),
        Some(Query::Sessions(_)) => (question::Owned { user, after: None }.into(), USERS),
        Some(Query::Owned(_)) => (question::Details { user, image }.into(), &[Owner, Grantee, Member, Admin]),
        Some(Query::Details(_)) => (question::Views { user, image, after: None }.into(), &[Owner]),
        Some(Query::Views(_)) => (question::Requests { user, after: None }.into(), USERS),
        Some(Query::Requests(_)) => (question::Inbox { user, after: None }.into(), USERS),
        Some(Query::Inbox(_)) => (question::Groups { after: None }.into(), LOGGED_IN),
        Some(Query::Groups(_)) => (question::MyGroups { user }.into(), USERS),
        Some(Query::MyGroups(_)) => (question::GroupMembers { user, group, after: None }.into(), MEMBERS),
        Some(Query::GroupMembers(_)) => (question::JoinRequests { user, group, after: None }.into(), ADMINS),
        Some(Query::JoinRequests(_)) => (question::GroupImages { user, group, after: None }.into(), MEMBERS),
        Some(Query::GroupImages(_)) => (question::Dump { from: DumpCursor::Settings }.into(), OPERATORS),
        Some(Query::Dump(_)) => (question::Limits.into(), OPERATORS),
        Some(Query::Limits(_)) => (question::Usage { user }.into(), USERS),
        Some(Query::Usage(_)) => (question::Blocked { user }.into(), USERS),
        Some(Query::Blocked(_)) => {
            (question::Ticket { user, image }.into(), &[Owner, Grantee, Member, Admin])
        }
        Some(Query::Ticket(_)) => (question::Registration.into(), EVERYBODY),
        Some(Query::Registration(_)) => (question::Invitations { user }.into(), USERS),
        Some(Query::Invitations(_)) => (question::Keepers { user }.into(), USERS),
        // Users who are not keepers get no images.
        Some(Query::Keepers(_)) => (question::Kept { user, owner: name("anna"), after: None }.into(), USERS),
        Some(Query::Kept(_)) => (question::KeeperGroups { user }.into(), USERS),
        Some(Query::KeeperGroups(_)) => (question::KeptMembers { user, group }.into(), MEMBERS),
        Some(Query::KeptMembers(_)) => return None,
    })
}

fn invitation(byte: u8) -> InvitationId {
    InvitationToken::from_bytes([byte; 16]).id()
}

/// Anna owns the image and made the choir; Ben was granted views; Mia is a member of the choir, Ada an admin.
fn populated() -> (Directory, ImageId) {
    let mut fixture = Fixture::of(&["anna", "ben", "mia", "ada", "zoe", "ike"]);
    let image = fixture.image("anna", &[("ben", 1)]);
    fixture.create("anna", "choir").unwrap();
    fixture.joins("mia", "choir", "anna");
    fixture.joins("ada", "choir", "anna");
    fixture.sets_role("anna", "choir", "ada", Role::Admin).unwrap();
    fixture.grants_group("anna", image, "choir", 1).unwrap();
    (fixture.directory, image)
}

impl Who {
    /// The identity of this principal, and the name in which they ask.
    fn identity(self) -> (Identity, UserName) {
        let user = |known, asks| (Identity::User(name(known), session(&name(known))), name(asks));
        match self {
            Self::Unauthenticated => (Identity::Unauthenticated, name("anna")),
            Self::Operator => (Identity::Operator, name("anna")),
            Self::Node => (Identity::Node, name("anna")),
            Self::User => user("zoe", "zoe"),
            Self::Owner => user("anna", "anna"),
            Self::Grantee => user("ben", "ben"),
            Self::Member => user("mia", "mia"),
            Self::Admin => user("ada", "ada"),
            Self::Impostor => user("ike", "anna"),
        }
    }
}

#[test]
fn every_action_by_everybody() {
    let (directory, image) = populated();
    for who in EVERYBODY {
        let (identity, me) = who.identity();
        let mut last = None;
        let mut count = 0;
        while let Some((action, may)) = action_after(last.as_ref(), &me, image) {
            let found = directory.authorise(&identity, &action.permission());
            assert_eq!(found.is_ok(), may.contains(who), "{who:?}, {action:?}: {found:?}");
            (last, count) = (Some(action), count + 1);
        }
        assert_eq!(count, 40);
    }
}

#[test]
fn every_question_by_everybody() {
    let (directory, image) = populated();
    for who in EVERYBODY {
        let (identity, me) = who.identity();
        let mut last = None;
        let mut count = 0;
        while let Some((query, may)) = query_after(last.as_ref(), &me, image) {
            let found = directory.authorise(&identity, &query.permission());
            assert_eq!(found.is_ok(), may.contains(who), "{who:?}, {query:?}: {found:?}");
            (last, count) = (Some(query), count + 1);
        }
        assert_eq!(count, 27);
    }
}

#[test]
fn every_other_permission_by_everybody() {
    let (directory, _) = populated();
    for who in EVERYBODY {
        let (identity, me) = who.identity();
        let may = |permission| directory.authorise(&identity, &permission).is_ok();
        assert_eq!(may(Permission::User(&me)), USERS.contains(who), "{who:?} seals");
        assert_eq!(may(Permission::AnyUser), LOGGED_IN.contains(who), "{who:?} is a user");
        assert_eq!(may(Permission::Operator), OPERATORS.contains(who), "{who:?} changes members");
    }
}

#[test]
fn who_may_register_is_for_the_policy_to_say() {
    let (mut directory, _) = populated();
    let may = |directory: &Directory, who: Who, invitation| {
        directory.authorise(&who.identity().0, &Permission::Newcomer(invitation)).is_ok()
    };
    let set = |mode| SetRegistration { mode: Some(mode), ..SetRegistration::default() };
    directory.apply(command(900, set(RegistrationMode::Invited).into())).unwrap();
    let invite = Invite { user: name("anna"), invitation: invitation(1), valid_s: None };
    directory.apply(command(901, invite.into())).unwrap();
    for who in EVERYBODY {
        assert_eq!(may(&directory, *who, None), OPERATORS.contains(who), "{who:?} without one");
        assert_eq!(may(&directory, *who, Some(invitation(2))), OPERATORS.contains(who), "{who:?} with none");
        assert!(may(&directory, *who, Some(invitation(1))), "{who:?} with one");
    }
    directory.apply(command(902, set(RegistrationMode::Closed).into())).unwrap();
    for who in EVERYBODY {
        assert_eq!(may(&directory, *who, Some(invitation(1))), OPERATORS.contains(who), "{who:?}");
    }
}
