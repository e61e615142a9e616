//! Checks that a task has one worker at a time, and that no task stays in the table forever.

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha20Rng;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn task(number: u128) -> RequestId {
    RequestId::new(1_000, number)
}

#[test]
fn however_often_a_client_asks_its_task_has_one_worker() {
    let mut table = TaskTable::default();
    assert_eq!(table.assign(task(1), &[], SECOND, || 1), 1);
    assert_eq!(table.assign(task(1), &[], SECOND, || panic!("it has a worker")), 1);
    // The worker was busy, or its connection was lost.
    assert_eq!(table.assign(task(1), &[1], SECOND, || 2), 2);
    assert_eq!(table.assign(task(1), &[1], SECOND, || panic!("it has another worker")), 2);
    let TaskCounts { assigned, reassigned, .. } = table.counts();
    assert_eq!((assigned, reassigned), (1, 1));
    table.acknowledge(task(1), 3 * SECOND);
    let image = ImageId(task(1).0);
    let ended = TaskRecord { image, worker: 2, state: TaskState::Acknowledged, age_ms: 2_000, workers: 2 };
    assert_eq!((table.is_empty(), table.records(9, 5 * SECOND)), (true, vec![ended]));
}

#[test]
fn the_tasks_of_a_lost_worker_move_if_there_is_another() {
    let mut table = TaskTable::default();
    for (number, worker) in [(1, 1), (2, 2), (3, 1)] {
        table.assign(task(number), &[], SECOND, || worker);
    }
    assert!(!table.tend(SECOND, |worker| worker == 1, Some), "nobody else is there");
    assert!(table.tend(SECOND, |worker| worker == 1, |lost| Some(lost + 2)));
    let workers: Vec<_> = (1..=4).map(|number| table.worker(task(number))).collect();
    assert_eq!(workers, [Some(3), Some(2), Some(3), None]);
    assert!(!table.tend(SECOND, |worker| worker == 1, |_| None));
}

#[test]
fn a_new_coordinator_learns_of_a_task_from_the_client_that_waits() {
    let mut table = TaskTable::default();
    table.claim(task(1), 2, SECOND);
    assert_eq!(table.assign(task(1), &[], SECOND, || panic!("it has a worker")), 2);
    table.acknowledge(task(1), SECOND);
    // This was sent before the acknowledgement.
    table.claim(task(1), 2, SECOND);
    assert!(table.is_empty());
}

#[test]
fn a_new_coordinator_learns_of_tasks_from_their_workers_and_believes_clients_more() {
    let mut table = TaskTable::default();
    table.adopt(&[task(1), task(2)], 1, SECOND);
    // This client has moved on to another worker, and the first one does not know.
    table.claim(task(1), 2, SECOND);
    table.adopt(&[task(1)], 1, SECOND);
    assert_eq!([1, 2].map(|number| table.worker(task(number))), [Some(2), Some(1)]);
    // The other client still waits for a worker that is lost.
    assert!(table.tend(SECOND, |worker| worker == 1, |_| Some(3)));
    table.claim(task(2), 1, SECOND);
    assert_eq!(table.worker(task(2)), Some(3));
    table.acknowledge(task(2), SECOND);
    table.adopt(&[task(2)], 1, SECOND);
    assert_eq!(table.len(), 1);
}

#[test]
fn a_full_table_still_assigns() {
    let mut table = TaskTable::default();
    for number in 0..=MAX_TASKS as u128 {
        assert_eq!(table.assign(task(number), &[], SECOND, || 1), 1);
    }
    assert_eq!(table.len(), MAX_TASKS);
}

#[test]
fn after_100_000_tasks_with_failures_the_table_is_empty() {
    const TASKS: u128 = 100_000;
    let (mut table, mut random, mut now) = (TaskTable::default(), ChaCha20Rng::seed_from_u64(1), SECOND);
    // Tasks whose clients wait for them.
    let mut waiting: Vec<RequestId> = Vec::new();
    for number in 0..TASKS {
        now += Duration::from_millis(1);
        let worker = random.random_range(1..=5);
        table.assign(task(number), &[], now, || worker);
        // One client in a hundred disappears without notice.
        if random.random_range(0..100) > 0 {
            waiting.push(task(number));
        }
        // On average, as many tasks end as begin, in any order.
        while waiting.len() > 200 {
            let done = waiting.swap_remove(random.random_range(0..200));
            match random.random_range(0..10) {
                // The worker fails first.
                0 => {
                    let failed = table.worker(done).unwrap_or(1);
                    let other = table.assign(done, &[failed], now, || failed % 5 + 1);
                    assert_ne!(other, failed);
                    waiting.push(done);
                }
                // The acknowledgement is repeated, and a claim comes too late.
                1 => {
                    table.acknowledge(done, now);
                    table.claim(done, worker, now);
                    table.acknowledge(done, now);
                }
                _ => table.acknowledge(done, now),
            }
        }
        if number % 50 == 0 {
            let lost = random.random_range(1..=5);
            table.tend(now, |worker| worker == lost, |lost| Some(lost % 5 + 1));
        }
        if number % 1_000 == 0 {
            waiting.iter().for_each(|task| table.claim(*task, worker, now));
        }
        // Another node coordinates for a while.
        if number % 30_000 == 29_999 {
            table.clear();
            waiting.iter().for_each(|task| table.claim(*task, worker, now));
            assert_eq!(table.len(), waiting.len());
        }
    }
    let orphans = table.len() - waiting.len();
    assert!((1..1_000).contains(&orphans), "{orphans}");
    waiting.iter().for_each(|task| table.acknowledge(*task, now));
    assert_eq!(table.len(), orphans);
    table.tend(now + ORPHANED_AFTER + SECOND, |_| false, |_| None);
    assert!(table.is_empty());
    let TaskCounts { assigned, acknowledged, orphaned, .. } = table.counts();
    assert!(u128::from(assigned) == TASKS && acknowledged > 98_000 && orphaned > 500, "{:?}", table.counts());
}
