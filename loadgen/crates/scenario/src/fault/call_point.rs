//! How a scenario names a call between members.

use std::fmt;

use loadgen_calls::Phase;
use serde::{Deserialize, Serialize};

use crate::{
    document::{Invalid, Item},
    keys::ToToml,
};

/// The caller that stands for the load.
pub const CLIENTS: &str = "clients";

/// `app -> db: UPDATE items`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallName {
    /// A node, a service, or [`CLIENTS`].
    pub caller: String,
    /// A node or a service.
    pub callee: String,
    /// It may have `*` for any text.
    pub name: String,
}

impl CallName {
    pub(super) fn read(item: &Item) -> Result<Self, Invalid> {
        const EXPECTED: &str = "a call as `evaluation try -v` lists it, such as \"app -> db: UPDATE items\"";
        let text = item.string(EXPECTED)?.replace('→', "->");
        let parts = text.split_once("->").and_then(|(caller, rest)| {
            let (callee, name) = rest.split_once(':')?;
            Some([caller, callee, name].map(|part| Vec::from_iter(part.split_whitespace()).join(" ")))
        });
        match parts.filter(|parts| !parts.contains(&String::new())) {
            Some([caller, callee, name]) => Ok(Self { caller, callee, name }),
            None => Err(item.invalid("lacks its caller, its callee or its name", EXPECTED)),
        }
    }
}

impl fmt::Display for CallName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} -> {}: {}", self.caller, self.callee, self.name)
    }
}

impl ToToml for CallName {
    fn to_toml(&self) -> Option<String> {
        self.to_string().to_toml()
    }
}

/// The moment before a request or its reply arrives. It holds no times or values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallPoint {
    /// The call.
    pub call: CallName,
    /// The last read or write before it in its transaction; `None` for any.
    pub previous: Option<String>,
    /// The read or write that the caller has just ended at the same callee; `None` for any.
    pub follows: Option<String>,
    /// Whether it is the request or the reply.
    pub phase: Phase,
}

impl fmt::Display for CallPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}`{}`", if self.phase == Phase::Reply { "the reply to " } else { "" }, self.call)?;
        self.previous.iter().chain(&self.follows).try_for_each(|previous| write!(f, " after `{previous}`"))
    }
}
