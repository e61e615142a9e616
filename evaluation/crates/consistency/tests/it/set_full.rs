//! Following the elements of a set through all reads.

use evaluation_consistency::{Analysis, Model, Options, Validity, check, read};

use crate::{names, options_with};

/// Adds 1 with this outcome, and then reads once for each character: `+` with the element, `-` without.
fn judged(model: &str, outcome: &str, reads: &str, options: &Options) -> Analysis {
    let mut log = format!("0 :invoke :add 1\n0 :{outcome} :add 1\n");
    for read in reads.chars() {
        log += &format!("1 :invoke :read nil\n1 :ok :read [{}]\n", if read == '+' { "1" } else { "" });
    }
    let model: Model = model.parse().expect("it is a model");
    check(&read(log.as_bytes()).expect("it is a log"), model, options).expect("it fits the model")
}

#[test]
fn every_sequence_of_five_reads_is_classified() {
    let lenient = Options::default();
    let strict = options_with(|it| it.linearizable = true);
    for (bits, outcome) in (0..32).flat_map(|bits| [(bits, "ok"), (bits, "info")]) {
        let reads = format!("{bits:05b}").replace('0', "-").replace('1', "+");
        let due = if outcome == "ok" { &reads } else { reads.trim_start_matches('-') };
        let is_lost = due.ends_with('-');
        let kinds = [(is_lost, "lost"), (due.contains("+-"), "back again"), (due.contains('-'), "stale")];
        let expected = kinds.into_iter().find_map(|(applies, name)| applies.then_some(name));
        assert_eq!(
            names(&judged("set-full", outcome, &reads, &strict)),
            expected.as_slice(),
            "{outcome} {reads}"
        );
        let full = judged("set-full", outcome, &reads, &lenient);
        assert_eq!(full.validity == Validity::Invalid, is_lost);
        assert_eq!(full.summary.contains("stale"), expected.is_some() && !is_lost);
        let plain = judged("set", outcome, &reads, &lenient);
        assert_eq!(plain.validity == Validity::Invalid, is_lost && outcome == "ok");
    }
}

#[test]
fn a_read_during_the_load_proves_no_loss() {
    let options = options_with(|it| it.no_final_read = true);
    assert_eq!(judged("set-full", "ok", "+-", &options).validity, Validity::Unknown);
}
