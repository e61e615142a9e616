//! Applies the search for a linearization, [`evaluation_consistency::wgl`], to the objects of a run, and describes what it
//! finds.

mod draw;
mod examination;
mod overlap;

use evaluation_consistency::wgl::{Slots, decide, model, search, shrink};

pub(crate) use self::{
    examination::{Examination, Principals},
    model::{Answer, Count, Model, Operation, Source},
    overlap::Overlap,
    search::{Budget, Found},
};

#[cfg(test)]
mod tests;
