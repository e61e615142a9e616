//! Merges the recordings of the load generators, and checks that they are complete.

use std::{
    path::{Path, PathBuf},
    time::SystemTime,
};

use loadgen_cluster::pool::Part;
use loadgen_record::{Counted, HistoryCount, file, merge};
use loadgen_scenario::client::OperationNames;

use crate::{RunError, folder, progress::Step};

/// The history of a run.
pub(crate) struct Gathered {
    /// Its size, and the size of each part, as reported by its generator.
    pub(crate) history: HistoryCount,
    /// Descriptions of lost records.
    pub(crate) flaws: Vec<String>,
}

/// Merges the recordings in `parts` into the folder of the run. `started` is the start of the first stage. Without
/// parts, the only generator has recorded directly in that folder. The result is compared with the number of records
/// that each generator has `counted`, so that losses on disk are noticed. For generators that died, whatever they have
/// written is used.
pub(crate) fn gather(
    run: &Path,
    parts: &[PathBuf],
    counted: Vec<Option<Counted>>,
    started: SystemTime,
    names: OperationNames,
) -> Result<Gathered, RunError> {
    let here = [run.to_owned()];
    let folders = if parts.is_empty() { &here[..] } else { parts };
    let (mut history, mut flaws) = (HistoryCount::default(), Vec::new());
    history.cut_off = Some(counted.iter().any(Option::is_none));
    for (part, (folder, counted)) in Part::all(folders.len() as u32).zip(folders.iter().zip(counted)) {
        let left = Counted::of(&folder.join(file::HISTORY))?;
        match &counted {
            Some(told) if *told != left => flaws.push(format!(
                "load generator {part} wrote {} records, but its history has {} and does not match them",
                told.records, left.records
            )),
            Some(_) | None => {}
        }
        history.parts.push(counted.unwrap_or(left));
    }
    history.whole = if parts.is_empty() {
        history.parts.first().cloned().unwrap_or_default()
    } else {
        let _step = Step::begin("merging what the generators recorded");
        let whole = merge(parts, run, started, names)?;
        folder::remove_parts(run)?;
        whole
    };
    Ok(Gathered { history, flaws })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use loadgen_record::{HistoryRecord, HistoryWriter, LatencyLog};
    use loadgen_scenario::OperationKind;

    use super::*;

    /// Two generators with three records each: their folders, and the sizes that they report.
    fn recorded(run: &Path) -> (Vec<PathBuf>, Vec<Option<Counted>>) {
        let record = |place: u64| {
            let part = folder::make_part(run, &format!("g{}", place + 1)).unwrap();
            let mut writer = HistoryWriter::create(&part.join(file::HISTORY)).unwrap();
            for op in 0..3 {
                let (op, due_ns) = (2 * op + place, op as i64);
                writer.append(&HistoryRecord::Shed { op, due_ns, kind: OperationKind::View.into() }).unwrap();
            }
            LatencyLog::create(&part.join(file::LATENCY), SystemTime::now()).unwrap().finish().unwrap();
            (part, Some(writer.finish().unwrap()))
        };
        (0..2).map(record).unzip()
    }

    #[test]
    fn what_is_all_there_is_whole() {
        let run = tempfile::tempdir().unwrap();
        let (parts, counted) = recorded(run.path());
        let gathered =
            gather(run.path(), &parts, counted, SystemTime::now(), OperationNames::default()).unwrap();
        assert_eq!(gathered.flaws, [""; 0]);
        assert_eq!(gathered.history.whole, Counted::of(&run.path().join(file::HISTORY)).unwrap());
        assert_eq!((gathered.history.missing(2), gathered.history.cut_off), (None, Some(false)));
    }

    #[test]
    fn what_the_disk_has_lost_before_it_was_merged_is_missed() {
        let run = tempfile::tempdir().unwrap();
        let (parts, counted) = recorded(run.path());
        let history = parts[1].join(file::HISTORY);
        let bytes = fs::read(&history).unwrap();
        fs::write(&history, &bytes[..bytes.len() - 3]).unwrap();
        let gathered =
            gather(run.path(), &parts, counted, SystemTime::now(), OperationNames::default()).unwrap();
        assert!(gathered.flaws[0].starts_with("load generator g2 wrote 3 records"), "{:?}", gathered.flaws);
        assert!(
            gathered.history.missing(2).unwrap().contains("6 records were written, but the history has 5")
        );
    }

    #[test]
    fn what_the_disk_has_changed_is_noticed_although_nothing_is_missing() {
        let run = tempfile::tempdir().unwrap();
        let (parts, counted) = recorded(run.path());
        let history = parts[0].join(file::HISTORY);
        let mut bytes = fs::read(&history).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(&history, bytes).unwrap();
        let gathered =
            gather(run.path(), &parts, counted, SystemTime::now(), OperationNames::default()).unwrap();
        assert_eq!(gathered.flaws.len(), 1, "{:?}", gathered.flaws);
    }

    #[test]
    fn of_a_generator_that_died_there_is_what_it_has_left() {
        let run = tempfile::tempdir().unwrap();
        let (parts, mut counted) = recorded(run.path());
        counted[1] = None;
        let gathered =
            gather(run.path(), &parts, counted, SystemTime::now(), OperationNames::default()).unwrap();
        assert_eq!((gathered.flaws.len(), gathered.history.missing(2)), (0, None));
        assert_eq!(gathered.history.cut_off, Some(true));
    }
}
