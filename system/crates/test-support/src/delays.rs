//! What `veil` says only because the machine is slow.

/// How such lines begin.
const DELAYS: [&str; 4] = [
    "veil: no node answers at ",
    "veil: no node of cluster ",
    "veil: nodes answer, but none of them ",
    "alarm disk",
];

/// The output without such lines. If a command has given up on the nodes, they stay, because they tell why.
pub fn without_delays(message: &str) -> String {
    let has_given_up = message.contains("no node answered within");
    let is_delay = |line: &str| DELAYS.iter().any(|delay| line.starts_with(delay));
    message.split_inclusive('\n').filter(|line| has_given_up || !is_delay(line)).collect()
}
