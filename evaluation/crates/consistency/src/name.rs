//! Finds a model or an isolation level by its name.

use crate::value::brief;

/// A text is not the name of a model or of an isolation level.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{given}` is not one of {known}")]
pub struct UnknownName {
    given: String,
    known: String,
}

/// The one of `all` whose name is `text`.
pub fn by_name<T: Copy>(text: &str, all: &[T], name: fn(T) -> &'static str) -> Result<T, UnknownName> {
    all.iter().copied().find(|one| name(*one) == text).ok_or_else(|| UnknownName {
        given: brief(text),
        known: Vec::from_iter(all.iter().copied().map(name)).join(", "),
    })
}
