//! Gives shared dependencies the same features, whichever packages a command selects.
//!
//! Cargo resolves features for the packages that a command names. If one feature differs, it builds that dependency and
//! everything above it again. So each program, and the tests of each crate, depend on this crate, whose manifest enables what
//! any of them needs. The test `the_programs_and_the_tests_of_each_crate_share_one_build` names what is missing there.
