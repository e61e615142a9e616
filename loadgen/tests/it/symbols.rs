//! `loadgen` runs no simulations, and must not replace the source of all random numbers as these do.
#![cfg(target_os = "linux")]

#[test]
fn the_load_generator_gets_its_random_numbers_from_the_system() {
    assert!(!test_support::symbols::replaces(env!("CARGO_BIN_EXE_loadgen"), "getrandom"));
}
