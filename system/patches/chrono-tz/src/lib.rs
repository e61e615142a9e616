//! Replaces the crate `chrono-tz`. `display-more` depends on it, and uses nothing of it.
