use std::future::pending;

use tokio::time::sleep;

use super::*;

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    command
}

async fn result(script: &str) -> Result<u32, ChildError> {
    run(shell(script), pending::<()>()).await?.unwrap().result()
}

#[tokio::test]
async fn only_the_reply_and_the_exit_status_decide_the_result() {
    assert_eq!(result("echo 'error: no' >&2; echo 7; exit 1").await.unwrap(), 7);
    let refused = result(r#"echo 'warning: error: no' >&2; echo '{"error": "no room"}'; exit 2"#).await;
    assert!(matches!(refused, Err(ChildError::Unusable(why)) if why == "no room"));
    assert!(matches!(result("kill -KILL $$").await, Err(ChildError::Killed(_))));
    assert!(matches!(result("echo 'error: no' >&2; exit 101").await, Err(ChildError::NoReply { .. })));
    assert!(matches!(run(Command::new("/no/program"), pending::<()>()).await, Err(ChildError::Io(_))));
}

#[tokio::test]
async fn the_last_lines_of_a_child_without_a_reply_are_quoted() {
    let message = result("seq 100000 >&2; exit 2").await.unwrap_err().to_string();
    assert!(
        message.starts_with("its process ended with exit status: 2\n") && message.ends_with("\n  100000")
    );
    assert_eq!(message.lines().count(), 1 + QUOTED_LINES);
}

#[tokio::test]
async fn a_process_that_hangs_is_not_waited_for() {
    assert!(run(shell("exec sleep 3600"), sleep(Duration::from_millis(10))).await.unwrap().is_none());
}

#[tokio::test]
async fn a_cancelled_child_gets_a_second_signal_and_time_to_clean_up() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut command =
        shell(r#"trap 'trap "rm data; exit" TERM' TERM; : >data; while :; do sleep 0.05; done"#);
    command.current_dir(folder.path());
    let started = async {
        while !data.exists() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(run(command, started).await.unwrap().is_none());
    assert!(!data.exists());
}
