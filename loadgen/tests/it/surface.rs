//! What scripts for earlier releases rely on.

#[test]
fn loadgen_offers_what_every_release_did() {
    test_support::released::assert_surface_is_kept(env!("CARGO_BIN_EXE_loadgen"));
}
