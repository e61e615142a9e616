//! The closed loop: each user sends an operation when the previous one has ended. A slow cluster therefore gets fewer
//! requests, and the latencies do not include requests that users would have sent in the meantime (coordinated
//! omission).

use std::future::Future;

use tokio::{sync::watch, task::JoinSet, time::Instant};

use super::fire::until_ended;

/// Lets each of `users` send one operation after the other from `start` until `end`, and returns when all have ended.
/// `turn` carries out an operation, given the user and the number of the operation, from 0. Each user sends at most
/// `most` operations. `stop` ends the loop early.
pub async fn take_turns<F>(
    users: impl IntoIterator<Item = u32>,
    (start, end): (Instant, Instant),
    most: u64,
    mut stop: watch::Receiver<bool>,
    turn: impl Fn(u32, u64) -> F + Clone + Send + Sync + 'static,
) where
    F: Future<Output = ()> + Send + 'static,
{
    tokio::select! {
        () = tokio::time::sleep_until(start) => {}
        _ = stop.wait_for(|stop| *stop) => return,
    }
    let mut tasks = JoinSet::new();
    for user in users {
        let (turn, stop) = (turn.clone(), stop.clone());
        tasks.spawn(async move {
            for number in 0..most {
                if Instant::now() >= end || *stop.borrow() {
                    return;
                }
                turn(user, number).await;
            }
        });
    }
    until_ended(tasks, stop).await;
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use parking_lot::Mutex;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_user_waits_for_an_answer_and_a_slow_cluster_is_asked_less() {
        let begun = Arc::new(Mutex::new(Vec::new()));
        let noted = begun.clone();
        let start = Instant::now() + SECOND;
        let turn = move |user: u32, number: u64| {
            noted.lock().push((user, number, start.elapsed().as_millis()));
            // User 1 is answered ten times as slowly.
            tokio::time::sleep(Duration::from_millis(if user == 1 { 250 } else { 25 }))
        };
        let (_keep, stop) = watch::channel(false);
        take_turns([0, 1], (start, start + SECOND), 1_000, stop, turn).await;
        let of = |user| begun.lock().iter().filter(|begun| begun.0 == user).count();
        assert_eq!((of(0), of(1)), (40, 4));
        assert!(begun.lock().iter().all(|(_, _, at)| *at < 1_000));
    }

    #[tokio::test(start_paused = true)]
    async fn it_stops_when_told_and_nobody_has_more_than_the_limit() {
        let (sender, stop) = watch::channel(false);
        let start = Instant::now();
        let turn = |_, _| tokio::time::sleep(Duration::from_millis(10));
        take_turns([0], (start, start + SECOND), 3, stop.clone(), turn).await;
        assert_eq!(start.elapsed().as_millis(), 30);
        let telling = async {
            tokio::time::sleep(Duration::from_millis(95)).await;
            sender.send(true).unwrap();
        };
        tokio::join!(take_turns([0], (start, start + SECOND), 1_000, stop, turn), telling);
        assert!(start.elapsed() < SECOND / 2);
    }
}
