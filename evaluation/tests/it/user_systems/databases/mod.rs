//! Correctly configured databases pass under every fault that applies to them. `VEIL_SEED` varies the runs.

use std::{fs, path::Path};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};

use super::{Project, examples::example, has, has_fuse};

/// The load for each fault, s: it lasts 2 s, may need a restart, and the next one waits for 3 s.
const SLOT_S: usize = 7;
/// The load that is left for slow restarts, and to see the recovery, s.
const TAIL_S: usize = 20;

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn etcd_passes_under_every_fault() {
    if has(&["etcd", "etcdctl"]) {
        let project = example("etcd");
        let file = project.path().join("scenario.toml");
        // Its log is preallocated, so only snapshots need space.
        let settings = "env.ETCD_SNAPSHOT_COUNT = \"10\"\nports =";
        fs::write(&file, fs::read_to_string(&file).unwrap().replacen("ports =", settings, 1)).unwrap();
        assert_passes(project, "scenario.toml");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn mariadb_passes_under_every_fault() {
    if has(&["mariadbd", "mariadb-install-db"]) {
        // Its installer splits paths at spaces.
        assert_passes(Project(tempfile::tempdir().unwrap()), "mariadb.toml");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn postgres_passes_under_every_fault() {
    if has(&["pg_ctlcluster", "pg_isready"]) {
        assert_passes(example("postgres"), "postgres.toml");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn redis_passes_under_every_fault() {
    if has(&["redis-server"]) {
        assert_passes(example("redis-sentinel"), "redis.toml");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn sqlite_passes_under_every_fault() {
    assert_passes(Project::empty(), "sqlite.toml");
}

fn assert_passes(mut project: Project, scenario: &str) {
    if !has(&["python3"]) || !has_fuse() {
        return;
    }
    let seed = std::env::var("VEIL_SEED").map_or(1, |seed| seed.parse().expect("VEIL_SEED is a number"));
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/user_systems/databases");
    for file in fs::read_dir(files).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), project.path().join(file.file_name())).unwrap();
    }
    let mut rng = StdRng::seed_from_u64(seed);
    let mut kinds = applicable_faults(&project, scenario);
    shuffle(&mut kinds, &mut rng);
    let faults = Vec::from_iter(
        kinds.iter().enumerate().map(|(index, kind)| fault(kinds[..index].last(), kind, &mut rng)),
    );
    let options = [
        format!("--seed={seed}"),
        format!("--set=fault=[{}]", faults.join(", ")),
        format!("--set=load.stages=[{{ for = '{}s', rate = 20 }}]", kinds.len() * SLOT_S + TAIL_S),
        // Whether the load generator is in time depends on the machine.
        "--set=pass.implied=['every_stage', 'recovered', 'half_answered', 'whole_history']".to_owned(),
    ];
    let run = project.run_file(scenario, &options.each_ref().map(String::as_str));

    project.0.disable_cleanup(true);
    println!("VEIL_SEED={seed}; a run that fails is kept in {}", run.folder.display());
    assert_eq!(run.is_consistent("").values("faults.kind"), Vec::from_iter(kinds.iter().map(String::as_str)));
    // A pass alone would allow a few idle faults.
    for fault in run.values("faults") {
        let rows = fault["evidence"].as_array().unwrap();
        assert!(rows.iter().any(|row| row["what"] != "idle" && row["what"] != "no_effect"), "{fault:#}");
    }
    project.0.disable_cleanup(false);
}

/// The types that `evaluation try` offers, apart from those that need a call or a request to aim at.
fn applicable_faults(project: &Project, scenario: &str) -> Vec<String> {
    let (code, printed) = project.output(&["try", scenario]);
    assert_eq!(code, 0, "{printed}");
    let list = printed.lines().find_map(|line| line.strip_prefix("  faults: "));
    let kinds = list.expect(&printed).split(", ");
    kinds.filter(|kind| !kind.ends_with("_call") && *kind != "duplicate_request").map(str::to_owned).collect()
}

/// A random order, without those that `docs/testing/known-anomalies.md` excludes.
fn shuffle(kinds: &mut [String], rng: &mut StdRng) {
    kinds.shuffle(rng);
    kinds.sort_by_key(|kind| kind == "drop_connections");
    let [cut, error] =
        ["power_cut", "disk_error"].map(|name| kinds.iter().position(|kind| kind == name).expect(name));
    if error < cut {
        kinds.swap(cut, error);
    }
}

/// A `[[fault]]` as an inline table. It hits the leader, if there is one.
fn fault(previous: Option<&String>, kind: &str, rng: &mut StdRng) -> String {
    let start = match previous.map(String::as_str) {
        None => "at = '3s'",
        // A database may exit seconds after this heal, and a fault would find it down.
        Some("disk_error" | "disk_full") => "at = '3s', after = 'all_healed', wait = '12s'",
        Some(_) => "at = '3s', after = 'all_healed', wait = '3s'",
    };
    let heal = match kind {
        "restart" | "move_leader" | "compact" => "",
        // A log of small records takes this long to need another block.
        "disk_full" => ", heal = '9s'",
        _ => ", heal = '2s'",
    };
    let settings = match kind {
        "clock" if rng.random() => ", ahead = '30s'",
        "clock" => ", behind = '30s'",
        "link" => ", delay = '20ms', jitter = '20ms', loss = 0.02",
        "groups" => ", groups = 'n1+n2/n3'",
        _ => "",
    };
    format!("{{ do = '{kind}', {start}{heal}{settings} }}")
}
