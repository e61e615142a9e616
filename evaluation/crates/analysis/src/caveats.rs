//! Where the way in which a run was made may distort its figures or its verdict.

use evaluation_run::RunDirectory;
use loadgen_record::limit::was_overloaded;
use loadgen_scenario::{
    Driver, LinkNeeds, Scenario,
    fault::{Capability, ProcessState},
};

const KILL_BEHIND_PROXY: &str = "the link proxy accepts connections for a killed node, so the others notice its death late, and \
                                 downtime may be longer than without network faults";
const POWER_CUT_CLOSES: &str = "a power cut may close the connections of these nodes, which a real one leaves half open; \
                                node.network = \"isolated\" prevents that";
const BUSY_MACHINE: &str = "this machine had no CPU time left, and this run cannot tell whether the system or other programs used it; \
                            if a limit is exceeded, repeat the run on a quiet machine";

/// Those that apply to a run.
pub fn of(run: &RunDirectory) -> impl Iterator<Item = String> {
    let is_busy = !run.scenario.pass.limits.is_empty()
        && !loadgen_judge::excuses::can_detect_starvation(&run.scenario, &run.manifest.driver)
        && was_overloaded(&run.machine, &(0.0..run.end_s()));
    let of_driver =
        if run.manifest.driver == Driver::Process.name() { of_processes(&run.scenario) } else { None };
    of_driver.into_iter().chain(is_busy.then_some(BUSY_MACHINE)).map(str::to_owned)
}

/// What the driver `process` cannot reproduce.
fn of_processes(scenario: &Scenario) -> Option<&'static str> {
    let cluster = &scenario.cluster;
    if cluster.is_isolated() || cluster.is_running() {
        return None;
    }
    let kinds = || scenario.faults.iter().filter(|fault| fault.target.is_nodes()).map(|fault| &fault.kind);
    if scenario.node_link_needs() == LinkNeeds::None {
        return kinds().any(|kind| kind.capability() == Capability::Power).then_some(POWER_CUT_CLOSES);
    }
    let kills = kinds()
        .any(|kind| kind.process_state() == ProcessState::Killed && kind.capability() != Capability::Power);
    (kills && cluster.nodes > 1 && cluster.names_leader()).then_some(KILL_BEHIND_PROXY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_says_which_fault_its_driver_only_imitates() {
        let own = "node = { command = ['n', '{{ data }}'], ports = ['client'], network = 'shared' }\nclient.command = ['c']\n\
                   workload.name = 'set'";
        for (system, faults, expected) in [
            ("", &["kill"][..], None),
            ("", &["kill", "partition"], Some(KILL_BEHIND_PROXY)),
            ("", &["pause", "partition"], None),
            ("", &["power_cut"], None),
            (own, &["power_cut"], Some(POWER_CUT_CLOSES)),
            (&own.replace("shared", "isolated"), &["power_cut"], None),
        ] {
            let mut text = format!("version = 1\nload.stages = [{{ for = '1m', rate = 1 }}]\n{system}\n");
            for (at, kind) in (1..).zip(faults) {
                text += &format!("[[fault]]\nat = '{at}0s'\ndo = '{kind}'\ntarget = 'n1'\nheal = '1s'\n");
            }
            assert_eq!(of_processes(&Scenario::parse(&text, "a.toml").unwrap()), expected, "{text}");
        }
    }
}
