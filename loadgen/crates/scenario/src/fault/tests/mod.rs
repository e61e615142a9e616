//! Faults of links, tested with a fake cluster.

mod fake;

use std::time::Duration;

use loadgen_cluster::{
    Cluster as _,
    link::{DirectedLink, OUTSIDE, Quality, Shape},
};
use tokio::time::sleep;
use veil_types::NodeId;

use super::*;
use fake::FakeCluster;

const SILENT: Cut = Cut::Silent;

fn effect_of(kind: impl Into<FaultKind>, fake: &FakeCluster, node: NodeId) -> Box<dyn Effect> {
    let nodes: Vec<NodeId> = fake.members().iter().map(|member| member.id).collect();
    kind.into().effect_among(&nodes, node)
}

#[test]
fn the_guide_shows_a_fault_as_it_is() {
    let guide =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/internals/extending.md"));
    assert!(guide.unwrap().contains(include_str!("../nodes/restart.rs")));
}

fn healthy(_: NodeId) -> bool {
    true
}

/// Both directions between each of these.
fn both(pairs: &[(NodeId, NodeId)]) -> Vec<DirectedLink> {
    let mut links: Vec<_> = pairs.iter().flat_map(|(a, b)| [(*a, *b), (*b, *a)]).collect();
    links.sort_unstable();
    links
}

fn slow(delay_ms: u64) -> FaultKind {
    let quality = Quality { delay: Duration::from_millis(delay_ms), ..Quality::HARMLESS };
    Link { quality, links: Reach::Nodes }.into()
}

#[tokio::test(start_paused = true)]
async fn each_fault_disturbs_its_own_links_and_leaves_them_as_they_were() {
    let quality = Quality { loss: 0.5, ..Quality::HARMLESS };
    let others = both(&[(4, 1), (4, 2), (4, 3), (4, 5)]);
    let cases: [(u64, FaultKind, _); 11] = [
        (5, Partition { cut: SILENT }.into(), others.clone()),
        (5, Flapping { period: Period(Duration::from_secs(1)), cut: SILENT }.into(), others.clone()),
        (5, Link { quality, links: Reach::Nodes }.into(), others.clone()),
        (
            5,
            Link { quality, links: Reach::All }.into(),
            both(&[(4, OUTSIDE), (4, 1), (4, 2), (4, 3), (4, 5)]),
        ),
        (5, Ignore { cut: SILENT }.into(), both(&[(4, OUTSIDE), (4, 1), (4, 2), (4, 3), (4, 5)])),
        (5, OneWay { direction: Direction::Out, cut: SILENT }.into(), vec![(4, 1), (4, 2), (4, 3), (4, 5)]),
        (5, OneWay { direction: Direction::In, cut: SILENT }.into(), vec![(1, 4), (2, 4), (3, 4), (5, 4)]),
        // n4 and n5 against n1, n2 and n3.
        (5, Halves { cut: SILENT }.into(), both(&[(4, 1), (4, 2), (4, 3), (5, 1), (5, 2), (5, 3)])),
        (5, Bridge { cut: SILENT }.into(), both(&[(4, 1), (4, 2), (4, 3)])),
        (3, Halves { cut: SILENT }.into(), both(&[(3, 1), (3, 2)])),
        // n1 hears both, but they do not hear each other.
        (3, Bridge { cut: SILENT }.into(), both(&[(3, 2)])),
    ];
    for (nodes, kind, expected) in cases {
        let fake = FakeCluster::new(nodes);
        let effect = effect_of(kind.clone(), &fake, if nodes == 5 { 4 } else { 3 });
        effect.inject(&fake).await.unwrap();
        assert_eq!(fake.disturbed(), expected, "{kind:?}");
        effect.stay(&fake, Box::pin(async {})).await.unwrap();
        effect.heal(&fake).await.unwrap();
        assert_eq!(fake.disturbed(), [], "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cut_is_silent_or_resets_as_it_is_told() {
    for (cut, cuts, resets) in [(Cut::Silent, 1, 0), (Cut::Reset, 0, 1)] {
        let fake = FakeCluster::new(3);
        effect_of(Partition { cut }, &fake, 1).inject(&fake).await.unwrap();
        assert_eq!(fake.links.shape((1, 2)), Shape { cuts, resets, ..Shape::default() });
    }
}

#[tokio::test(start_paused = true)]
async fn what_two_faults_cut_is_open_when_both_are_healed() {
    let fake = FakeCluster::new(3);
    let first = effect_of(Partition { cut: SILENT }, &fake, 1);
    let second = effect_of(Ignore { cut: SILENT }, &fake, 2);
    first.inject(&fake).await.unwrap();
    second.inject(&fake).await.unwrap();
    first.heal(&fake).await.unwrap();
    // The other fault only affects n1 and n2, so n1 and n3 must be connected again.
    first.verify_healed(&fake, &healthy).await.unwrap();
    assert!(fake.links.shape((1, 2)).is_cut() && !fake.links.shape((1, 3)).is_cut());
    second.heal(&fake).await.unwrap();
    assert_eq!(fake.disturbed(), []);
}

#[tokio::test(start_paused = true)]
async fn a_cut_that_lets_a_connection_through_is_found() {
    let kinds: [FaultKind; 6] = [
        Ignore { cut: SILENT }.into(),
        Partition { cut: Cut::Reset }.into(),
        Halves { cut: SILENT }.into(),
        OneWay { direction: Direction::Out, cut: SILENT }.into(),
        OneWay { direction: Direction::In, cut: SILENT }.into(),
        Bridge { cut: SILENT }.into(),
    ];
    for kind in kinds {
        let mut fake = FakeCluster::new(5);
        let effect = effect_of(kind.clone(), &fake, 1);
        let before = effect.verify(&fake, &healthy).await;
        assert!(matches!(before, Err(FaultError::NotCut { .. })), "{kind:?}: {before:?}");
        effect.inject(&fake).await.unwrap();
        effect.verify(&fake, &healthy).await.unwrap();
        fake.lie = Some(true);
        assert!(matches!(effect.verify(&fake, &healthy).await, Err(FaultError::NotCut { .. })), "{kind:?}");
    }
}

/// Each probe is a TLS handshake. Several at once would delay users, which would look like an effect of the fault.
#[tokio::test(start_paused = true)]
async fn links_are_probed_one_shortly_after_the_other() {
    let fake = FakeCluster::new(5);
    let partition = effect_of(Partition { cut: SILENT }, &fake, 1);
    partition.inject(&fake).await.unwrap();
    partition.heal(&fake).await.unwrap();
    partition.verify_healed(&fake, &healthy).await.unwrap();
    let probed = fake.probed.lock();
    assert_eq!(probed.len(), 8);
    let apart: Vec<_> = probed.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(apart.iter().all(|apart| *apart >= Duration::from_millis(10)), "{apart:?}");
}

#[tokio::test(start_paused = true)]
async fn a_cut_that_takes_other_links_along_is_found() {
    let mut fake = FakeCluster::new(5);
    let halves = effect_of(Halves { cut: SILENT }, &fake, 1);
    halves.inject(&fake).await.unwrap();
    halves.verify(&fake, &healthy).await.unwrap();
    // n5, in the larger half, does not answer, although no fault affects it.
    fake.lie = Some(false);
    let error = halves.verify(&fake, &healthy).await.unwrap_err();
    assert!(matches!(error, FaultError::StillCut { .. }), "{error}");
    // The effects of other faults are not reported as errors.
    halves.verify(&fake, &|_| false).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_heal_that_does_not_heal_is_found_unless_something_else_is_wrong() {
    for kind in [Partition { cut: SILENT }.into(), slow(50)] {
        let mut fake = FakeCluster::new(3);
        let effect = effect_of(kind.clone(), &fake, 1);
        effect.inject(&fake).await.unwrap();
        effect.heal(&fake).await.unwrap();
        effect.verify_healed(&fake, &healthy).await.unwrap();
        fake.lie = Some(false);
        let error = effect.verify_healed(&fake, &healthy).await.unwrap_err();
        assert!(matches!(error, FaultError::StillCut { .. }), "{error}");
        effect.verify_healed(&fake, &|node| node == 1).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_link_is_timed() {
    let mut fake = FakeCluster::new(3);
    let effect = effect_of(slow(50), &fake, 1);
    effect.inject(&fake).await.unwrap();
    effect.verify(&fake, &healthy).await.unwrap();
    fake.lie = Some(true);
    let error = effect.verify(&fake, &healthy).await.unwrap_err();
    assert!(matches!(error, FaultError::NotSlow { took: Duration::ZERO, .. }), "{error}");

    fake.lie = None;
    effect.heal(&fake).await.unwrap();
    effect.verify_healed(&fake, &healthy).await.unwrap();
    // Something unknown still causes a delay.
    fake.lag = Duration::from_millis(60);
    let error = effect.verify_healed(&fake, &healthy).await.unwrap_err();
    assert!(matches!(error, FaultError::StillSlow { .. }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn flapping_links_are_cut_half_of_the_time_and_open_in_the_end() {
    let period = Duration::from_secs(1);
    for lasts_ms in [300, 700, 9_700, 10_200] {
        let fake = FakeCluster::new(3);
        let effect = effect_of(Flapping { period: Period(period), cut: SILENT }, &fake, 2);
        effect.inject(&fake).await.unwrap();
        let (mut cut, mut looks) = (0, 0);
        let watching = async {
            loop {
                sleep(Duration::from_millis(10)).await;
                looks += 1;
                cut += u32::from(fake.links.shape((1, 2)).is_cut());
            }
        };
        let lasts = Box::pin(sleep(Duration::from_millis(lasts_ms)));
        tokio::select! {
            stood = effect.stay(&fake, lasts) => stood.unwrap(),
            () = watching => {}
        }
        effect.heal(&fake).await.unwrap();
        assert_eq!(fake.disturbed(), [], "after {lasts_ms} ms");
        if lasts_ms > 9_000 {
            let share = f64::from(cut) / f64::from(looks);
            assert!((0.45..0.55).contains(&share), "cut for {share} of the time");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn flapping_is_seen_at_any_pace_and_what_stands_still_is_found() {
    for period_ms in [100, 400, 1_000, 5_000] {
        let kind = Flapping { period: Period(Duration::from_millis(period_ms)), cut: SILENT };
        let fake = FakeCluster::new(3);
        let effect = effect_of(kind, &fake, 2);
        effect.inject(&fake).await.unwrap();
        let mut verified = Ok(());
        let until = async { verified = effect.verify(&fake, &healthy).await };
        effect.stay(&fake, Box::pin(until)).await.unwrap();
        verified.unwrap_or_else(|error| panic!("every {period_ms} ms: {error}"));
    }
    let kind = Flapping { period: Period(Duration::from_secs(1)), cut: SILENT };
    for (lie, expected) in [(true, "still came through"), (false, "connections still fail")] {
        let mut fake = FakeCluster::new(3);
        fake.lie = Some(lie);
        let error = effect_of(kind, &fake, 2).verify(&fake, &healthy).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// The page about scenarios has a row for each setting, which names the faults that have it.
#[test]
fn every_fault_is_documented_with_its_settings() {
    let page = include_str!("../../../../../../docs/reference/scenario-keys.md");
    let rows: Vec<Vec<_>> = page.lines().map(|line| line.split(" | ").collect()).collect();
    for kind in FaultKind::each() {
        let name = format!("`{}`", kind.name());
        for key in kind.setting_keys() {
            let told = |row: &Vec<&str>| {
                row[0].contains(&format!("`{key}`")) && row.get(2).is_some_and(|c| c.contains(&name))
            };
            assert!(rows.iter().any(told), "nothing says that {name} takes {key}");
        }
    }
}

#[test]
fn a_shared_key_is_described_for_each_fault_that_declares_it() {
    let stall = Vec::from_iter(FaultKind::all_keys().iter().filter(|key| key.name == "stall"));
    assert_eq!(stall.len(), 1);
    assert!(stall[0].about.starts_with("`disk_hang`: ") && stall[0].about.contains(". `slow_sync`: "));
}
