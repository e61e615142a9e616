//! Simulations replace the source of all random numbers. No production executable may do that.
#![cfg(target_os = "linux")]

#[test]
fn the_veil_program_gets_its_random_numbers_from_the_system() {
    assert!(!test_support::symbols::replaces(env!("CARGO_BIN_EXE_veil"), "getrandom"));
}
