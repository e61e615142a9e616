//! Simulated users hand images to one another, while their peers are disturbed.

use std::path::{Path, PathBuf};

use loadgen_record::{HistoryReader, HistoryRecord, Outcome, Reply, file};

use super::{check, run_with, summary};

fn scenario(mix: &str, faults: &str) -> String {
    format!(
        r#"version = 1
seed = 7
[load]
clients = 24
timeout = "10s"
stages = [{{ for = "12s", rate = 20 }}]
mix = {{ {mix} }}
{faults}
[pass]
implied = []
"#
    )
}

/// The only run directory.
fn recorded(folder: &Path) -> PathBuf {
    let mut runs = std::fs::read_dir(folder.join("reports")).unwrap();
    runs.next().unwrap().unwrap().path()
}

/// How many peers have sent a part of each file that was fetched.
fn sources(run: &Path) -> Vec<u32> {
    let records = HistoryReader::open(&run.join(file::HISTORY)).unwrap().map(Result::unwrap);
    let fetched = records.filter_map(|record| match record {
        HistoryRecord::Complete { outcome: Outcome::Ok(Reply::Fetched { sources, .. }), .. } => Some(sources),
        _ => None,
    });
    fetched.collect()
}

/// For four seconds, users want several times as many bytes as peers can send. So fetches are stuck halfway, and ask a further
/// holder. All three peers are slow, because a fetch begins at the owner, and the few owners may all be at the same one.
/// Afterwards a peer is killed.
#[test]
fn a_fetch_that_a_peer_does_not_finish_is_finished_by_others() {
    let folder = tempfile::tempdir().unwrap();
    let slow = r#"
[[fault]]
at = "3s"
do = "link"
rate = "300kB/s"
target = "peer"
heal = "4s"
"#;
    let kill = r#"
[[fault]]
at = "9s"
do = "kill"
target = "peer"
heal = "2s"
"#;
    let faults = [slow, slow, slow, kill].concat();
    let output = run_with(folder.path(), &scenario("fetch = 80, seal = 10, grant = 10", &faults), &[]);
    let summary = summary(&output);
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
    let transfers = check(&summary, "transfers");
    assert_eq!(transfers["result"], "pass", "{transfers:#}");
    let sources = sources(&recorded(folder.path()));
    assert_eq!(transfers["operations"].as_u64(), Some(sources.len() as u64));
    assert!(sources.len() > 50, "{sources:?}");
    assert!(sources.iter().any(|sources| *sources > 1), "{sources:?}");
}

/// A cut that no transfer meets makes the run inconclusive. Stories fetch about once a second, from a peer that depends
/// on timing. So users also ask for some fifty thumbnails during the cut, whose owners are at all three peers.
/// The load goes on long after it: a story has a dozen steps in a row, and on a busy machine each can take a second.
#[test]
fn stories_come_to_their_end_although_peers_stand_still_or_are_cut_off() {
    let folder = tempfile::tempdir().unwrap();
    let faults = [("2s", "pause", "2s"), ("5s", "ignore", "5s")].map(|(at, fault, heal)| {
        format!("[[fault]]\nat = '{at}'\ndo = '{fault}'\ntarget = 'peer'\nheal = '{heal}'\n")
    });
    let mix = "story = 80, seal = 4, fetch = 4, thumbnail = 104, request = 3, approve = 3, revoke = 2";
    let output =
        run_with(folder.path(), &scenario(mix, &faults.concat()), &[crate::SMALL_PHOTO, "--duration=28s"]);
    let summary = summary(&output);
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
    let stories = check(&summary, "stories");
    assert!(stories["operations"].as_u64().unwrap() >= 3, "{stories:#}");
}

/// The timeout leaves room for the round trip of a registration, but not for the login that follows it.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_login_that_times_out_ends_its_story_and_accuses_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let options =
        [crate::SMALL_PHOTO, "--set=cluster.distance.clients=400ms", "--set=load.timeout=750ms", "--rate=5"];
    let output = run_with(folder.path(), &scenario("story = 1", ""), &options);
    let summary = summary(&output);
    assert!(summary["operations"]["register"]["ok"].as_u64().unwrap() > 4, "{}", summary["operations"]);
    assert_eq!(check(&summary, "refusals")["result"], "pass");
    assert_eq!(output.status.code(), Some(3));
}
