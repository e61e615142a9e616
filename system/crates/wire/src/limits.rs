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

    /// Lowers the numbers of connections until they take at most this percentage of the files that the process may open.
    /// It first raises that limit as far as necessary and allowed.
    #[must_use]
    pub fn within_open_files(self, percent: usize) -> Self {
        let wanted = self.connections.saturating_add(self.half_open).saturating_mul(100).div_ceil(percent);
        self.within(veil_env::process::allow_open_files(wanted).saturating_mul(percent) / 100)
    }

    fn within(self, files: usize) -> Self {
        if self.connections.saturating_add(self.half_open) <= files {
            return self;
        }
        let half_open = self.half_open.min(files.saturating_sub(self.connections).max(files / 4)).max(1);
        let connections = self.connections.min(files.saturating_sub(half_open)).max(1);
        Self {
            connections,
            connections_per_address: self.connections_per_address.min(connections),
            half_open,
            half_open_per_address: self.half_open_per_address.min(half_open),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_fit_into_the_open_files() {
        let within = |limits: Limits, files| {
            let Limits { connections, connections_per_address, half_open, .. } = limits.within(files);
            (connections, connections_per_address, half_open)
        };
        assert_eq!(within(Limits::default(), 5120), (4096, 1024, 1024));
        assert_eq!(within(Limits::default(), 600), (450, 450, 150));
        assert_eq!(within(Limits { connections: 64, ..Limits::default() }, 100), (64, 64, 36));
    }
}
