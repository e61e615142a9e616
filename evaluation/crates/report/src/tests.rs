use std::path::Path;

use evaluation_analysis::verdict::Verdict;
use evaluation_synthetic::{SyntheticRun, fault};
use loadgen_record::{
    Containers, HistoryRecord, NodeLimits, Outcome, Readback, Reply,
    read::{History, LogLine, LogTail, NodeLog},
};
use loadgen_scenario::{Arrival, HistoryCheck};
use serde_json::Value;

use super::*;

fn written(run: &RunDirectory) -> (tempfile::TempDir, Assessment) {
    let folder = tempfile::tempdir().unwrap();
    let assessment = assess(run);
    write(folder.path(), run, &assessment).unwrap();
    if let Some(root) = std::env::var_os("VEIL_KEEP_FIGURES") {
        let name = assessment.judgement.verdict.name();
        let kept = Path::new(&root).join(format!("report-{name}"));
        std::fs::create_dir_all(&kept).unwrap();
        write(&kept, run, &assessment).unwrap();
        let text = brief(run, &assessment);
        std::fs::write(kept.join("terminal.txt"), text).unwrap();
    }
    (folder, assessment)
}

pub(crate) fn brief(run: &RunDirectory, assessment: &Assessment) -> String {
    terminal::render(run, assessment, Path::new("report.html"), terminal::Detail::Brief)
}

fn read(folder: &tempfile::TempDir, name: &str) -> String {
    std::fs::read_to_string(folder.path().join(name)).unwrap()
}

/// A leader's death after which much is wrong.
fn broken_run() -> RunDirectory {
    let mut plan = SyntheticRun::leader_kill();
    plan.outages[0] = (15.003, 16.9);
    let mut run = plan.run();
    let nodes = &mut run.readback.as_mut().unwrap().nodes;
    nodes[2].images.remove(3);
    nodes[0].images[5].grants[0].used += 1;
    nodes[2].hash = [9; 32];
    run
}

#[test]
fn every_derived_file_is_written_and_old_figures_go() {
    let run = SyntheticRun::leader_kill().run();
    let (folder, assessment) = written(&run);
    for name in [
        file::HTML,
        file::MARKDOWN,
        file::SUMMARY,
        file::FAILOVER,
        file::TIMESERIES,
        "figures/timeline.png",
        "figures/timeline.svg",
        "figures/fault-0.png",
        "figures/percentiles.svg",
        "figures/nodes.png",
    ] {
        let size = folder.path().join(name).metadata().unwrap().len();
        assert!(size > 100, "{name} is empty");
    }
    std::fs::write(folder.path().join("figures/fault-9.png"), "old").unwrap();
    std::fs::write(folder.path().join("figures/notes.txt"), "mine").unwrap();
    write(folder.path(), &run, &assessment).unwrap();
    assert!(!folder.path().join("figures/fault-9.png").exists());
    assert!(folder.path().join("figures/notes.txt").exists());
}

#[test]
fn the_original_summary_is_kept_once_and_every_format_has_its_verdict_and_what_was_not_recorded() {
    let (mut run, records) = SyntheticRun::leader_kill().run_and_records();
    run.manifest.version = "0.1.2".to_owned();
    let folder = tempfile::tempdir().unwrap();
    evaluation_synthetic::write(folder.path(), &run, &records);
    let first = r#"{ "format": 2, "verdict": "fail", "versions": { "evaluation": "0.1.3" } }"#;
    // Meanwhile, yet another version has reported the run.
    for summary in [first, &first.replace("fail", "inconclusive")] {
        std::fs::write(folder.path().join(file::SUMMARY), summary).unwrap();
        let Made { run, assessment, .. } = make(folder.path()).unwrap();
        assert_eq!(read(&folder, file::ORIGINAL_SUMMARY), first);
        let now: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
        assert_eq!(now["verdict"], "pass");
        assert_eq!(now["original"], serde_json::json!({ "verdict": "fail", "version": "0.1.3" }));
        assert_eq!(now["not_recorded"][0], "crashes");
        for text in [brief(&run, &assessment), read(&folder, file::HTML), read(&folder, file::MARKDOWN)] {
            assert!(text.contains("the verdict of Veil 0.1.3 was fail"), "{text}");
            assert!(text.contains("not recorded: crashes; fault evidence"), "{text}");
        }
    }
}

#[test]
fn the_original_summary_is_kept_although_it_or_its_copy_is_damaged() {
    let (mut run, records) = SyntheticRun::leader_kill().run_and_records();
    run.manifest.version = "0.1.6".to_owned();
    for (summary, copy) in [(r#"{ "format": 2, "verdict": "fail" }"#, Some("")), ("\u{feff}{ \"verd", None)] {
        let folder = tempfile::tempdir().unwrap();
        evaluation_synthetic::write(folder.path(), &run, &records);
        std::fs::write(folder.path().join(file::SUMMARY), summary).unwrap();
        if let Some(copy) = copy {
            std::fs::write(folder.path().join(file::ORIGINAL_SUMMARY), copy).unwrap();
        }
        make(folder.path()).and_then(|_| make(folder.path())).unwrap();
        assert_eq!(read(&folder, file::ORIGINAL_SUMMARY), summary);
    }
}

#[test]
fn a_run_of_this_version_has_no_original_summary() {
    let (run, records) = SyntheticRun::leader_kill().run_and_records();
    let folder = tempfile::tempdir().unwrap();
    evaluation_synthetic::write(folder.path(), &run, &records);
    let made = make(folder.path()).and_then(|_| make(folder.path())).unwrap();
    assert!(made.run.original.is_none() && !folder.path().join(file::ORIGINAL_SUMMARY).exists());
}

#[test]
fn summary_json_has_the_keys_that_scripts_read() {
    let (folder, _) = written(&SyntheticRun::leader_kill().run());
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    let keys = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    let has = |value: &Value, names: &[&str]| {
        for name in names {
            assert!(value.get(name).is_some(), "{name} is missing in {:?}", keys(value));
        }
    };
    assert_eq!(summary["verdict"], "pass");
    has(&summary, &["verdict", "operations", "latency_ms", "faults", "checks", "limits"]);
    let counts = ["offered", "ok", "failed", "unknown", "shed"];
    let quantiles = ["mean", "p50", "p90", "p95", "p99", "p999", "max"];
    has(&summary["operations"], &counts);
    has(&summary["operations"]["view"], &counts);
    has(&summary["latency_ms"], &quantiles);
    has(&summary["latency_ms"]["view"], &quantiles);
    has(&summary["send_error_ms"]["view"], &quantiles);
    assert_eq!(summary["send_error_ms"]["p99"], 0.02, "each is sent 20 us after it is due");
    has(
        &summary["faults"][0],
        &[
            "kind",
            "target",
            "injected_at_s",
            "elect_at_most_ms",
            "downtime",
            "later_outage",
            "distinguishable",
            "longest_gap_ms",
            "recover_at_least_ms",
            "lost_work",
        ],
    );
    for outage in [&summary["faults"][0]["downtime"], &summary["faults"][0]["later_outage"]] {
        has(
            outage,
            &["at_least_ms", "at_most_ms", "last_answer_s", "from_s", "to_s", "next_answer_s", "noise_ms"],
        );
    }
    has(&summary["checks"][0], &["name", "result", "operations"]);
    has(&summary["limits"][0], &["text", "holds", "value"]);

    let fault = &summary["faults"][0];
    assert_eq!((&fault["kind"], &fault["target"]), (&"kill".into(), &"leader".into()));
    assert_eq!(["elect_at_least_ms", "elect_at_most_ms"].map(|key| &fault[key]), [298.0, 300.0]);
    let operations = &summary["operations"];
    let sum: u64 =
        ["view", "discover", "grant"].iter().map(|kind| operations[kind]["offered"].as_u64().unwrap()).sum();
    assert_eq!(operations["offered"].as_u64().unwrap(), sum);
    assert!(operations.get("seal").is_none(), "set-up is not load");
    let names: Vec<_> =
        summary["checks"].as_array().unwrap().iter().map(|c| c["name"].as_str().unwrap()).collect();
    assert_eq!(names, HistoryCheck::ALL.map(HistoryCheck::name));
    assert_eq!((&summary["driver"], &summary["nodes"]), (&"process".into(), &3.into()));
    assert_eq!((&summary["started"], &summary["duration_s"]), (&"2026-11-21T01:55:36Z".into(), &45.0.into()));
    assert_eq!(summary["rate_per_s"]["throughput"], summary["measured"]["throughput_per_s"]);
    assert_eq!(summary["latency_ms"]["mean"], summary["measured"]["latency_ms"]["mean"]);
    let warm = summary["measured"]["requests"]["offered"].as_u64();
    assert!(warm < operations["offered"].as_u64(), "only the counts include the warm-up");
    assert_eq!(summary["versions"]["run"], env!("CARGO_PKG_VERSION"));
}

#[test]
fn a_fault_is_followed_by_what_the_nodes_logged_around_it() {
    let mut run = SyntheticRun::leader_kill().run();
    let line = |at_s, text: &str| LogLine { at_s, node: 3, text: text.into() };
    run.quotes = vec![line(5.0, "INFO far from it"), line(15.303, "INFO <b>this node leads</b>")];
    let (folder, _) = written(&run);
    let page = read(&folder, file::HTML);
    assert!(page.contains("   15.303  n3  INFO &lt;b&gt;this node leads&lt;/b&gt;\n"), "{page}");
    assert!(!page.contains("far from it"));
}

/// Of five minutes at 500 operations a second, with more than a hundred faults.
#[test]
fn the_page_of_a_long_run_can_be_sent_by_mail() {
    let (folder, assessment) = written(&SyntheticRun::many_kills(116).run());
    assert!(assessment.series.len() >= 3000, "{} s", assessment.series.len() / 10);
    let bytes = read(&folder, file::HTML).len();
    assert!(bytes < 3_000_000, "{bytes} bytes");
}

#[test]
fn the_page_needs_nothing_but_itself() {
    let (folder, _) = written(&SyntheticRun::leader_kill().run());
    let page = read(&folder, file::HTML);
    for outside in ["http://", "https://", "src=", "<link", "@import", "url("] {
        assert!(!page.contains(outside), "the page contains {outside}");
    }
    assert_eq!(page.matches("<svg").count(), 5);
    // One script, which is the one that browsers are told to run, and its data.
    assert_eq!(page.matches("<script").count(), 2);
    let (_, script) = page.split_once("<script>").unwrap();
    let (script, _) = script.split_once("</script>").unwrap();
    assert!(page.contains(&page::policy(Some(script))), "the page is not allowed to run its script");
    assert!(page.contains("leader killed, 12 requests lost, recovered after 432 to 602 ms, 351 to 354 ms of downtime, no data lost"));
    assert!(page.contains("A &lt;processor&gt; &amp; more"), "what was recorded is escaped");
    assert!(page.contains("# as &lt;resolved&gt;"));
}

#[test]
fn who_explores_a_closed_loop_is_told_what_its_latencies_leave_out() {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.load.arrival = Arrival::Closed;
    let (folder, _) = written(&run);
    let page = read(&folder, file::HTML);
    let (_, explorer) = page.split_once("<section id=\"explore\"").unwrap();
    let (explorer, _) = explorer.split_once("</section>").unwrap();
    assert!(explorer.contains(Arrival::Closed.caveat().unwrap()), "{explorer}");
}

#[test]
fn a_failure_says_what_failed_and_shows_counter_examples() {
    let (folder, assessment) = written(&broken_run());
    assert_eq!(assessment.judgement.verdict, Verdict::Fail);
    let page = read(&folder, file::HTML);
    for expected in [
        "fault[*].downtime &lt;= 1s",
        "n3 does not hold image",
        "views of image",
        "at log index 1000",
        "acknowledged writes were lost",
    ] {
        assert!(page.contains(expected), "{expected}");
    }
    let markdown = read(&folder, file::MARKDOWN);
    assert!(markdown.contains("**fail**") && markdown.contains("**not met**"));
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    assert_eq!(summary["verdict"], "fail");
    assert_eq!(summary["limits"][0]["holds"], false);
    assert_eq!(summary["checks"][0]["result"], "fail");
}

#[test]
fn a_missing_certificate_is_told_once_for_all_checks() {
    let mut run = SyntheticRun::leader_kill().run();
    let silent = (1..=3).map(|node| (node, Readback::OPERATORS_ONLY.to_owned())).collect();
    run.readback = Some(Readback { nodes: Vec::new(), silent });
    let (folder, _) = written(&run);
    for name in [file::HTML, file::MARKDOWN] {
        // Among the reasons of the verdict, and below the checks.
        assert_eq!(read(&folder, name).matches(Readback::OPERATORS_ONLY).count(), 2, "{name}");
    }
}

#[test]
fn a_counter_example_is_drawn_and_what_was_looked_at_is_told() {
    let (mut run, mut records) = SyntheticRun::leader_kill().run_and_records();
    let told = records.iter_mut().rev().find_map(|record| match record {
        HistoryRecord::Complete { outcome: Outcome::Ok(Reply::Viewed { views_left, .. }), .. } => {
            Some(views_left)
        }
        _ => None,
    });
    *told.unwrap() = 17;
    run.history = History::join(records).unwrap();
    let (folder, assessment) = written(&run);
    assert_eq!(
        assessment.judgement.reasons,
        ["the history is not linearizable (check linearizable: 1 violation)"]
    );
    let page = read(&folder, file::HTML);
    for expected in [
        "no order explains",
        "<pre tabindex=\"0\">",
        "stuck at: ",
        "17 left",
        "operations on 82 users, images, grants and groups",
    ] {
        assert!(page.contains(expected), "{expected}");
    }
    assert!(read(&folder, file::MARKDOWN).contains("stuck at: "));
    let markdown = markdown::measurements(&run, &assessment);
    let row = markdown.lines().find(|line| line.starts_with("| `linearizable` |")).unwrap();
    assert!(row.contains("no order explains") && !row.contains("stuck at"), "{row}");
    assert!(markdown.contains("`linearizable` examined "), "{markdown}");
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    assert!(summary["checks"][3]["examined"].as_str().unwrap().contains("steps"), "{summary}");
    assert!(summary["checks"][0]["examined"].is_null());
}

#[test]
fn of_many_faults_the_distribution_is_told_and_each_is_folded_up() {
    let run = SyntheticRun::many_kills(100).run();
    let (folder, assessment) = written(&run);
    let kill = &assessment.kinds[0];
    let [median, worst] = [0.5, 1.0].map(|q| words::spread(&kill.unavailable, q));
    let (page, markdown) = (read(&folder, file::HTML), read(&folder, file::MARKDOWN));
    assert!(
        page.contains("100 faults, at worst no request lost, recovered after ")
            && page.contains(&format!("<b>{median}</b>")),
        "{median}"
    );
    for summary in ["Each of the 100 faults", "All 301 events"] {
        assert!(page.contains(&format!("<summary>{summary}</summary>")), "{summary}");
    }
    assert!(markdown.contains("| fault | metric | n | median | p90 | p99 | worst |"), "{markdown}");
    let row =
        markdown.lines().find(|line| line.starts_with("| kill | downtime, lower bound | 100 |")).unwrap();
    assert!(row.contains(&median) && row.ends_with(&format!("{worst} |")), "{row}");
    let folded = markdown.find("<details>").unwrap()..markdown.find("</details>").unwrap();
    assert_eq!(markdown[folded].matches("kill of the leader").count(), 100);
    let terminal = brief(&run, &assessment);
    assert!(terminal.lines().count() < 17 && terminal.contains(&median), "{terminal}");

    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    let kinds = &summary["fault_kinds"];
    assert_eq!((&kinds[0]["kind"], &kinds[0]["n"]), (&"kill".into(), &100.into()));
    for figure in [
        "elect_at_most_ms",
        "downtime_at_least_ms",
        "downtime_at_most_ms",
        "noise_ms",
        "longest_gap_ms",
        "recover_at_least_ms",
    ] {
        for key in ["n", "endless", "p50", "p90", "p99", "max"] {
            assert!(kinds[0][figure][key].is_number(), "{figure}.{key} in {kinds}");
        }
    }
    let close = (kinds[0]["downtime_at_least_ms"]["p50"].as_f64().unwrap()
        - kill.unavailable.quantile(0.5).unwrap())
    .abs();
    assert!(close < 0.001, "{kinds}");
}

#[test]
fn a_few_faults_are_a_table_without_a_distribution_and_the_page_says_why() {
    let (folder, _) = written(&SyntheticRun::many_kills(3).run());
    let page = read(&folder, file::HTML);
    assert!(page.contains("No distribution is drawn of fewer than 10 faults of a kind"));
    assert!(!page.contains("<details>") && !folder.path().join("figures/ecdf.png").exists());
    let (folder, _) = written(&SyntheticRun::leader_kill().run());
    let page = read(&folder, file::HTML);
    assert!(!page.contains("No distribution") && !page.contains("Faults by kind"), "one fault is no kind");
}

#[test]
fn stages_of_a_write_are_told_in_their_order_where_nodes_have_told_them() {
    let mut run = SyntheticRun::leader_kill().run();
    let sample = |stage: &str, node, p50_us| loadgen_record::StageSample {
        node,
        stage: stage.into(),
        count: 1234,
        p50_us,
        p99_us: 12_500,
        max_us: 40_000,
    };
    run.stages = vec![sample("fsync", 2, 900), sample("fsync", 1, 800), sample("frame", 1, 20)];
    let (folder, _) = written(&run);
    let markdown = read(&folder, file::MARKDOWN);
    let table = "| frame | n1 | 1,234 | 0.02 | 12.5 | 40.0 |\n| fsync | n1 | 1,234 | 0.80 | 12.5 | 40.0 |\n\
                 | fsync | n2 | 1,234 | 0.90 | 12.5 | 40.0 |\n";
    assert!(markdown.contains(table), "{markdown}");
    let client = markdown.lines().position(|line| line.starts_with("| client | all | ")).expect("no whole");
    assert!(markdown.lines().nth(client + 1).is_some_and(|line| line.starts_with("| frame ")), "{markdown}");
    assert!(
        read(&folder, file::HTML).contains("Write latency by stage")
            && folder.path().join("figures/stages.png").exists()
    );
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    assert_eq!(summary["stages"][1]["p50_us"], 800);
    let (folder, _) = written(&SyntheticRun::leader_kill().run());
    assert!(!read(&folder, file::HTML).contains("Write latency by stage"));
}

/// A run in containers: n1 has a log of two lines, n2 an empty one, and that of n3 is gone.
fn run_in_containers() -> RunDirectory {
    let mut run = SyntheticRun::leader_kill().run();
    let m = &mut run.manifest;
    m.driver = "docker".into();
    m.containers = Some(Containers {
        engine: "Docker 20.10.24, API 1.41".into(),
        image: "sha256:2fb1c4".into(),
        image_bytes: 9_227_469,
        network: "veil-7".into(),
        subnet: "172.30.0.0/24".into(),
        generators: Vec::new(),
    });
    m.limits = Some(NodeLimits { cpus: Some(0.5), memory_bytes: Some(256 << 20), disk_bytes: None });
    m.links = Some("direct, cut by iptables".into());
    m.first_request_s = Some(2.345);
    for node in &mut m.nodes {
        let path = format!("nodes/n{}/log.txt", node.id);
        let tail = match node.id {
            1 => Ok(LogTail {
                bytes: 5000,
                lines: vec!["WARN <b>late</b> & slow".into(), "| ERROR".into()],
                whole: false,
            }),
            2 => Ok(LogTail { bytes: 0, lines: vec![], whole: true }),
            _ => Err("not kept".into()),
        };
        node.container = Some(format!("c0ffee{}", node.id));
        node.log = Some(path.clone());
        run.logs.insert(node.id, NodeLog { path, tail });
    }
    run
}

#[test]
fn a_report_names_what_ran_where() {
    let (folder, _) = written(&run_in_containers());
    let (page, markdown) = (read(&folder, file::HTML), read(&folder, file::MARKDOWN));
    for fact in [
        "docker, 3 nodes",
        "Docker 20.10.24, API 1.41",
        "sha256:2fb1c4, 8.8 MiB",
        "veil-7, 172.30.0.0/24",
        "0.5 CPUs, 256 MiB of memory",
        "direct, cut by iptables",
        "2.3 s after the program was started",
        "c0ffee2",
        "not kept",
        "4.9 KiB",
    ] {
        assert!(page.contains(fact), "{fact} in the page");
        assert!(markdown.contains(fact), "{fact} in {markdown}");
    }
    assert!(
        page.contains("<a href=\"nodes/n1/log.txt\">") && !page.contains("<a href=\"nodes/n3/log.txt\">")
    );
    assert!(markdown.contains("[nodes/n2/log.txt](nodes/n2/log.txt), empty"));
    assert!(page.contains("WARN &lt;b&gt;late&lt;/b&gt; &amp; slow\n| ERROR"), "logs are escaped");
    assert_eq!(page.matches("<details>").count(), 1, "an empty log has nothing to fold up");

    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    let environment = &summary["environment"];
    assert_eq!(environment["driver"], "docker");
    assert_eq!(environment["containers"]["engine"], "Docker 20.10.24, API 1.41");
    assert_eq!(environment["limits"]["memory_bytes"], 256 << 20);
    assert_eq!(environment["links"], "direct, cut by iptables");
    assert_eq!(environment["first_request_s"], 2.345);
    assert_eq!(environment["nodes"][2]["container"], "c0ffee3");
    assert_eq!(environment["nodes"][2]["log"], "nodes/n3/log.txt");
}

#[test]
fn a_report_of_processes_has_no_empty_columns() {
    let (folder, _) = written(&SyntheticRun::leader_kill().run());
    let (page, markdown) = (read(&folder, file::HTML), read(&folder, file::MARKDOWN));
    for absent in ["container", "engine", "<details>"] {
        assert!(!page.contains(absent) && !markdown.contains(absent), "{absent}");
    }
    assert!(markdown.contains("| node | client address | cluster address |"), "{markdown}");
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    assert!(summary["environment"]["containers"].is_null());
}

#[test]
fn a_run_that_was_cut_off_is_inconclusive_and_still_has_a_report() {
    let mut run = SyntheticRun::leader_kill().run();
    run.readback = None;
    run.nodes.clear();
    run.manifest.complete = false;
    run.manifest.interrupted = Some("Ctrl-C".into());
    run.scenario.faults.push(fault(60, loadgen_scenario::Target::node(3)));
    let (folder, assessment) = written(&run);
    assert_eq!(assessment.judgement.verdict, Verdict::Inconclusive);
    assert!(read(&folder, file::HTML).contains("the run is not complete: Ctrl-C"));
}

#[test]
fn tables_have_a_row_for_each_thing_and_as_many_cells_as_names() {
    let (folder, assessment) = written(&SyntheticRun::leader_kill().run());
    for (name, rows) in [(file::FAILOVER, 1), (file::TIMESERIES, assessment.series.len())] {
        let text = read(&folder, name);
        let widths: Vec<usize> = text.lines().map(|l| l.split(',').count()).collect();
        assert_eq!(widths.len(), rows + 1, "{name}");
        assert!(widths.iter().all(|w| *w == widths[0]), "{name}");
    }
    assert!(read(&folder, file::FAILOVER).contains("0,kill,leader,n2,15.001,15.003,23.200,"));
    let offered: u64 = read(&folder, file::TIMESERIES)
        .lines()
        .skip(1)
        .map(|l| l.split(',').nth(1).unwrap().parse::<u64>().unwrap())
        .sum();
    assert_eq!(offered, assessment.total.offered);
}

#[test]
fn failover_csv_has_the_outage_of_a_standard_operation() {
    use loadgen_scenario::OperationKind::{Add, View};

    let mut run = SyntheticRun::leader_kill().run();
    run.history.operations.iter_mut().filter(|one| one.kind == View).for_each(|one| one.kind = Add.into());
    let faults = evaluation_analysis::failover::analyse(&run);
    let text = csv::failover_by_operation(&faults, run.scenario.operation_names());
    let header = text.lines().next().unwrap().split(',');
    let row = text.lines().find(|row| row.contains(",add,")).unwrap().split(',');
    let cells = std::collections::BTreeMap::from_iter(header.zip(row));
    let ms = |side: &str| cells[&*format!("downtime_{side}_ms")].parse::<f64>().unwrap();
    assert!(0.0 < ms("at_least") && ms("at_least") <= ms("at_most"), "{text}");
    assert_eq!(text.lines().count(), 4, "only the three kinds of the load: {text}");
}

#[test]
fn each_request_can_be_had_as_a_row() {
    let (run, mut text) = (broken_run(), Vec::new());
    csv::requests(&run, &mut text).unwrap();
    let (text, total) = (String::from_utf8(text).unwrap(), assess(&run).total);
    assert!(text.starts_with("due_s,done_s,operation,outcome,latency_ms,warmup\n"));
    assert_eq!(text.lines().count() as u64, total.offered + 1);
    assert_eq!(text.matches(",ok,").count() as u64, total.ok);
}

#[test]
fn lost_requests_are_not_called_lost_work() {
    let run = broken_run();
    let (folder, assessment) = written(&run);
    let terminal = brief(&run, &assessment);
    assert!(terminal.contains(" failed") && !terminal.contains("lost work"), "{terminal}");
    for text in [read(&folder, file::HTML), read(&folder, file::MARKDOWN)] {
        assert!(text.contains("lost requests") && !text.contains("lost work"), "{text}");
    }
}

#[test]
fn eleven_faults_have_no_p99_and_roles_are_not_pooled() {
    let mut run = SyntheticRun::many_kills(11).run();
    let kinds = |run: &RunDirectory| {
        serde_json::from_str::<Value>(&summary_json(run, &assess(run))).unwrap()["fault_kinds"].take()
    };
    let all = kinds(&run);
    let downtime = &all[0]["downtime_at_least_ms"];
    assert!(all[0]["role"].is_null() && downtime["p90"].is_number() && downtime["p99"].is_null(), "{all}");

    run.scenario.faults[0].target = loadgen_scenario::Target::Follower;
    for event in run.events.iter_mut().filter(|event| event.fault == Some(0)) {
        event.node = event.node % 3 + 1;
    }
    let all = kinds(&run);
    assert_eq!([&all[0]["role"], &all[1]["role"]], ["follower", "leader"]);
    assert_eq!([&all[0]["n"], &all[1]["n"]], [1, 10]);
}

#[test]
fn what_is_no_run_directory_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let error = make(folder.path()).unwrap_err().to_string();
    assert!(error.ends_with("is not a run directory: scenario.toml is missing"), "{error}");
}

#[test]
fn a_fault_that_did_nothing_is_said_to_be_like_none_in_every_format() {
    let mut plan = SyntheticRun::leader_kill();
    plan.outages.clear();
    plan.events.retain(|event| event.term != Some(2));
    let run = plan.run();
    let (folder, assessment) = written(&run);
    assert_eq!(assessment.failovers[0].is_distinguishable(), Some(false));
    let terminal = brief(&run, &assessment);
    for text in [read(&folder, file::HTML), read(&folder, file::MARKDOWN), terminal] {
        assert!(text.contains("within noise"), "{text}");
    }
    let summary: Value = serde_json::from_str(&read(&folder, file::SUMMARY)).unwrap();
    assert_eq!(summary["faults"][0]["distinguishable"], false);
    assert_eq!(summary["fault_kinds"][0]["distinguishable"], 0);
    let (header, row) = {
        let text = read(&folder, file::FAILOVER);
        let mut lines = text.lines().map(|line| line.split(',').map(str::to_owned).collect::<Vec<_>>());
        (lines.next().unwrap(), lines.next().unwrap())
    };
    let told = header.iter().position(|name| name == "distinguishable").unwrap();
    assert_eq!(row[told], "false");
}

#[test]
fn a_row_of_overlapping_waits_says_when_they_began_and_ended() {
    let (folder, assessment) = written(&broken_run());
    let wait = &assessment.waits[0];
    assert!(wait.from_s < 15.1 && wait.to_s >= 16.9, "{wait:?}");
    let cells = format!("| {:.3} s | {:.3} s |", wait.from_s, wait.to_s);
    let report = read(&folder, file::MARKDOWN);
    assert!(report.contains(&cells), "{cells} is not in\n{report}");
}

#[test]
fn a_bug_report_is_short_and_about_the_chosen_finding() {
    let mut run = SyntheticRun::leader_kill().run();
    let nodes = &mut run.readback.as_mut().unwrap().nodes;
    nodes[2].images.remove(3);
    nodes[2].hash = [9; 32];
    let line = |text: String| LogLine { at_s: 23.0, node: 3, text };
    run.quotes = vec![line("skipping a damaged segment".into())];
    run.quotes.extend(('a'..='z').map(|name| line(format!("loading {name}"))));
    let mut assessment = assess(&run);
    assessment.lead_with("diverged/converged");
    let repeat = finding::reproduction(&run, &assessment, true);
    let text = bug_report::render(&run, &assessment, &[], &repeat, None).unwrap();
    assert!(text.lines().next().unwrap().contains(" of converged: ") && text.lines().count() < 90, "{text}");
    for part in [
        "**Expected:** ",
        "At 15.00 s, kill of the leader",
        "n3  skipping a",
        "`evaluation replay least.toml`",
        "no_lost_ack",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}
