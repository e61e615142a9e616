//! Sessions and keys.

use loadgen_record::Call;
use veil_directory::Refusal;

use super::*;

fn log_in(session: u32, key: u32) -> Call {
    Call::LogIn { user: "ben".into(), session, key }
}

fn uses(session: u32) -> Call {
    Call::UseSession { user: "ben".into(), session }
}

fn end(session: u32) -> Call {
    Call::EndSession { user: "ben".into(), session }
}

fn change_key(key: u32, new: u32) -> Call {
    Call::ChangeKey { user: "ben".into(), key, new }
}

fn over() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::Declined(Refusal::NoSession)))
}

fn not_proven() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::NotProven))
}

fn found(script: Script) -> String {
    let reports = script.reports(0, |_| {});
    let examples = failure(&reports, HistoryCheck::Sessions);
    assert_eq!(examples.len(), 1, "{examples:?}");
    examples[0].clone()
}

#[test]
fn sessions_live_until_they_are_ended() {
    let script = Script::default().say(log_in(1, 0), done()).say(log_in(2, 0), done()).say(uses(1), done());
    let script = script.say(end(1), done()).say(uses(1), over()).say(uses(2), done());
    let script = script.say(change_key(0, 1), done()).say(uses(2), over()).say(log_in(3, 0), not_proven());
    let reports = script.say(log_in(4, 1), done()).say(uses(4), done()).reports(0, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Sessions), CheckResult::Pass);
}

#[test]
fn a_session_that_was_ended_and_lives_is_found() {
    let script = Script::default().say(log_in(1, 0), done()).say(end(1), done());
    let example = found(script.say(uses(1), done()));
    assert!(example.contains("ben ends session 1") && example.contains("these 2 answers"), "{example}");
}

#[test]
fn a_session_that_outlives_the_key_is_found() {
    let script = Script::default().say(log_in(1, 0), done()).say(change_key(0, 1), done());
    assert!(found(script.say(uses(1), done())).contains("ben changes key 0 to key 1"));
}

#[test]
fn an_old_key_that_still_opens_is_found() {
    let script = Script::default().say(change_key(0, 1), done()).say(log_in(1, 0), done());
    assert!(found(script).contains("ben begins session 1 with key 0"));
}

#[test]
fn a_session_that_lives_and_is_refused_is_found() {
    let script = Script::default().say(log_in(1, 0), done()).say(uses(1), over());
    assert!(found(script).contains("refused: no such session"));
    // A key may have been changed that nobody heard of.
    let script = Script::default().say(log_in(1, 0), done()).say(change_key(0, 1), timeout());
    let reports = script.say(uses(1), over()).reports(0, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Sessions), CheckResult::Pass);
}

#[test]
fn a_session_that_may_have_begun_does_not_outlive_its_key() {
    // Forty of unknown outcome, and never more than two at a time.
    let script = (0..40).fold(Script::default(), |script, key| {
        script.say(log_in(key, key), timeout()).say(change_key(key, key + 1), done())
    });
    let script = script.say(log_in(50, 40), done()).say(end(50), done()).say(uses(50), done());
    assert!(found(script).contains("ben ends session 50"));
}

#[test]
fn where_there_may_be_too_many_sessions_some_may_have_given_way() {
    let script = (0..40).fold(Script::default(), |script, session| script.say(log_in(session, 0), timeout()));
    let script = script.say(log_in(50, 0), done()).say(uses(50), over());
    assert_eq!(*result(&script.reports(0, |_| {}), HistoryCheck::Sessions), CheckResult::Pass);
}
