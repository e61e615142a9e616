//! Whether the load generator, and not the system, may be why a step did not pass. Pure.

use loadgen_record::{limit::LATEST_MS, quantity::time};
use loadgen_scenario::{
    Scenario,
    client::{Driving, Route},
};

use super::figures::Figures;

/// Late sends matter from this share of the p99 latency on.
const LAG_SHARE: f64 = 0.25;
/// Any timer may be this late, ms.
const TIMER_MS: f64 = 5.0;
/// A limit on concurrent requests is the bottleneck if the throughput would use this share of it even without queueing in
/// the system.
const FULL_SHARE: f64 = 0.6;
/// The CPUs are saturated from this use on, and the generator's part of it then matters from the second, percent.
const SATURATED_PERCENT: f64 = 90.0;
const GENERATOR_PERCENT: f64 = 10.0;
/// Errors of this machine, in lower case, with their remedies.
const LOCAL_ERRORS: [(&str, &str); 2] = [
    ("too many open files", "it ran out of file descriptors; raise `ulimit -n`"),
    ("assign requested address", "it ran out of local ports; keep connections alive, or use more machines"),
];

/// What is known about a step that did not pass.
pub(super) struct Evidence<'a> {
    pub(super) figures: &'a Figures,
    /// The latency without queueing.
    pub(super) unloaded_ms: Option<f64>,
    /// Whether nothing was certainly missed.
    pub(super) is_undecided: bool,
    /// Whether a limit on errors was missed.
    pub(super) misses_errors: bool,
    /// The most frequent error.
    pub(super) error: Option<&'a str>,
}

impl Evidence<'_> {
    /// How the generator was the bottleneck, with the remedy.
    pub(super) fn generator(&self, scenario: &Scenario) -> Option<String> {
        self.concurrency(scenario)
            .or_else(|| self.local_error())
            .or_else(|| self.cpu())
            .or_else(|| self.lag())
    }

    /// An overloaded system fills every limit on concurrency too, but with requests that wait in its own queue.
    fn concurrency(&self, scenario: &Scenario) -> Option<String> {
        // Little's law.
        let needed = self.figures.throughput * self.unloaded_ms? / 1e3;
        let is_full = |slots: u32| needed >= FULL_SHARE * f64::from(slots);
        let load = &scenario.load;
        if self.figures.shed > 0 && load.is_short_of_users(self.unloaded_ms? / 1e3) {
            return Some(format!("its {} users were all busy; raise load.clients", load.clients));
        }
        if self.figures.shed > 0 && is_full(load.max_in_flight) {
            return Some(format!(
                "it shed requests beyond {} in flight; raise load.max_in_flight",
                load.max_in_flight
            ));
        }
        let client = scenario.cluster.client()?;
        let Driving::Program { processes, in_flight, .. } = client.driving else { return None };
        let nodes = match client.route {
            Route::Leader => 1,
            Route::Any | Route::Fixed => scenario.cluster.nodes,
        };
        let slots = (processes * in_flight).saturating_mul(nodes * load.generators);
        is_full(slots).then(|| {
            format!(
                "its client processes take only {slots} at a time; raise client.processes or client.in_flight"
            )
        })
    }

    fn local_error(&self) -> Option<String> {
        let has_queue = self.figures.p50_ms? > 2.0 * self.unloaded_ms? + TIMER_MS;
        lack(self.error?).filter(|_| !has_queue)
    }

    /// Whether the system refused requests, which no delay explains.
    fn has_quick_errors(&self) -> bool {
        let Figures { shed, p99_ms, .. } = *self.figures;
        self.misses_errors && shed == 0 && p99_ms.is_none_or(|ms| ms < LATEST_MS)
    }

    fn cpu(&self) -> Option<String> {
        let machine = self.figures.machine_cpu_percent?;
        let generator = self.figures.generator_cpu_percent?;
        (machine >= SATURATED_PERCENT && generator >= GENERATOR_PERCENT && !self.has_quick_errors()).then(|| {
            format!(
                "the CPUs of this machine were {machine} % busy, and it used {generator} % of them; give it a machine \
                 of its own, or more CPUs"
            )
        })
    }

    fn lag(&self) -> Option<String> {
        let lag_ms = self.figures.send_lag_p99_ms?;
        let matters = lag_ms >= LAG_SHARE * self.figures.p99_ms? && (self.is_undecided || lag_ms > TIMER_MS);
        (matters && !self.has_quick_errors()).then(|| {
            format!(
                "it sent requests {} late (p99); raise --generators, or use an idle machine with more CPUs",
                time(lag_ms)
            )
        })
    }
}

/// What the load generator has lacked, if a request had this error of the operating system.
pub(super) fn lack(error: &str) -> Option<String> {
    let error = error.to_lowercase();
    LOCAL_ERRORS.iter().find(|(text, _)| error.contains(text)).map(|(_, why)| (*why).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOAD: &str = "version = 1\n[load]\nstages = [{ for = '5s', rate = 1 }]\nmax_in_flight = 100\n";
    const PROGRAM: &str =
        "[cluster]\nnodes = 1\n[node]\ncommand = ['x']\n[client]\ncommand = ['y']\n[workload]\nname = 'set'";

    /// The diagnosis of an overloaded system that takes 10 ms when it is idle, after a change.
    fn blamed(rest: &str, change: impl FnOnce(&mut Figures)) -> String {
        let mut figures = Figures {
            throughput: 390.0,
            success_rate_percent: Some(100.0),
            p50_ms: Some(150.0),
            p99_ms: Some(250.0),
            send_lag_p99_ms: Some(1.0),
            machine_cpu_percent: Some(100.0),
            generator_cpu_percent: Some(3.0),
            ..Figures::default()
        };
        change(&mut figures);
        let misses_errors = figures.success_rate_percent < Some(100.0);
        let evidence = Evidence {
            figures: &figures,
            unloaded_ms: Some(10.0),
            is_undecided: false,
            misses_errors,
            error: None,
        };
        evidence.generator(&Scenario::parse(&format!("{LOAD}{rest}"), "test").unwrap()).unwrap_or_default()
    }

    #[test]
    fn each_limit_of_the_generator_has_its_remedy() {
        assert!(blamed("", |step| step.send_lag_p99_ms = Some(200.0)).contains("--generators"));
        assert!(blamed("", |step| step.generator_cpu_percent = Some(40.0)).contains("a machine of its own"));
        assert!(blamed(PROGRAM, |_| {}).contains("client.processes"));
        let shed = blamed("", |step| *step = Figures { shed: 500, throughput: 9_900.0, ..step.clone() });
        assert!(shed.contains("load.max_in_flight"));
    }

    #[test]
    fn the_queue_or_the_errors_of_a_system_are_not_blamed_on_the_generator() {
        assert_eq!(blamed("", |_| {}), "");
        assert_eq!(blamed("", |step| step.shed = 500), "");
        assert_eq!(blamed(PROGRAM, |step| step.throughput = 99.0), "");
        let refusing = |step: &mut Figures| {
            *step =
                Figures { success_rate_percent: Some(99.5), send_lag_p99_ms: Some(200.0), ..step.clone() };
        };
        assert_eq!(blamed("", refusing), "");
    }
}
