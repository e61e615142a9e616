//! Checks the histories of Jepsen's standard workloads, whichever system they are of.
//!
//! A [`History`] is built from [`Event`]s, or [`read`] from a file. [`check`] judges it against a [`Model`]. Each
//! [`Anomaly`] has a counter-example, as text and as a drawing. A [`Writer`] writes events for other tools.

mod analysis;
mod bank;
mod counter;
mod history;
mod linearizable;
mod list_append;
mod model;
mod object;
mod read;
mod set;
mod svg;
mod value;
pub mod wgl;
mod write;

use self::{analysis::Findings, object::Object};
pub use self::{
    analysis::{Analysis, Anomaly, Dependency, Edge, Operation, Validity},
    history::{Event, History, HistoryError, Type},
    model::{Isolation, Model, Options, UnknownName},
    object::CheckError,
    read::{MAX_ENTRY_BYTES, MAX_FILE_BYTES, ReadError, read},
    value::MAX_DEPTH,
    write::Writer,
};

/// Judges a history. Operations with different keys are on independent objects.
///
/// Without a successful operation, the result is [`Validity::Unknown`]. It is an error if an operation does not belong to
/// the model, or has a value of the wrong shape.
pub fn check(history: &History, model: Model, options: &Options) -> Result<Analysis, CheckError> {
    let objects = Object::all(history, model)?;
    let mut findings = Findings::default();
    let mut each = |check: fn(&Object, &Options, &mut Findings) -> Result<(), CheckError>| {
        objects.iter().try_for_each(|object| check(object, options, &mut findings))
    };
    match model {
        Model::Set => each(set::check),
        Model::Counter => each(counter::check),
        Model::Bank => each(bank::check),
        Model::ListAppend => each(list_append::check),
        Model::CasRegister => linearizable::check::<linearizable::Register>(&objects, options, &mut findings),
        Model::KeyValue => linearizable::check::<linearizable::Text>(&objects, options, &mut findings),
    }?;
    Ok(findings.conclude(history, model, options))
}
