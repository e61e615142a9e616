//! The revision of etcd counts writes. No read may see a lower one than an earlier write has returned.

use std::{
    env,
    io::{Read, Write},
    net::{TcpStream, ToSocketAddrs},
    thread,
    time::Duration,
};

use antithesis_sdk::{antithesis_init, assert_always, assert_sometimes, random::random_choice};
use serde_json::{json, Value};

const TIMEOUT: Duration = Duration::from_millis(500);
/// `counter` in Base64.
const KEY: &str = "Y291bnRlcg==";

/// The revision with which any member answers. Faults cause errors, which are no failure of the test.
fn revision(endpoints: &[&str], method: &str, body: &Value) -> Option<u64> {
    let address = random_choice(endpoints)?.to_socket_addrs().ok()?.next()?;
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let body = body.to_string();
    let request = format!("POST /v3/kv/{method} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let answer: Value = response.split_once("\r\n\r\n")?.1.parse().ok()?;
    answer["header"]["revision"].as_str()?.parse().ok()
}

fn main() -> Result<(), env::VarError> {
    antithesis_init();
    let endpoints = env::var("ENDPOINTS")?;
    let endpoints = Vec::from_iter(endpoints.split_whitespace());
    let range = json!({ "key": KEY, "serializable": env::var("SERIALIZABLE")? == "true" });
    for _ in 0..10 {
        let written = revision(&endpoints, "put", &json!({ "key": KEY }));
        assert_sometimes!(written.is_none(), "a write fails", &json!({}));
        if let Some((written, read)) = written.zip(revision(&endpoints, "range", &range)) {
            let details = json!({ "written": written, "read": read });
            assert_always!(read >= written, "the revision never goes back", &details);
        }
        thread::sleep(TIMEOUT / 10);
    }
    Ok(())
}
