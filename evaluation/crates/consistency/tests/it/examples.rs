//! One small history for each rule.

use evaluation_consistency::{
    Analysis, CheckError, Event, History, HistoryError, Isolation, Model, Options, Type, Validity, check,
    read,
};
use serde_json::json;

use crate::{names, options_with};

/// Judges operations that follow one another. Each is `f argument`, with `=> result` or a `fail` or `info` before it.
fn serial(model: Model, options: &Options, operations: &[&str]) -> Result<Analysis, CheckError> {
    check(&serial_history(operations), model, options)
}

fn serial_history(operations: &[&str]) -> History {
    let mut text = String::new();
    for (process, operation) in operations.iter().enumerate() {
        let (kind, rest) = match operation.split_once(' ') {
            Some((kind @ ("fail" | "info"), rest)) => (kind, rest),
            _ => ("ok", *operation),
        };
        let (f, values) = rest.split_once(' ').expect("it has a value");
        let (argument, result) = values.split_once(" => ").unwrap_or((values, values));
        for (kind, value) in [("invoke", argument), (kind, result)] {
            text += &format!(
                "{{:process {process} :node \"n{process}\" :type :{kind} :f :{f} :value {value}}}\n"
            );
        }
    }
    read(text.as_bytes()).expect("it is EDN")
}

pub fn judged(model: Model, operations: &[&str]) -> Analysis {
    serial(model, &Options::default(), operations).expect("it fits the model")
}

#[test]
fn a_diagnosis_names_the_wrong_answer_unless_either_of_two_may_be_wrong() {
    let cases: [(Model, &[&str], &[&str]); 9] = [
        (Model::CasRegister, &["write 1", "write 2", "read 1", "read 2"], &["n2"]),
        (Model::CasRegister, &["write 1", "write 1", "write 2", "read 1", "read 2"], &["n3"]),
        (Model::Set, &["add 1", "add 2", "read nil => [1]"], &["n2"]),
        (Model::Set, &["read nil => [1]", "add 1", "read nil => [1]"], &["n0"]),
        (Model::Queue, &["enqueue 1", "dequeue nil", "dequeue nil"], &["n1", "n2"]),
        (Model::Counter, &["add 1", "read 0", "read 1"], &["n1"]),
        (Model::ListAppend, &["fail txn [[:append 1 1]]", "txn [[:r 1 [1]]]"], &["n1"]),
        (Model::RwRegister, &["fail txn [[:w 1 1]]", "txn [[:r 1 1]]"], &["n1"]),
        (Model::UniqueIds, &["generate 1", "generate 1"], &[]),
    ];
    for (model, operations, nodes) in cases {
        let found = check(&serial_history(operations), model, &Options::default())
            .unwrap()
            .anomalies
            .remove(0)
            .diagnosis;
        let found = Vec::from_iter(found.wrong_answers.into_iter().filter_map(|answer| answer.node));
        assert_eq!(found, nodes, "{operations:?}");
    }
}

#[test]
fn a_diagnosis_names_the_write_that_was_lost() {
    let cases: [(Model, &[&str], _, _); 4] = [
        (Model::CasRegister, &["write 1", "write 2", "read 1"], Some("Lost write"), Some(2)),
        (Model::CasRegister, &["write 1", "write 2", "read 1", "read 2"], Some("Stale read"), None),
        (Model::Set, &["add 1", "add 2", "read nil => [1]"], None, Some(2)),
        (Model::Queue, &["enqueue 1", "drain nil => []"], None, Some(0)),
    ];
    for (model, operations, variant, lost) in cases {
        let found = check(&serial_history(operations), model, &Options::default())
            .unwrap()
            .anomalies
            .remove(0)
            .diagnosis;
        assert_eq!((found.variant, found.lost_write.map(|write| write.start_index)), (variant, lost));
    }
}

#[test]
fn each_anomaly_of_transactions_is_forbidden_from_its_level_on() {
    use Isolation::*;
    let cases: [(&str, Isolation, &[&str]); 18] = [
        (
            "G0",
            ReadUncommitted,
            &[
                "[[:append x 1] [:append y 1]]",
                "[[:append x 2] [:append y 2]]",
                "[[:r x [1 2]] [:r y [2 1]]]",
            ],
        ),
        ("duplicate", ReadUncommitted, &["[[:append x 1]]", "[[:r x]] => [[:r x [1 1]]]"]),
        ("unexpected", ReadUncommitted, &["[[:append x 1]]", "[[:r x [1 7]]]"]),
        ("G1a", ReadCommitted, &["fail [[:append x 1]]", "[[:append x 2]]", "[[:r x [1 2]]]"]),
        ("G1b", ReadCommitted, &["[[:append x 1] [:append x 2]]", "[[:r x [1]]]"]),
        ("G1c", ReadCommitted, &["[[:append x 1] [:r y [1]]]", "[[:append y 1] [:r x [1]]]"]),
        (
            "incompatible-order",
            ReadCommitted,
            &["[[:append x 1]]", "[[:append x 2]]", "[[:r x [1]]]", "[[:r x [2]]]"],
        ),
        ("future-read", ReadCommitted, &["[[:r x [1]] [:append x 1]]"]),
        ("internal", ReadCommitted, &["[[:append x 1] [:r x []]]"]),
        ("internal", ReadCommitted, &["[[:append x 1] [:append x 2]]", "[[:r x [2]]]"]),
        ("internal", SnapshotIsolation, &["[[:append x 1]]", "[[:r x []] [:r x [1]]]"]),
        ("lost-update", SnapshotIsolation, &["[[:r x []] [:append x 1]]", "[[:r x nil] [:append x 2]]"]),
        ("G-single", SnapshotIsolation, &["[[:append x 1] [:append y 1]]", "[[:r x [1]] [:r y []]]"]),
        ("G-single", SnapshotIsolation, &["info [[:append x 1] [:append y 1]]", "[[:r x [1]] [:r y []]]"]),
        (
            "G-nonadjacent",
            SnapshotIsolation,
            &["[[:append x 1]]", "[[:append y 1]]", "[[:r x [1]] [:r y []]]", "[[:r x []] [:r y [1]]]"],
        ),
        ("G2", Serializable, &["[[:r x []] [:append y 1]]", "[[:r y []] [:append x 1]]"]),
        ("G-single-realtime", StrictSerializable, &["[[:append x 1]]", "[[:append y 1]]", "[[:r x []]]"]),
        ("G0-realtime", StrictSerializable, &["[[:append x 1]]", "[[:append x 2]]", "[[:r x [2 1]]]"]),
    ];
    for (name, weakest, transactions) in cases {
        let operations: Vec<_> = transactions.iter().map(|one| one.replacen("[[", "txn [[", 1)).collect();
        let operations: Vec<_> = operations.iter().map(String::as_str).collect();
        let mut is_forbidden = false;
        for isolation in [ReadUncommitted, ReadCommitted, SnapshotIsolation, Serializable, StrictSerializable]
        {
            is_forbidden |= isolation == weakest;
            let options = options_with(|it| it.isolation = isolation);
            let found = names(&serial(Model::ListAppend, &options, &operations).unwrap());
            assert!(
                if is_forbidden { found.contains(&name) } else { found.is_empty() },
                "{name} at {isolation}: {found:?}"
            );
        }
    }
}

#[test]
fn a_cycle_names_its_nodes_and_its_evidence() {
    let analysis =
        judged(Model::ListAppend, &["txn [[:append 1 5] [:append 2 6]]", "txn [[:r 1 [5]] [:r 2 []]]"]);
    assert_eq!(
        analysis.anomalies[0].to_string(),
        r#"G-single: Each of these 2 transactions must precede the next, in a cycle with one read that misses a write.
  T1  process 0 on n0: txn [["append",1,5],["append",2,6]] (ok, event 0 to event 1)
      wr → T2: T2 read 5 in key 1, which T1 appended
  T2  process 1 on n1: txn [["r",1,[5]],["r",2,[]]] (ok, event 2 to event 3)
      rw → T1: T2 read key 2 without 6, which T1 appended"#
    );
    assert_eq!(analysis.summary, "not strict-serializable: G-single (1); 2 of 2 operations checked");
    let svg = analysis.anomalies[0].svg();
    assert!(["T1: process 0 on n0", ">wr<", ">rw<"].iter().all(|part| svg.contains(part)), "{svg}");
}

#[test]
fn a_long_cycle_is_found_and_shown_in_part() {
    let length = 20_000;
    let step = |key| format!("txn [[:append {key} 1] [:r {} [1]]]", (key + 1) % length);
    let operations: Vec<_> = (0..length).map(step).collect();
    let options = options_with(|it| it.isolation = Isolation::ReadCommitted);
    let analysis =
        serial(Model::ListAppend, &options, &Vec::from_iter(operations.iter().map(String::as_str)));
    let cycle = analysis.unwrap().anomalies.remove(0);
    assert_eq!((cycle.name, cycle.edges.len()), ("G1c", length));
    assert!(cycle.to_string().ends_with("and 19976 more") && cycle.svg().len() < 50_000);
}

#[test]
fn the_rules_of_sets_counters_banks_and_registers() {
    let cases: [(Model, &[&str], &[&str]); 18] = [
        (Model::Set, &["add [0 1]", "add [0 2]", "add [0 3]", "read [0 nil] => [1 2 3]"], &[]),
        (Model::Set, &["add 1", "info add 2", "info add 3", "fail add 4", "read nil => #{1 2}"], &[]),
        (Model::Set, &["add 1", "read nil => []", "read nil => [1.0]"], &[]),
        (Model::Set, &["add 1", "read nil => [1]", "read nil => []"], &["lost"]),
        (Model::Set, &["add 1", "read nil => [1 1 2]"], &["duplicate", "unexpected"]),
        (Model::Set, &["read nil => [1]", "add 1", "read nil => [1]"], &["unexpected"]),
        (Model::Counter, &["add 2", "info add -1", "info add 4", "read nil => 1", "read nil => 6"], &[]),
        (Model::Counter, &["add 2", "info add -1", "read nil => 0"], &["too low"]),
        (Model::Counter, &["add 2", "fail add 1", "read nil => 3", "add 1"], &["too high"]),
        (Model::Bank, &["read nil => {0 5 1 5}", "read nil => {0 2 1 8}"], &[]),
        (Model::Bank, &["read nil => {0 5 1 5}", "read nil => {0 2 1 5}"], &["wrong total"]),
        (
            Model::Bank,
            &["read nil => {0 11 1 -1}", "read nil => {0 10 1 nil}"],
            &["missing balance", "negative balance"],
        ),
        (Model::CasRegister, &["read nil", "info write 1", "read nil", "cas [1 2]", "read nil => 2"], &[]),
        (Model::CasRegister, &["write 1", "read nil"], &["not linearizable"]),
        (Model::CasRegister, &["write [1 2]", "write [3 4]", "read nil => [3 4]"], &[]),
        (Model::CasRegister, &["write [1 2]", "cas [3 [nil 4]]", "read [1 nil] => [1 2]"], &[]),
        (Model::CasRegister, &["write [1 2]", "read [3 nil] => [3 2]"], &["not linearizable"]),
        (
            Model::KeyValue,
            &["get nil", r#"append "a""#, r#"append "b""#, r#"get nil => "ba""#],
            &["not linearizable"],
        ),
    ];
    for (model, operations, expected) in cases {
        let analysis = judged(model, operations);
        assert_eq!(names(&analysis), expected, "{operations:?}");
        assert_eq!(analysis.validity, if expected.is_empty() { Validity::Valid } else { Validity::Invalid });
    }
}

#[test]
fn options_change_the_rules() {
    let found = |model, options, operation| names(&serial(model, &options, &[operation]).unwrap());
    let overdrawn = options_with(|it| (it.negative_balances, it.total) = (true, Some(9)));
    assert_eq!(found(Model::Bank, overdrawn, "read nil => {0 11 1 -1}"), ["wrong total"]);
    assert!(found(Model::CasRegister, options_with(|it| it.initial = json!(0)), "read nil => 0").is_empty());
}

#[test]
fn a_history_that_shows_nothing_says_so() {
    for &model in Model::ALL {
        assert_eq!(judged(model, &[]).validity, Validity::Unknown);
    }
    assert_eq!(judged(Model::CasRegister, &["info write 1", "fail read nil"]).validity, Validity::Unknown);
    assert_eq!(
        judged(Model::Set, &["add 1", "read nil => [1]", "add 2", "info read nil"]).validity,
        Validity::Unknown
    );
    for (model, write) in [
        (Model::Counter, "add 1"),
        (Model::CasRegister, "write 1"),
        (Model::ListAppend, "txn [[:append 1 1]]"),
    ] {
        let analysis = judged(model, &[write]);
        assert_eq!((analysis.validity, analysis.checked), (Validity::Unknown, 0));
    }
}

#[test]
fn a_value_of_the_wrong_shape_is_an_error_that_shows_the_operation() {
    let cases: [(Model, &[&str], &str); 12] = [
        (
            Model::Bank,
            &["add 1"],
            "line 2: the model bank has transfer, read, but no `add` (try set or counter or set-full): process 0 on n0: add 1",
        ),
        (Model::CasRegister, &["write 3", r#"read nil => "3""#], r#"line 4: "3" was read, but the values"#),
        (Model::CasRegister, &["cas 3"], "needs a pair"),
        (Model::CasRegister, &["write [1 3]", "read [1 nil] => [2 3]"], "[2,3] was read"),
        (Model::KeyValue, &["get nil => 3"], "must return a string: process 0 on n0: get → 3"),
        (Model::Set, &["read nil => 3"], "must return a list"),
        (Model::Set, &["add 3", r#"read nil => ["3"]"#], "another type"),
        (Model::Counter, &["read nil => [3]"], "must return an integer"),
        (Model::Bank, &[r#"read nil => {0 "3"}"#], "integer balances"),
        (Model::ListAppend, &["txn [[:w 1 1]]"], "a transaction is a list"),
        (Model::ListAppend, &["txn [[:append 1 1] [:r 1 nil]] => [[:r 1 [1]]]"], "must repeat"),
        (Model::ListAppend, &["txn [[:append 1 1]]", "txn [[:append 1 1]]"], "must be unique"),
    ];
    for (model, operations, expected) in cases {
        let error = serial(model, &Options::default(), operations).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn events_must_pair_up() {
    let event = |kind, f: &str| Event {
        process: 7,
        kind,
        f: f.into(),
        key: None,
        value: json!(1),
        time: None,
        node: None,
    };
    let mut history = History::default();
    assert_eq!(history.push(event(Type::Ok, "add")), Err(HistoryError::NotInvoked(7)));
    history.push(event(Type::Invoke, "add")).unwrap();
    assert_eq!(history.push(event(Type::Invoke, "add")), Err(HistoryError::Busy(7)));
    assert!(matches!(history.push(event(Type::Ok, "read")), Err(HistoryError::OtherFunction { .. })));
    let value = (0..200).fold(json!(1), |inner, _| json!([inner]));
    assert_eq!(history.push(Event { value, ..event(Type::Ok, "add") }), Err(HistoryError::TooDeep));
}

#[test]
fn text_from_a_history_stays_text() {
    let lost =
        judged(Model::Set, &[r#"add "<script>&\u001b\u202e\uffff""#, "read nil => []"]).anomalies.remove(0);
    let svg = lost.svg();
    assert!(
        svg.contains("&lt;script&gt;&amp;") && !svg.contains("<script") && svg.contains(">on n1<"),
        "{svg}"
    );
    assert!(!format!("{lost}{svg}").contains(['\u{1b}', '\u{202e}', '\u{ffff}']));
}
