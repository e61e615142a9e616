//! Limits for connections and memory.

/// The limits of a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of open connections.
    pub connections: usize,
    /// The same for one address.
    pub connections_per_address: usize,
    /// Maximum number of half-open connections.
    pub half_open: usize,
    /// The same for one address.
    pub half_open_per_address: usize,
    /// Maximum memory for requests and answers in flight, bytes.
    pub memory: usize,
    /// The same for one address.
    pub memory_per_address: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 4096,
            connections_per_address: 1024,
            half_open: 1024,
            half_open_per_address: 256,
            memory: 512 << 20,
            memory_per_address: 192 << 20,
        }
    }
}

impl Limits {
    /// The limits for other nodes: the usual number of connections, and unlimited memory.
    pub fn of_nodes() -> Self {
        Self { memory: usize::MAX, memory_per_address: usize::MAX, ..Self::default() }
    }
}
