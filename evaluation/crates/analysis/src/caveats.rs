//! Where the way in which a run was made may distort its figures or its verdict.

use evaluation_run::RunDirectory;
use loadgen_record::{DIRECT, PROXIED, limit::was_overloaded};
use loadgen_scenario::{
    Driver, Scenario,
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
    let of_driver = if run.manifest.driver == Driver::Process.name() {
        of_processes(&run.scenario, run.manifest.links.as_deref())
    } else {
        None
    };
    of_driver.into_iter().chain(is_busy.then_some(BUSY_MACHINE)).map(str::to_owned)
}

/// What the driver `process` cannot reproduce with these links.
fn of_processes(scenario: &Scenario, links: Option<&str>) -> Option<&'static str> {
    let cluster = &scenario.cluster;
    let mut kinds = scenario.faults.iter().filter(|fault| fault.target.is_nodes()).map(|fault| &fault.kind);
    match links? {
        DIRECT if !cluster.is_isolated() => {
            kinds.any(|kind| kind.capability() == Capability::Power).then_some(POWER_CUT_CLOSES)
        }
        PROXIED if cluster.nodes > 1 && cluster.names_leader() => kinds
            .any(|kind| {
                kind.process_state() == ProcessState::Killed && kind.capability() != Capability::Power
            })
            .then_some(KILL_BEHIND_PROXY),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_says_which_fault_its_driver_only_imitates() {
        for (links, fault, expected) in [
            (DIRECT, "kill", None),
            (PROXIED, "kill", Some(KILL_BEHIND_PROXY)),
            (PROXIED, "pause", None),
            (PROXIED, "power_cut", None),
            (DIRECT, "power_cut", Some(POWER_CUT_CLOSES)),
        ] {
            let text = format!(
                "version = 1\nload.stages = [{{ for = '1m', rate = 1 }}]\n\
                 fault = [{{ at = '9s', do = '{fault}', target = 'n1', heal = '1s' }}]"
            );
            let scenario = Scenario::parse(&text, "a.toml").unwrap();
            assert_eq!(of_processes(&scenario, Some(links)), expected, "{fault}, {links}");
        }
    }
}
