use std::sync::{
    Mutex,
    atomic::{AtomicU64, Ordering},
};

use tokio::task::JoinSet;

use super::*;

/// Rounds that end when the test says so. Each has the index that was committed when it began.
#[derive(Clone, Default)]
struct Rounds {
    committed: Arc<AtomicU64>,
    in_flight: Arc<Mutex<Vec<oneshot::Sender<()>>>>,
}

impl Rounds {
    fn queue(&self, is_distant: bool) -> IndexQueue {
        let rounds = self.clone();
        in_rounds(
            move || is_distant,
            move || {
                let index = rounds.committed.load(Ordering::SeqCst);
                let (end, ended) = oneshot::channel();
                rounds.in_flight.lock().unwrap().push(end);
                async move {
                    ended.await.unwrap();
                    Ok(index)
                }
            },
        )
    }

    async fn wait_for_rounds(&self, count: usize) {
        while self.in_flight.lock().unwrap().len() < count {
            tokio::task::yield_now().await;
        }
    }

    fn end_first(&self) {
        self.in_flight.lock().unwrap().remove(0).send(()).unwrap();
    }
}

#[tokio::test]
async fn who_comes_while_rounds_are_in_flight_shares_a_later_one_and_learns_of_later_changes() {
    let (rounds, mut asking) = (Rounds::default(), JoinSet::new());
    let queue = rounds.queue(false);
    for round in 1..=ROUNDS {
        let queue = queue.clone();
        asking.spawn(async move { queued(&queue).await });
        rounds.wait_for_rounds(round).await;
    }
    rounds.committed.store(7, Ordering::SeqCst);
    let mut later = JoinSet::new();
    for _ in 0..100 {
        let queue = queue.clone();
        later.spawn(async move { queued(&queue).await });
    }
    for _ in 0..200 {
        tokio::task::yield_now().await;
    }
    assert_eq!(rounds.in_flight.lock().unwrap().len(), ROUNDS, "too many rounds at a time");
    rounds.end_first();
    rounds.wait_for_rounds(ROUNDS).await;
    while !rounds.in_flight.lock().unwrap().is_empty() {
        rounds.end_first();
    }
    assert_eq!(asking.join_all().await, vec![Ok(0); ROUNDS]);
    assert_eq!(later.join_all().await, vec![Ok(7); 100], "one more round for all of them");
}

#[tokio::test(start_paused = true)]
async fn at_a_distance_a_read_waits_only_if_a_round_has_just_begun() {
    let (rounds, mut asking) = (Rounds::default(), JoinSet::new());
    let queue = rounds.queue(true);
    let mut rounds_after = async |time: Duration| {
        let queue = queue.clone();
        asking.spawn(async move { queued(&queue).await });
        tokio::time::sleep(time).await;
        rounds.in_flight.lock().unwrap().len()
    };
    for round in 1..=ROUNDS {
        assert_eq!(rounds_after(2 * SPACING).await, round);
    }
    assert_eq!(rounds_after(SPACING / 4).await, ROUNDS + 1);
    assert_eq!(rounds_after(SPACING / 4).await, ROUNDS + 1);
    assert_eq!(rounds_after(SPACING).await, ROUNDS + 2);
}

/// Lets node 1 confirm a round with followers that answer after so many milliseconds. Returns whom it asked, and how long
/// it took.
async fn round(
    quorum: &Quorum,
    voters: &[NodeId],
    delay_ms: impl Fn(NodeId) -> u64,
) -> (Vec<NodeId>, Duration) {
    let (asked, began) = (Mutex::new(Vec::new()), Instant::now());
    let ask = async |id| {
        asked.lock().unwrap().push(id);
        tokio::task::yield_now().await;
        tokio::time::sleep(Duration::from_millis(delay_ms(id))).await;
    };
    quorum.confirm(1, voters, |id| Some(ask(id))).await;
    (asked.into_inner().unwrap(), began.elapsed())
}

#[tokio::test(start_paused = true)]
async fn only_a_near_majority_is_asked_until_it_is_late() {
    let (quorum, voters) = (Quorum::default(), [1, 2, 3]);
    let silent = |node| move |id| if id == node { 1_000 } else { 0 };
    assert_eq!(round(&quorum, &voters, silent(2)).await, (vec![2, 3], Duration::ZERO));
    assert_eq!(round(&quorum, &voters, |_| 0).await, (vec![3], Duration::ZERO));
    assert_eq!(round(&quorum, &voters, silent(3)).await, (vec![3, 2], HEAD_START));
    assert_eq!(round(&quorum, &voters, silent(3)).await, (vec![2, 3], Duration::ZERO));
}

#[tokio::test(start_paused = true)]
async fn a_round_ends_with_the_last_answer_that_a_majority_needs() {
    let quorum = Quorum::default();
    for (voters, last) in [
        (&[1][..], 0),
        (&[1, 2], 2),
        (&[1, 2, 3], 2),
        (&[1, 2, 3, 4], 3),
        (&[1, 2, 3, 4, 5], 3),
        (&[2, 3, 4], 3),
    ] {
        assert_eq!(
            round(&quorum, voters, |id| 10 * id).await.1,
            Duration::from_millis(10 * last),
            "{voters:?}"
        );
    }
}
