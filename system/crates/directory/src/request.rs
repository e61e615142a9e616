//! The common traits of changes and questions.

/// How long answers are remembered, and how far the clock of a client may be off, in milliseconds.
pub const REQUEST_WINDOW_MS: u64 = 300_000;

/// A change or a question.
pub trait UserRequest {
    /// The name used in metrics.
    const NAME: &'static str;
    /// The type of the result.
    type Reply;
}
