//! Where the way in which a run was made may distort its figures or its verdict.

use loadgen_judge::excuses;
use loadgen_record::{DIRECT, limit::was_overloaded, read::RunDirectory};
use loadgen_scenario::{Driver, Scenario, fault::Capability};

const POWER_CUT_CLOSES: &str = "a power cut may close the connections of these nodes, which a real one leaves half open; \
                                node.network = \"isolated\" prevents that";
const BUSY_MACHINE: &str = "this machine had no CPU time left, and this run cannot tell whether the system or other programs used it; \
                            if a limit is exceeded, repeat the run on a quiet machine";

/// Those that apply to a run.
pub fn of(run: &RunDirectory) -> impl Iterator<Item = String> {
    let is_busy = !run.scenario.pass.limits.is_empty()
        && !excuses::can_detect_starvation(&run.scenario, &run.manifest.driver)
        && was_overloaded(&run.machine, &(0.0..run.end_s()));
    let all = [
        of_driver(&run.scenario, &run.manifest.driver, run.manifest.links.as_deref()),
        is_busy.then_some(BUSY_MACHINE),
    ];
    all.into_iter().flatten().map(str::to_owned)
}

/// What a driver cannot reproduce with these links.
fn of_driver(scenario: &Scenario, driver: &str, links: Option<&str>) -> Option<&'static str> {
    let cluster = &scenario.cluster;
    let mut kinds = scenario.faults.iter().filter(|fault| fault.target.is_nodes()).map(|fault| &fault.kind);
    let is_direct = links? == DIRECT && driver == Driver::Process.name() && !cluster.is_isolated();
    (is_direct && kinds.any(|kind| kind.capability() == Capability::Power)).then_some(POWER_CUT_CLOSES)
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;
    use loadgen_record::{MachineMetric, MachineSample, PROXIED};

    use super::*;

    #[test]
    fn a_run_says_which_fault_its_driver_only_imitates() {
        for (driver, links, fault, expected) in [
            ("process", DIRECT, "kill", None),
            ("process", PROXIED, "pause", None),
            ("process", PROXIED, "power_cut", None),
            ("process", DIRECT, "power_cut", Some(POWER_CUT_CLOSES)),
            ("docker", DIRECT, "power_cut", None),
        ] {
            let text = format!(
                "version = 1\nload.stages = [{{ for = '1m', rate = 1 }}]\n\
                 fault = [{{ at = '9s', do = '{fault}', target = 'n1', heal = '1s' }}]"
            );
            let scenario = Scenario::parse(&text, "a.toml").unwrap();
            assert_eq!(of_driver(&scenario, driver, Some(links)), expected, "{fault}, {links}");
        }
    }

    #[test]
    fn a_run_with_faults_and_limits_says_that_the_machine_was_busy() {
        for (value, expected) in [(5.0, &[][..]), (100.0, &[BUSY_MACHINE])] {
            let mut run = SyntheticRun::leader_kill().run();
            let metric = MachineMetric::CpuPressurePercent;
            let sample = |at| MachineSample { from_s: at, to_s: at + 1.0, metric, value };
            run.machine = (0..run.end_s() as u32).map(f64::from).map(sample).collect();
            assert_eq!(Vec::from_iter(of(&run)), expected);
        }
    }
}
