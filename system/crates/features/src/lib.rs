//! Gives shared dependencies the same features in `veil`, `loadgen` and `evaluation`.
//!
//! Cargo resolves features for the packages that a command names. If one feature differs, it builds that dependency and
//! everything above it again. So each program depends on this crate, whose manifest enables what any of them needs. The
//! test `the_programs_share_one_build` names what is missing there.
