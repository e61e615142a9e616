//! The objects of the directory, each as it behaves when operations do not overlap. This is a second implementation of
//! the rules in
//! `veil_directory`.

pub(crate) mod existence;
pub(crate) mod membership;
pub(crate) mod sessions;
pub(crate) mod views;
