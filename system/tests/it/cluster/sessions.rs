//! Login and logout, and credentials that must be refused.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::Instant;
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_crypto::identity::{KeyPair, Password, Purpose, SessionToken};
use veil_directory::{EndSession, EndSessions, Login, Refusal, Renew, SetGrant};
use veil_node::RaftConfig;
use veil_wire::{
    client::{Answer, Asked, Change, Proof, Reply, Request, ServiceError},
    frame::Link,
    links::Links,
};

use super::{
    harness::{Cluster, TIMEOUT, join, key, leader, log_in, name, soon},
    photo,
};

fn password(text: &str) -> Credential {
    Credential::Password(Password::try_from(text.to_owned()).unwrap())
}

fn new_session(client: &Client, lifetime_ms: u64) -> NewSession {
    NewSession { token: client.draw_token(), device: "test".to_owned(), lifetime_ms }
}

/// Logs in, and returns a client that uses the session.
async fn try_log_in(client: &Client, user: &str, credential: &Credential) -> Result<Client, ClientError> {
    let session = new_session(client, 3_600_000);
    client.log_in(name(user), credential, &session).deadline(soon()).await?;
    Ok(client.in_session(session.token))
}

async fn register_with_password(client: &Client, user: &str, text: &str) {
    let password = Password::try_from(text.to_owned()).unwrap();
    let key = key(user).public();
    client.register(name(user), key, Some(password)).deadline(soon()).await.unwrap();
}

/// Sends a request to one node, without a session or certificate.
async fn ask(cluster: &Cluster, id: u64, request: Request) -> Answer {
    let links = Links::<Asked, Answer>::new(Arc::new(cluster.network.clone()), Link::Client, 1);
    let address = &cluster.members[&id].client;
    let answer = links.ask(address, &Asked::unauthenticated(request), TIMEOUT).await;
    answer.unwrap_or_else(|error| Err(ServiceError::OutcomeUnknown(error.to_string())))
}

const NO_SESSION: ClientError = ClientError::Refused(Refusal::NoSession);

#[test_support::simulated]
async fn users_log_in_by_password_or_key_and_nobody_else_does() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register_with_password(&client, "anna", "correct horse").await;
    join(&client, "ben").await;

    let by_password = try_log_in(&client, "anna", &password("correct horse")).await.unwrap();
    let by_key = try_log_in(&client, "anna", &Credential::Key(key("anna"))).await.unwrap();
    for anna in [&by_password, &by_key] {
        assert_eq!(anna.sessions(name("anna")).deadline(soon()).await.unwrap().len(), 2);
    }
    for (user, credential) in [
        ("anna", password("correct Horse")),
        ("anna", Credential::Key(key("ben"))),
        // Ben has no password, and Zoe does not exist: the answer does not tell which.
        ("ben", password("correct horse")),
        ("zoe", password("correct horse")),
        ("zoe", Credential::Key(key("zoe"))),
    ] {
        let refused = try_log_in(&client, user, &credential).await.err();
        assert_eq!(refused, Some(ClientError::NotProven), "{user} {credential:?}");
    }
    // A forged token belongs to nobody.
    let forged = client.in_session(SessionToken::from_bytes([7; 32]));
    assert_eq!(forged.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
    assert_eq!(client.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
}

#[test_support::simulated]
async fn a_retried_login_survives_the_leader() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register_with_password(&client, "anna", "correct horse").await;
    let (request, session) = (client.request_id(), new_session(&client, 3_600_000));
    let credential = Credential::Key(key("anna"));
    let log_in = || client.log_in(name("anna"), &credential, &session).request(request).deadline(soon());
    // Each attempt has a new signature, and still gets the first answer.
    assert_eq!(log_in().await.unwrap(), log_in().await.unwrap());
    let anna = client.in_session(session.token.clone());
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
    let leader = leader(&client).await;
    cluster.stop_node(leader).await;
    log_in().await.unwrap();
    assert!(anna.list(name("anna"), None).deadline(soon()).await.unwrap().lines.is_empty());
}

#[test_support::simulated]
async fn a_proof_that_was_overheard_is_of_no_use_and_a_session_that_has_ended_stays_so() {
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let Ok(Reply::Challenge(challenge)) = ask(&cluster, leader(&client).await, Request::Challenge).await
    else {
        panic!("no challenge")
    };
    let (request, session) = (client.request_id(), new_session(&client, 3_600_000));
    let id = session.token.id();
    let signature = challenge.answer(&key("anna"), &name("anna"), Purpose::LogIn(id), request);
    let overheard = Change::LogIn(Login {
        user: name("anna"),
        session: id,
        device: session.device.clone(),
        lifetime_ms: session.lifetime_ms,
        proof: Proof::Signature { challenge, signature },
    });
    let say = async |cluster: &Cluster, request| {
        let execute = Request::Execute { request, change: overheard.clone() };
        loop {
            match ask(cluster, leader(&client).await, execute.clone()).await {
                Err(
                    ServiceError::NotLeader(_)
                    | ServiceError::OutcomeUnknown(_)
                    | ServiceError::Unconfirmed(_),
                ) => {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                answer => break answer,
            }
        }
    };
    let first = say(&cluster, request).await;
    assert!(matches!(first, Ok(Reply::LoggedIn { .. })), "{first:?}");
    let begun = client.in_session(session.token.clone());
    begun.list(name("anna"), None).deadline(soon()).await.unwrap();
    // In another request, the proof is worthless, both while the session lives and afterwards.
    assert_eq!(say(&cluster, client.request_id()).await, Err(ServiceError::NotProven));
    anna.end_session(EndSession { user: name("anna"), session: id }).deadline(soon()).await.unwrap();
    assert_eq!(say(&cluster, client.request_id()).await, Err(ServiceError::NotProven));
    // The same request gets the first answer again and starts no new session, also from another leader.
    for _ in 0..2 {
        assert_eq!(say(&cluster, request).await, first);
        assert_eq!(say(&cluster, client.request_id()).await, Err(ServiceError::NotProven));
        assert_eq!(begun.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
        let renew = Renew { user: name("anna"), session: id, lifetime_ms: 3_600_000 };
        assert_eq!(begun.renew(renew.clone()).deadline(soon()).await, Err(NO_SESSION));
        let elsewhere = anna.renew(renew).deadline(soon()).await;
        assert_eq!(elsewhere, Err(ClientError::Refused(Refusal::UnknownSession)));
        if cluster.nodes.len() == 3 {
            let led = leader(&client).await;
            cluster.stop_node(led).await;
        }
    }
}

#[test_support::simulated]
async fn a_session_that_has_ended_or_expired_opens_nothing() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let other = log_in(&client, "anna").await;
    let id = other.session().unwrap().id();
    anna.end_session(EndSession { user: name("anna"), session: id }).deadline(soon()).await.unwrap();
    assert_eq!(other.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
    let seal = other.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await;
    assert_eq!(seal.err(), Some(NO_SESSION));

    let brief = new_session(&client, 300);
    let credential = Credential::Key(key("anna"));
    client.log_in(name("anna"), &credential, &brief).deadline(soon()).await.unwrap();
    let brief = client.in_session(brief.token);
    let deadline = soon();
    while brief.list(name("anna"), None).deadline(soon()).await != Err(NO_SESSION) {
        assert!(Instant::now() < deadline, "the session does not expire");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    let third = log_in(&client, "anna").await;
    let all = EndSessions { user: name("anna"), keep: third.session().map(SessionToken::id) };
    assert!(third.end_sessions(all).deadline(soon()).await.unwrap() >= 1);
    assert_eq!(anna.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
    third.list(name("anna"), None).deadline(soon()).await.unwrap();
}

#[test_support::simulated]
async fn password_and_key_are_changed_with_the_old_one_and_other_sessions_end() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    register_with_password(&client, "anna", "correct horse").await;
    let (anna, other) = (log_in(&client, "anna").await, log_in(&client, "anna").await);
    let new = Password::try_from("battery staple".to_owned()).unwrap();
    let wrong = password("wrong horse");
    let set = |request, credential: Credential| {
        let (anna, new) = (anna.clone(), new.clone());
        async move { anna.set_password(name("anna"), new, &credential).request(request).deadline(soon()).await }
    };
    assert_eq!(set(anna.request_id(), wrong).await, Err(ClientError::NotProven));
    let request = anna.request_id();
    assert_eq!(set(request, password("correct horse")).await, Ok(1));
    // A retry gets the first answer, although the old password is no longer valid.
    assert_eq!(set(request, password("correct horse")).await, Ok(1));
    assert_eq!(other.list(name("anna"), None).deadline(soon()).await, Err(NO_SESSION));
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
    let old = try_log_in(&client, "anna", &password("correct horse")).await.err();
    assert_eq!(old, Some(ClientError::NotProven));
    try_log_in(&client, "anna", &password("battery staple")).await.unwrap();

    let newer = KeyPair::from_seed([9; 32]);
    let by_old = Credential::Key(key("anna"));
    let set = anna.set_key(name("anna"), newer.public(), &by_old).deadline(soon()).await;
    assert_eq!(set, Ok(1));
    assert_eq!(try_log_in(&client, "anna", &by_old).await.err(), Some(ClientError::NotProven));
    try_log_in(&client, "anna", &Credential::Key(newer)).await.unwrap();
}

#[test_support::simulated]
async fn who_guesses_is_stopped_and_the_user_is_not_locked_out() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    register_with_password(&client, "anna", "correct horse").await;
    let deadline = soon();
    loop {
        match try_log_in(&client, "anna", &password("a wrong guess")).await.err() {
            Some(ClientError::NotProven) => assert!(Instant::now() < deadline, "nobody is stopped"),
            Some(stopped @ ClientError::TooManyAttempts { .. }) => {
                let message = stopped.to_string();
                assert!(message.starts_with("too many attempts: try again in "), "{message}");
                break;
            }
            other => panic!("{other:?}"),
        }
    }
    // After too many guesses, the right password is refused too. The key still works.
    let refused = try_log_in(&client, "anna", &password("correct horse")).await.err();
    assert!(matches!(refused, Some(ClientError::TooManyAttempts { .. })), "{refused:?}");
    try_log_in(&client, "anna", &Credential::Key(key("anna"))).await.unwrap();
}

#[test_support::simulated]
async fn what_belongs_to_somebody_else_is_out_of_reach() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (anna, ben, carl) =
        (join(&client, "anna").await, join(&client, "ben").await, join(&client, "carl").await);
    let request = anna.request_id();
    let grants = BTreeMap::from([(name("ben"), 2)]);
    let sealed = anna.seal(name("anna"), grants, photo()).request(request).deadline(soon()).await.unwrap();
    let image = sealed.image;
    let refused = |refusal| Err(ClientError::Refused(refusal));
    let not_you = |user: &str, you: &str| Refusal::NotYou { user: name(user), you: name(you) };

    // Carl cannot use Ben's views, list others' images, or grant views.
    let stolen = carl.open_view(name("ben"), image).deadline(soon()).await;
    assert_eq!(stolen.map(drop), refused(not_you("ben", "carl")));
    let none = Refusal::NoGrant { image, viewer: name("carl") };
    let opened = carl.open_view(name("carl"), image).deadline(soon()).await;
    assert_eq!(opened.map(drop), refused(none.clone()));
    assert_eq!(carl.block(image).deadline(soon()).await.map(drop), refused(none));
    assert_eq!(
        carl.list(name("anna"), None).deadline(soon()).await.map(drop),
        refused(not_you("anna", "carl"))
    );
    for (owner, expected) in
        [("anna", not_you("anna", "carl")), ("carl", Refusal::NotOwner { image, user: name("carl") })]
    {
        let grant = SetGrant { owner: name(owner), image, viewer: name("carl"), views: 9 };
        let granted = carl.set_grant(grant).deadline(soon()).await;
        assert_eq!(granted.map(drop), refused(expected));
    }

    // Sessions of other users can be neither listed nor ended.
    let listed = carl.sessions(name("anna")).deadline(soon()).await;
    assert_eq!(listed.map(drop), refused(not_you("anna", "carl")));
    let session = anna.session().unwrap().id();
    let end = EndSession { user: name("carl"), session };
    let ended = carl.end_session(end).deadline(soon()).await;
    assert_eq!(ended, refused(Refusal::UnknownSession));

    // Repeating Ben's view under the same request id releases nothing to Carl.
    let view = ben.request_id();
    ben.open_view(name("ben"), image).request(view).deadline(soon()).await.unwrap();
    let replayed = carl.open_view(name("ben"), image).request(view).deadline(soon()).await;
    assert_eq!(replayed.map(drop), refused(Refusal::RequestReused { request: view }));
    let again = ben.open_view(name("ben"), image).request(view).deadline(soon()).await.unwrap();
    assert_eq!(again.views_left, Some(1), "the retry of who asked first gets the first answer");
}

#[test_support::simulated]
async fn a_name_is_given_once_however_it_is_spelt() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let client = cluster.client();
    join(&client, "anna").await;
    let other = KeyPair::from_seed([9; 32]).public();
    let taken = client.register(name("anna"), other, None).deadline(soon()).await;
    assert_eq!(taken, Err(ClientError::Refused(Refusal::NameTaken { user: name("anna") })));
    // Capital letters, look-alikes from other scripts, combining and invisible characters are not valid in
    // names. This is also checked when a frame is decoded.
    for spelt in
        ["Anna", "ANNA", "\u{0430}nna", "ann\u{0430}", "anna\u{0301}", "an\u{200b}na", " anna", "anna "]
    {
        let refused = spelt.parse::<veil_types::UserName>().unwrap_err().to_string();
        assert!(refused.contains("expected 1 to 64 characters out of a-z 0-9 . _ -"), "{refused}");
        let frame = veil_types::codec::encode(&spelt.to_owned()).unwrap();
        assert!(veil_types::codec::decode::<veil_types::UserName>(&frame).is_err(), "{spelt}");
    }
}
