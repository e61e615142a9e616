//! A generator of IDs never returns one twice.

use std::collections::HashMap;

use crate::{
    CheckError,
    findings::Findings,
    object::Object,
    value::{Atoms, integer, show},
};

pub(crate) fn check(object: &Object, findings: &mut Findings) -> Result<(), CheckError> {
    let mut atoms = Atoms::default();
    let mut seen = HashMap::new();
    for op in object.ops.iter().filter(|op| op.is_ok()) {
        let id = object.result(op);
        // Numbers that were rounded when they were parsed would look like duplicates.
        if id.is_null() || (id.is_f64() && integer(&id).is_none()) {
            return Err(
                object.error(op, "generate must return an ID, such as a string or an integer of 64 bits")
            );
        }
        findings.checked += 1;
        if let Some(earlier) = seen.insert(atoms.of(&id), op) {
            findings.add("duplicate", || {
                (
                    format!("The ID {} was generated twice.", show(&id)),
                    vec![object.show(earlier), object.show(op)],
                )
            });
        }
    }
    Ok(())
}
