//! The numbers and names of the processes of a run.

/// The number of the first peer process. Nodes have lower ones.
pub const FIRST_PEER: u64 = 1001;
/// The number of the first server of the database with the log. Peer processes have lower ones.
pub const FIRST_DATABASE: u64 = 2001;

/// The name of a process, by its number: `n1` is a node, `p1` a peer process, `d1` a server of the database.
pub fn process_name(number: u64) -> String {
    match number {
        FIRST_DATABASE.. => format!("d{}", number - FIRST_DATABASE + 1),
        FIRST_PEER.. => format!("p{}", number - FIRST_PEER + 1),
        _ => format!("n{number}"),
    }
}
