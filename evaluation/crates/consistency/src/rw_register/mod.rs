//! Transactions on registers, checked as in Elle. Values are unique, so a read shows its writer. It does not show the
//! order of the writes, of which [`order`] infers a part. So every anomaly is real, but some are missed.

mod order;
mod registers;

use self::registers::Registers;
use crate::{
    CheckError,
    Dependency::{Rw, Wr, Ww},
    Level,
    cycles::{Builder, Evidence},
    findings::Findings,
    history::NONE,
    object::Object,
};

pub(crate) fn check(object: &Object, level: Level, findings: &mut Findings) -> Result<(), CheckError> {
    let registers = Registers::of(object, level, findings)?;
    if !registers.has_reads {
        return Ok(());
    }
    findings.checked += object.ops.iter().filter(|op| op.is_ok()).count() as u64;
    if !level.forbids_g1() {
        return Ok(());
    }
    let versions = &registers.versions;
    let successions = order::infer(object, &registers, level);
    let mut graph = Builder::new(object);
    let mut junctions = Vec::new();
    for (version, number) in versions.iter().zip(0..) {
        let junction = graph.junction();
        junctions.push(junction);
        for reader in version.readers.iter().chain(&version.updaters) {
            graph.link(version.writer, *reader, Wr, number);
        }
        version.readers.iter().for_each(|reader| graph.link(*reader, junction, Rw, NONE));
    }
    for (succession, number) in successions.iter().zip(0..) {
        let earlier = &versions[succession.earlier];
        let writer = versions[succession.later].writer;
        graph.link(earlier.writer, writer, Ww, number);
        graph.link(junctions[succession.earlier], writer, Rw, number);
        // Through the junction, an updater would precede itself. A second one is a lost update anyway.
        graph.link(earlier.updaters.first().copied().unwrap_or(NONE), writer, Rw, number);
    }
    let evidence = Evidence {
        assumes_order: &|arc| arc.kind != Wr && successions[arc.evidence as usize].assumes_order(),
        label: &|arc, from, to| {
            if arc.kind == Wr {
                return format!("T{to} read {}, which T{from} wrote", registers.show(arc.evidence as usize));
            }
            let succession = &successions[arc.evidence as usize];
            format!(
                "T{from} {} {}, and T{to} wrote the later value {}{}",
                if arc.kind == Ww { "wrote" } else { "read" },
                registers.show(succession.earlier),
                registers.show_value(succession.later),
                succession.explain(object)
            )
        },
    };
    graph.report_cycles(object, level, &registers.is_committed, &evidence, findings);
    Ok(())
}
