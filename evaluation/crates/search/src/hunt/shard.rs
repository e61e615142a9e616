//! Divides the trials of a hunt among jobs that do not talk to one another.

use std::{
    fmt,
    hash::{DefaultHasher, Hash, Hasher as _},
    str::FromStr,
};

use loadgen_scenario::{Member, fault::FaultKind};

/// One of several parts. The default is the whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shard {
    /// From 0.
    pub(crate) index: usize,
    pub(crate) count: usize,
}

impl Default for Shard {
    fn default() -> Self {
        Self { index: 0, count: 1 }
    }
}

impl Shard {
    /// Whether it is the one that tries this. Each job sees other calls, so their order cannot decide.
    pub(crate) fn owns(self, item: impl Hash) -> bool {
        let mut hasher = DefaultHasher::new();
        item.hash(&mut hasher);
        hasher.finish() % self.count as u64 == self.index as u64
    }

    /// Whether it has to inject this type of fault into this member.
    pub(crate) fn owns_fault(self, kind: &FaultKind, member: &Member) -> bool {
        self.owns((kind.name(), member.to_string()))
    }
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text
            .split_once('/')
            .map(|(number, count)| [number, count].map(|part| part.trim().parse::<u16>()))
        {
            Some([Ok(number @ 1..), Ok(count)]) if number <= count => {
                Ok(Self { index: (number - 1).into(), count: count.into() })
            }
            _ => Err("expected the number of this job, from 1, and the number of jobs, such as 2/4"),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index + 1, self.count)
    }
}
