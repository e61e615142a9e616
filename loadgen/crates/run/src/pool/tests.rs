//! Tests with fake generators that misbehave.

use futures_util::future::BoxFuture;
use loadgen_cluster::pool::Part;
use tokio::{io::DuplexStream, task::JoinSet};

use super::*;

/// Acts as a generator, given its part and the streams of messages to and from the run.
type Script = fn(Part, MessageReader<DuplexStream>, MessageWriter<DuplexStream>) -> BoxFuture<'static, ()>;

struct FakeGenerators(Script);

impl Launcher for FakeGenerators {
    fn launch<'a>(
        &'a self,
        part: Part,
        _out: &'a std::path::Path,
    ) -> BoxFuture<'a, std::io::Result<Launched>> {
        let (orders, heard) = tokio::io::duplex(1 << 16);
        let (output, reports) = tokio::io::duplex(1 << 16);
        let mut task = JoinSet::new();
        let running = (self.0)(part, MessageReader::new(heard), MessageWriter::new(output));
        task.spawn(async move {
            running.await;
            Some("exit status: 9".to_owned())
        });
        let (orders, reports): (Box<_>, Box<_>) = (Box::new(orders), Box::new(reports));
        Box::pin(async move { Ok(Launched { orders, reports, handle: Box::new(task) }) })
    }
}

fn tasks(of: u32) -> Vec<(Task, PathBuf)> {
    let task = |part| Task {
        part,
        scenario: String::new(),
        nodes: Vec::new(),
        routes: Default::default(),
        security: loadgen_cluster::access::Security::Plain,
        names: Default::default(),
        registrar: None,
        libraries: None,
        latencies: true,
    };
    Part::all(of).map(|part| (task(part), PathBuf::new())).collect()
}

fn done() -> Report {
    Report::Done(Counted { records: 7, blake3: "aa".to_owned() })
}

/// Gets ready, waits for the start, and works until it is stopped.
async fn get_ready(reader: &mut MessageReader<DuplexStream>, writer: &mut MessageWriter<DuplexStream>) {
    assert!(matches!(reader.next().await.unwrap(), Some(Order::Prepare(_))));
    writer.say(&Report::Ready).await.unwrap();
    assert!(matches!(reader.next().await.unwrap(), Some(Order::Start { .. })));
}

async fn work_until_stopped(
    reader: &mut MessageReader<DuplexStream>,
    writer: &mut MessageWriter<DuplexStream>,
) {
    writer.say(&Report::Counts(Counts::new(1, [2, 0, 0, 0]))).await.unwrap();
    assert_eq!(reader.next().await.unwrap(), Some(Order::Stop));
    writer.say(&done()).await.unwrap();
}

/// Runs a pool with fake generators, and returns the errors as text.
async fn script(script: Script, stop: watch::Receiver<bool>) -> (Vec<String>, Counts) {
    let mut pool = Pool::assemble(&FakeGenerators(script), tasks(3)).await.unwrap();
    let tally = pool.tally();
    pool.start(Instant::now()).await.unwrap();
    let Finished { wrong, .. } = pool.finish(stop).await;
    (wrong.iter().map(ToString::to_string).collect(), tally.total())
}

fn is_second(part: Part) -> bool {
    part.to_string() == "g2"
}

#[tokio::test(start_paused = true)]
async fn all_are_told_to_stop_and_their_counts_are_added() {
    let (sender, stop) = watch::channel(false);
    let generators: Script = |_, mut reader, mut writer| {
        Box::pin(async move {
            get_ready(&mut reader, &mut writer).await;
            work_until_stopped(&mut reader, &mut writer).await;
        })
    };
    let telling = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        sender.send(true).unwrap();
    };
    let ((wrong, total), ()) = tokio::join!(script(generators, stop), telling);
    assert_eq!(wrong, [""; 0]);
    assert_eq!(total, Counts::new(3, [6, 0, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn one_that_dies_is_named_and_ends_the_load_of_the_others() {
    let (_keep, stop) = watch::channel(false);
    let generators: Script = |part, mut reader, mut writer| {
        Box::pin(async move {
            get_ready(&mut reader, &mut writer).await;
            if !is_second(part) {
                work_until_stopped(&mut reader, &mut writer).await;
            }
        })
    };
    let (wrong, _) = script(generators, stop).await;
    assert_eq!(wrong, ["load generator g2 ended before it was done: exit status: 9"]);
}

#[tokio::test(start_paused = true)]
async fn one_that_stands_still_is_given_up() {
    let (_keep, stop) = watch::channel(false);
    let generators: Script = |part, mut reader, mut writer| {
        Box::pin(async move {
            get_ready(&mut reader, &mut writer).await;
            if is_second(part) {
                std::future::pending::<()>().await;
            }
            loop {
                match tokio::time::timeout(Duration::from_secs(1), reader.next()).await {
                    Ok(order) => break assert_eq!(order.unwrap(), Some(Order::Stop)),
                    Err(_) => writer.say(&Report::Counts(Counts::default())).await.unwrap(),
                }
            }
            writer.say(&done()).await.unwrap();
        })
    };
    let (wrong, _) = script(generators, stop).await;
    assert_eq!(wrong, ["load generator g2 has not reported for 20s"]);
}

#[tokio::test(start_paused = true)]
async fn one_that_misses_the_start_is_told_of_and_goes_on() {
    let (_keep, stop) = watch::channel(false);
    let generators: Script = |part, mut reader, mut writer| {
        Box::pin(async move {
            get_ready(&mut reader, &mut writer).await;
            if is_second(part) {
                writer.say(&Report::Late { by_ms: 12.34 }).await.unwrap();
            }
            writer.say(&done()).await.unwrap();
        })
    };
    let (wrong, _) = script(generators, stop).await;
    assert_eq!(wrong, ["load generator g2 received the start time 12.3 ms late"]);
}

#[tokio::test(start_paused = true)]
async fn a_pool_fails_if_one_generator_cannot_get_ready() {
    let generators: Script = |part, mut reader, mut writer| {
        Box::pin(async move {
            assert!(matches!(reader.next().await.unwrap(), Some(Order::Prepare(_))));
            if is_second(part) {
                let reason = "set-up failed: seal: no".to_owned();
                writer.say(&Report::Failed { reason }).await.unwrap();
            } else {
                writer.say(&Report::Ready).await.unwrap();
                // The other generators end with the pool.
                assert_eq!(reader.next::<Order>().await.unwrap(), None);
            }
        })
    };
    let error = Pool::assemble(&FakeGenerators(generators), tasks(3)).await.err().unwrap();
    assert_eq!(error.to_string(), "load generator g2: set-up failed: seal: no");
}

#[tokio::test(start_paused = true)]
async fn what_each_has_recorded_is_as_it_says_and_unknown_of_one_that_died() {
    let (_keep, stop) = watch::channel(false);
    let generators: Script = |part, mut reader, mut writer| {
        Box::pin(async move {
            get_ready(&mut reader, &mut writer).await;
            if !is_second(part) {
                writer.say(&done()).await.unwrap();
            }
        })
    };
    let mut pool = Pool::assemble(&FakeGenerators(generators), tasks(3)).await.unwrap();
    pool.start(Instant::now()).await.unwrap();
    let counted = pool.finish(stop).await.counted;
    let records: Vec<Option<u64>> = counted.iter().map(|one| one.as_ref().map(|one| one.records)).collect();
    assert_eq!(records, [Some(7), None, Some(7)]);
}
