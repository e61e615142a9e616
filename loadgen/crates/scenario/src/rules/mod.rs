//! The user's own rules: `[check]`, `[rule]` with `[database]`, and `[logs]`.

pub(crate) mod checks;
pub(crate) mod data;
pub(crate) mod logs;

pub use self::{
    checks::Check,
    data::{DataRule, Database, Engine, MAX_RULES, RequestField, RuleKind},
    logs::{LogRules, Pattern},
};
