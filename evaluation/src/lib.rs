//! The checkers of the `evaluation` program, as a library.

pub mod consistency;
