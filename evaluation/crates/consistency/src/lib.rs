//! Checks the histories of Jepsen's standard workloads, whichever system they are of.
//!
//! A [`History`] is built from [`Event`]s, or [`read`] from a file. [`check`] judges it against a [`Model`]. Each
//! [`Anomaly`] has a counter-example, as text and as a drawing. A [`Writer`] writes events for other tools.

mod analysis;
mod bank;
mod counter;
mod cycles;
mod findings;
mod history;
mod isolation;
mod linearizable;
mod list_append;
mod model;
mod mutex;
mod name;
mod object;
mod options;
mod queue;
mod read;
mod rw_register;
mod set;
mod svg;
mod unique;
mod unique_ids;
mod value;
pub mod wgl;
mod write;

pub use self::{
    analysis::{Analysis, Anomaly, Dependency, Diagnosis, Edge, LostWrite, Operation, Validity},
    history::{Event, History, HistoryError, Type},
    isolation::Isolation,
    model::Model,
    name::{UnknownName, by_name},
    object::CheckError,
    options::Options,
    read::{MAX_ENTRY_BYTES, MAX_FILE_BYTES, ReadError, read},
    value::MAX_DEPTH,
    write::Writer,
};
use self::{
    findings::Findings,
    isolation::{Level, Order},
    object::Object,
};

/// Judges a history. Operations with different keys are on independent objects.
///
/// If nothing succeeded or was read, the result is [`Validity::Unknown`]. It is an error if an operation does not belong to
/// the model, or has a value of the wrong shape.
pub fn check(history: &History, model: Model, options: &Options) -> Result<Analysis, CheckError> {
    let objects = Object::all(history, model)?;
    let mut findings = Findings::new(options.all_anomalies);
    let mut level = options.isolation.level();
    if history.lacks_invocations && level.order.take_if(|order| *order == Order::RealTime).is_some() {
        findings.note("invocations are missing, so real-time order was not checked".to_owned());
    }
    let mut each = objects.iter();
    let found = &mut findings;
    match model {
        Model::CasRegister => linearizable::check::<linearizable::Register>(&objects, options, found)?,
        Model::KeyValue => linearizable::check::<linearizable::Text>(&objects, options, found)?,
        Model::Set => each.try_for_each(|object| set::check(object, set::Rules::default(), found))?,
        Model::SetFull => each.try_for_each(|object| set::check(object, set::Rules::full(options), found))?,
        Model::Counter => each.try_for_each(|object| counter::check(object, options, found))?,
        Model::Bank => each.try_for_each(|object| bank::check(object, options, found))?,
        Model::ListAppend => each.try_for_each(|object| list_append::check(object, level, found))?,
        Model::RwRegister => each.try_for_each(|object| rw_register::check(object, level, found))?,
        Model::Queue => each.try_for_each(|object| queue::check(object, options, found))?,
        Model::UniqueIds => each.try_for_each(|object| unique_ids::check(object, found))?,
        Model::Mutex => each.for_each(|object| mutex::check(object, found)),
    }
    Ok(findings.conclude(history, model, options.isolation))
}
