//! Random histories on files in memory, checked against every state that the files went through.

use super::*;

const FILES: usize = 2;

struct Machine {
    model: Model<usize>,
    files: [Vec<u8>; FILES],
}

impl Machine {
    fn new() -> Self {
        Self { model: Model::new(), files: Default::default() }
    }

    fn write(&mut self, file: usize, range: Range<usize>, value: u8) {
        let data = &mut self.files[file];
        let span = range.start as u64..range.end as u64;
        self.model.write(file as u64, data.len() as u64, span, |at| page(data, at)).unwrap();
        data.resize(data.len().max(range.end), 0);
        data[range].fill(value);
    }

    fn truncate(&mut self, file: usize, length: usize) {
        let data = &mut self.files[file];
        let size = data.len() as u64;
        self.model.reshape(file as u64, size, length as u64..size, |at| page(data, at)).unwrap();
        data.resize(length, 0);
    }

    fn crashed(&self, seed: u64) -> ([Vec<u8>; FILES], Vec<usize>) {
        let crash = self.model.clone().crash(seed);
        let mut files = self.files.clone();
        for (file, rollback) in crash.files {
            let data = &mut files[file as usize];
            data.resize(rollback.size.map_or(data.len(), |size| size as usize), 0);
            for (sector, offset) in data.chunks_mut(SECTOR).zip((0..).step_by(SECTOR)) {
                if let Some(old) = rollback.sectors.get(&offset) {
                    sector.copy_from_slice(&old[..sector.len()]);
                }
            }
        }
        (files, crash.undo)
    }

    fn outcomes(&self) -> std::collections::BTreeSet<Vec<u8>> {
        (0..100).map(|seed| self.crashed(seed).0[0].clone()).collect()
    }
}

fn page(data: &[u8], offset: u64) -> Result<Vec<u8>, ()> {
    data[offset as usize..].chunks(PAGE as usize).next().map(Vec::from).ok_or(())
}

#[test]
fn a_crash_leaves_only_sectors_that_existed_since_the_last_sync() {
    for seed in 0..1000 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut machine = Machine::new();
        let mut states = vec![machine.files.clone()];
        let mut synced = [0; FILES];
        let mut logged = Vec::new();
        let mut replaced = Vec::new();
        for step in 1..random.random_range(2..25) {
            let file = random.random_range(0..FILES);
            let size = machine.files[file].len();
            let start = if random.random_bool(0.5) { size } else { random.random_range(0..size + 5000) };
            match random.random_range(0..10) {
                0 => {
                    machine.model.sync(file as u64);
                    synced[file] = step;
                    logged.clear();
                }
                1 => machine.truncate(file, start),
                kind @ (2 | 3) => {
                    if kind == 3 {
                        machine.model.order_data(file as u64);
                        replaced.push((file, step));
                    }
                    machine.model.log(vec![step]);
                    logged.insert(0, step);
                }
                _ => machine.write(file, start..start + random.random_range(1..6000), step as u8),
            }
            states.push(machine.files.clone());
        }
        let (files, undone) = machine.crashed(seed);
        assert_eq!(machine.crashed(seed).0, files);
        assert!(logged.starts_with(&undone), "seed {seed}: the journal is not a prefix");
        for (file, step) in replaced.into_iter().filter(|(_, step)| !undone.contains(step)) {
            synced[file] = synced[file].max(step);
        }
        for (file, data) in files.iter().enumerate() {
            let until = undone.last().copied().unwrap_or(states.len());
            let sizes = || states[synced[file]..until].iter().map(|state| state[file].len());
            assert!((sizes().min()..=sizes().max()).contains(&Some(data.len())), "seed {seed}: size");
            for (sector, at) in data.chunks(SECTOR).zip((0..).step_by(SECTOR)) {
                let mut possible = states[synced[file]..].iter();
                assert!(
                    possible.any(|state| state[file].get(at..at + sector.len()) == Some(sector)),
                    "seed {seed}: {at}"
                );
            }
        }
    }
}

#[test]
fn overwrites_tear_at_sectors_and_appends_at_pages() {
    let mut machine = Machine::new();
    machine.write(0, 0..5000, 1);
    assert_eq!(machine.outcomes(), [0, 4096, 5000].map(|size| vec![1; size]).into());
    machine.model.sync(0);
    machine.write(0, 0..2 * SECTOR, 2);
    assert_eq!(machine.outcomes().len(), 4);
}

#[test]
fn time_commits_the_journal_and_later_the_data() {
    let mut machine = Machine::new();
    machine.model.log(vec![1]);
    machine.write(0, 0..1, 1);
    machine.model.advance(COMMIT);
    assert_eq!(machine.model.take_durable(), [1]);
    assert_eq!(machine.outcomes().len(), 2);
    machine.model.advance(WRITEBACK);
    assert_eq!(machine.outcomes(), [vec![1]].into());
}

#[test]
fn a_page_whose_sync_failed_is_written_only_if_it_changes_again() {
    let mut machine = Machine::new();
    machine.write(0, 0..2, 1);
    assert!(machine.model.fail_sync(0));
    assert!(!machine.model.fail_sync(0));
    machine.model.sync_all();
    assert_eq!(machine.outcomes(), [vec![0, 0]].into());
    machine.write(0, 0..1, 2);
    machine.model.sync(0);
    assert_eq!(machine.outcomes(), [vec![2, 1]].into());
}

#[test]
fn a_flushed_range_is_durable_with_the_next_commit_and_the_rest_is_not() {
    let mut machine = Machine::new();
    machine.write(0, 0..8000, 1);
    machine.model.flush_range(0, 8000, 0..1);
    assert!(machine.outcomes().contains(&Vec::new()));
    machine.model.commit();
    assert_eq!(machine.outcomes(), [4096, 8000].map(|size| vec![1; size]).into());
}
