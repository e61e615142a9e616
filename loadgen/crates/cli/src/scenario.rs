//! Which scenario is run, and the options that change it.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use clap::Args;
use loadgen_cluster::LinkNeeds;
use loadgen_console as console;
use loadgen_scenario::{
    Arrival, Combination, Driver, Edit, Experiment, HuntSettings, Load, Origin, Scenario, ScenarioChange,
    ScenarioError, ScenarioText, Stage, client::OperationNames, secrets::Secrets,
};
use toml::{Table, Value};
use veil_types::text::folded;

use super::{
    http::HttpArgs,
    values::{highest, is_zero, length, mix, parse_fault, parse_set, range, time, value, weights},
};

const HEADING: &str = "Change the scenario";

const NETWORK: &str = "node.network";

/// A scenario, and options that change it. They take precedence over the file, and the file over the defaults.
#[derive(Debug, Clone, Args)]
pub struct ScenarioArgs {
    /// The scenario file, the name of a shipped scenario such as leader-kill, or - for standard input. Without one, three
    /// nodes get 300 operations per second for 30 s, after a warm-up of 5 s, without faults.
    #[arg(value_name = "SCENARIO")]
    pub file: Option<PathBuf>,
    /// Requests per second, or A..B for a linear ramp. Replaces the stages after the warm-up with a single stage,
    /// and caps the warm-up at this rate.
    #[arg(long, value_name = "N", help_heading = HEADING)]
    rate: Option<String>,
    /// How long to measure, for instance 30s. Replaces the stages after the warm-up with a single stage.
    #[arg(long, value_name = "TIME", help_heading = HEADING)]
    duration: Option<String>,
    /// How long to warm up first, without measuring; 0s for not at all.
    #[arg(long, value_name = "TIME", help_heading = HEADING)]
    warmup: Option<String>,
    /// Number of simulated users.
    #[arg(long, value_name = "N", help_heading = HEADING)]
    clients: Option<String>,
    /// Relative weights of the operations, for instance view=60,seal=10; or `everything`, a preset for Veil.
    #[arg(long, value_name = "OPERATION=N,...", help_heading = HEADING)]
    mix: Option<String>,
    /// The arrival process: constant or poisson (open loop), or closed (no rate: each client waits for a response
    /// before it sends again).
    #[arg(long, value_name = "KIND", help_heading = HEADING)]
    arrival: Option<String>,
    /// Have users send each request to all nodes at once and take the first valid answer, instead of asking the leader.
    #[arg(long, help_heading = HEADING)]
    multicast: bool,
    /// Inject a fault, for instance kill:leader@10s+5s: kill the leader 10 s after the load begins, warm-up included, and
    /// start it again 5 s later. Settings follow after commas: link:all@10s+5s,delay=20ms, or
    /// 'kill:app@5s+1s,before_reply=app -> db: COMMIT'. Can be given several times.
    #[arg(long = "fault", value_name = "FAULT[:TARGET]@TIME[+HEAL]", value_parser = parse_fault, help_heading = HEADING)]
    faults: Vec<(String, Table)>,
    /// Leave out the faults of the scenario, and its limits on them.
    #[arg(long, help_heading = HEADING)]
    no_faults: bool,
    /// Run the scenario once, without its `repeat` and `matrix`.
    #[arg(long, help_heading = HEADING)]
    once: bool,
    /// A pass/fail threshold, for instance 'view.p99 < 50ms'. If it is not met, the exit code is 1. Can be given
    /// several times.
    #[arg(long = "limit", value_name = "LIMIT", help_heading = HEADING)]
    limits: Vec<String>,
    /// Check the rules in this file too, as `evaluation learn` writes it. They replace those of the same name.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    rules: Option<PathBuf>,
    /// Set any key of the scenario, for instance load.timeout=1s. Can be given several times.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_set, help_heading = HEADING)]
    set: Vec<(String, String)>,
    /// Keep the value of the variable, header or field with this name out of all results. Can be given several times.
    #[arg(long = "secret", value_name = "NAME", help_heading = HEADING)]
    secrets: Vec<String>,
    /// The seed of users, operations and arrival times.
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u64).range(..=Scenario::MAX_SEED),
        help_heading = HEADING
    )]
    pub seed: Option<u64>,
    /// The system under test: veil, etcd, mariadb or galera.
    #[arg(long, value_name = "SYSTEM", help_heading = HEADING)]
    system: Option<String>,
    /// How nodes are started.
    #[arg(long, value_name = "DRIVER", help_heading = HEADING)]
    pub driver: Option<Driver>,
    /// Number of load generators. They share the users.
    #[arg(long, value_name = "N", help_heading = HEADING)]
    generators: Option<u32>,
    /// Whether load generators run on this machine, or in containers in the nodes' network.
    #[arg(long, value_name = "ORIGIN", help_heading = HEADING)]
    load_from: Option<Origin>,
    #[command(flatten)]
    http: HttpArgs,
}

/// What `--rate`, `--duration` and `--warmup` say, for a command that chooses the stages itself.
#[derive(Debug, Clone, Copy, Default)]
pub struct StageOptions {
    /// Both ends of the range. They are equal for a single rate.
    pub rates: Option<(f64, f64)>,
    /// How long to measure.
    pub duration: Option<Duration>,
    /// How long to warm up.
    pub warmup: Option<Duration>,
}

impl ScenarioArgs {
    /// Reads the scenario and changes it.
    ///
    /// # Errors
    /// If the scenario, or its combination with the options, is invalid; or if it stands for several runs.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        self.experiment()?.only()
    }

    /// Reads and changes everything that the scenario stands for.
    ///
    /// # Errors
    /// If the scenario, or its combination with the options, is invalid.
    pub fn experiment(&self) -> Result<Experiment, ScenarioError> {
        self.experiment_of(&self.text()?)
    }

    /// Reads and changes a scenario that need not have stages.
    pub fn scenario_for_search(&self) -> Result<Scenario, ScenarioError> {
        self.experiment_of(&self.text()?.with_default_stages())?.only()
    }

    /// The same with its `[hunt]`, and the changes that the options make.
    pub fn scenario_for_hunt(&self) -> Result<(Scenario, HuntSettings, Vec<ScenarioChange>), ScenarioError> {
        let text = self.text()?.with_default_stages();
        let changes = self.all_changes(&text)?;
        Ok((self.experiment_with(&text, &changes)?.only()?, text.hunt(&changes)?, changes))
    }

    /// Takes out the options for stages, which then leave the scenario unchanged. Faults no longer need a time.
    pub fn take_stage_options(&mut self) -> Result<StageOptions, ScenarioError> {
        // Any scenario will do to read and check them.
        let text = ScenarioText::default();
        let arrival = self.arrival.take();
        let change = self.stages(&text.scenario(&[])?.load).map(|(option, edit)| ScenarioChange {
            option: format!("--{option}"),
            key: "load.stages".to_owned(),
            edit,
        });
        self.arrival = arrival;
        let stages = text.scenario(change.as_slice())?.load.stages;
        let warmup = stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length).sum();
        for (_, fault) in &mut self.faults {
            fault.entry("at").or_insert_with(|| time(Duration::ZERO));
        }
        Ok(StageOptions {
            rates: self.rate.take().and(stages.last()).map(|stage| (stage.rate_from, stage.rate_to)),
            duration: self.duration.take().and(stages.last()).map(|stage| stage.length),
            warmup: self.warmup.take().map(|_| warmup),
        })
    }

    /// Whether the scenario has the Docker driver.
    pub fn uses_docker(&self) -> bool {
        // The faults of a search for the capacity have no time yet.
        let settings = || self.set.iter().map(|(key, typed)| crate::values::set(key, typed)).collect();
        let changes = |text: &ScenarioText| self.all_changes(text).unwrap_or_else(|_| settings());
        self.http.url.is_none()
            && crate::relocation::uses_docker_after(self.file.as_deref(), self.driver, changes)
    }

    /// Whether `--duration` is given.
    pub fn has_duration(&self) -> bool {
        self.duration.is_some()
    }

    /// Whether an option sets the rate.
    pub fn has_rate(&self) -> bool {
        self.rate.is_some() || self.set.iter().any(|(key, _)| key.starts_with("load.stages"))
    }

    fn text(&self) -> Result<ScenarioText, ScenarioError> {
        match (&self.file, &self.http.url) {
            (Some(file), Some(_)) => Ok(ScenarioText::open(file)?.with_default_node().with_default_stages()),
            (Some(file), None) => ScenarioText::open(file),
            (None, Some(url)) => self.http.scenario(url),
            (None, None) => Ok(ScenarioText::default()),
        }
    }

    /// The host of `--url`, as the name of a run.
    pub(super) fn host(&self) -> Option<String> {
        let host = self.http.url.as_ref()?.host_str()?.trim_matches(['[', ']']);
        Some(
            host.chars()
                .take(100)
                .map(|c| if c.is_ascii_alphanumeric() || c == '.' { c } else { '-' })
                .collect(),
        )
    }

    fn experiment_of(&self, text: &ScenarioText) -> Result<Experiment, ScenarioError> {
        let mut changes = self.all_changes(text)?;
        // Only isolation keeps traffic from bypassing a network fault.
        let needs_it = |Combination { scenario, .. }: &Combination| {
            let cluster = &scenario.cluster;
            cluster.has_commands_on_shared_network()
                && !cluster.is_running()
                && scenario.link_needs(|_| true) > LinkNeeds::None
        };
        let all = text.experiment(&changes)?.combinations;
        if all.iter().any(needs_it)
            && all.iter().all(|one| one.scenario.cluster.has_commands_on_shared_network())
            && !text.sets(NETWORK, &changes)?
            && crate::examples::can_isolate().unwrap_or(false)
        {
            let (option, key) = ("a network fault".to_owned(), NETWORK.to_owned());
            changes.push(ScenarioChange { option, key, edit: Edit::Set("isolated".into()) });
        }
        self.experiment_with(text, &changes)
    }

    fn all_changes(&self, text: &ScenarioText) -> Result<Vec<ScenarioChange>, ScenarioError> {
        if let Some((typed, _)) = self.faults.iter().find(|(_, fault)| !fault.contains_key("at")) {
            return Err(ScenarioError::Option {
                option: format!("--fault {typed}"),
                key: "at".to_owned(),
                wrong: "missing".to_owned(),
                expected: "FAULT[:TARGET]@TIME[+HEAL], for instance kill:leader@10s+5s".to_owned(),
            });
        }
        let written = text.scenario(&[])?;
        let rules = self.rules.as_ref().map(|file| text.add_rules(file)).transpose()?.unwrap_or_default();
        Ok([self.http.changes(&written, self.file.is_some())?, rules, self.changes(&written)].concat())
    }

    fn experiment_with(
        &self,
        text: &ScenarioText,
        changes: &[ScenarioChange],
    ) -> Result<Experiment, ScenarioError> {
        let experiment = text.experiment(changes)?;
        let mut warnings = self.overridden(changes);
        warnings.extend(text.overridden_axes(changes));
        let scenarios = experiment.combinations.iter().map(|combination| combination.scenario.ignored_keys());
        // In a matrix, a key may be meant for some of the combinations.
        warnings.extend(scenarios.reduce(|all, one| &all & &one).unwrap_or_default());
        warnings.iter().for_each(|warning| console::aside(format_args!("warning: {warning}")));
        Ok(experiment)
    }

    /// The options that later ones undo, in words.
    fn overridden(&self, changes: &[ScenarioChange]) -> Vec<String> {
        let mut found = Vec::new();
        for (place, change) in changes.iter().enumerate().filter(|(_, change)| change.edit != Edit::Remove) {
            let undoes = |later: &&ScenarioChange| {
                matches!(later.edit, Edit::Set(_))
                    && change.is_within(&later.key)
                    && later.edit != change.edit
            };
            let later = changes[place + 1..].iter().find(undoes);
            found.extend(
                later.map(|later| format!("{} has no effect: {} overrides it", change.option, later.option)),
            );
        }
        let mut seen = BTreeSet::new();
        let twice = self
            .mix
            .iter()
            .flat_map(|typed| weights(typed, OperationNames::default()).flatten())
            .filter(|(name, _)| !seen.insert(*name));
        found.extend(twice.map(|(name, _)| format!("--mix has {name} twice: only the last weight counts")));
        found
    }

    /// The changes that the options make to a scenario, compared with `written`.
    fn changes(&self, written: &Scenario) -> Vec<ScenarioChange> {
        let mut changes = Vec::new();
        let mut change = |option: &str, typed: &str, key: &str, edit: Edit| {
            let option = format!("--{option} {typed}").trim_end().to_owned();
            changes.push(ScenarioChange { option, key: key.to_owned(), edit });
        };
        if self.no_faults {
            let others = written.pass.limits.iter().filter(|limit| !limit.metric.is_about_faults());
            let others = others.map(|limit| Value::from(limit.text.as_str())).collect();
            change("no-faults", "", "fault", Edit::Remove);
            change("no-faults", "", "chaos", Edit::Remove);
            change("no-faults", "", "pass.limits", Edit::Set(Value::Array(others)));
        }
        if self.once {
            change("once", "", "repeat", Edit::Remove);
            change("once", "", "matrix", Edit::Remove);
        }
        for (option, key, typed) in [
            ("clients", "load.clients", &self.clients),
            ("arrival", "load.arrival", &self.arrival),
            ("seed", "seed", &self.seed.map(|seed| seed.to_string())),
            ("system", "cluster.system", &self.system),
            ("driver", "cluster.driver", &self.driver.map(|driver| driver.name().to_owned())),
            ("generators", "load.generators", &self.generators.map(|count| count.to_string())),
            ("load-from", "load.from", &self.load_from.map(|from| from.name().to_owned())),
        ] {
            if let Some(typed) = typed {
                change(option, typed, key, Edit::Set(value(typed)));
            }
        }
        if let Some(typed) = &self.mix {
            change("mix", typed, "load.mix", Edit::Set(mix(typed, written.operation_names())));
        }
        if self.multicast {
            change("multicast", "", "load.multicast", Edit::Set(true.into()));
        }
        if let Some((option, edit)) = self.stages(&written.load) {
            change(&option, "", "load.stages", edit);
        }
        // A whole list is set before --fault and --limit add to it.
        let (lists, others): (Vec<_>, Vec<_>) =
            self.set.iter().partition(|(key, _)| matches!(key.as_str(), "fault" | "pass" | "pass.limits"));
        for (key, typed) in lists {
            change("set", &format!("{key}={typed}"), key, Edit::Set(value(typed)));
        }
        for (typed, fault) in &self.faults {
            change("fault", typed, "fault", Edit::Add(fault.clone().into()));
        }
        for typed in &self.limits {
            change("limit", typed, "pass.limits", Edit::Add(typed.as_str().into()));
        }
        let secrets = written.cluster.secrets();
        for (key, typed) in others {
            // Errors and warnings name the option, and end up in the logs of CI.
            let is_secret = key.rsplit('.').next().is_some_and(|name| {
                secrets.is_name(name) || self.secrets.iter().any(|marked| marked.eq_ignore_ascii_case(name))
            });
            let shown = match Secrets::hide_embedded(typed) {
                hidden if !is_secret && (hidden != *typed || !secrets.is_in_setting(key, typed)) => hidden,
                _ => "…".to_owned(),
            };
            let value = match value(typed) {
                // A password such as 1234e5 is no number.
                Value::Integer(_) | Value::Float(_) if is_secret && typed.len() >= 4 => typed.as_str().into(),
                value => value,
            };
            change("set", &format!("{key}={shown}"), key, Edit::Set(value));
        }
        for name in &self.secrets {
            change("secret", "", "client.secrets", Edit::Add(name.as_str().into()));
        }
        changes
    }

    /// The stages, if an option changes them, and the options that do.
    fn stages(&self, written: &Load) -> Option<(String, Edit)> {
        let was_closed = written.arrival == Arrival::Closed;
        let is_closed =
            self.arrival.as_ref().map_or(was_closed, |arrival| folded(arrival) == Arrival::Closed.name());
        // Stages of a closed loop have no rate, and all others need one.
        let arrival = self.arrival.as_ref().filter(|_| is_closed != was_closed).cloned();
        let options = [
            ("rate", &self.rate),
            ("duration", &self.duration),
            ("warmup", &self.warmup),
            ("arrival", &arrival),
        ];
        let options = options.iter().filter_map(|(name, typed)| Some(format!("{name} {}", typed.as_ref()?)));
        let options: Vec<_> = options.collect();
        if options.is_empty() {
            return None;
        }
        let (warmups, measured): (Vec<&Stage>, Vec<&Stage>) =
            written.stages.iter().partition(|stage| stage.warmup);
        // A scenario has a stage that is measured.
        let first = measured.first()?;
        let rates = |from: f64, to: f64| if from == to { Value::Float(from) } else { vec![from, to].into() };
        let rate = self.rate.as_deref().map_or_else(|| rates(first.rate_from, first.rate_to), range);
        // A user who asks for a low rate does not expect a higher one during the warm-up.
        let most = if self.rate.is_some() { highest(&rate) } else { f64::INFINITY };
        let mut stages = Vec::new();
        let mut add = |length: Value, rate: Value, warmup: bool| {
            let rate = (!is_closed || self.rate.is_some()).then_some(("rate", rate));
            let entries = [("for", length), ("warmup", warmup.into())].into_iter().chain(rate);
            stages.push(Value::Table(entries.map(|(key, value)| (key.to_owned(), value)).collect()));
        };
        match &self.warmup {
            Some(typed) if is_zero(typed) => {}
            // The warm-up runs at the rate at which the measurement begins.
            Some(typed) => add(length(typed), rate.get(0).unwrap_or(&rate).clone(), true),
            None => warmups.iter().for_each(|stage| {
                add(time(stage.length), rates(stage.rate_from.min(most), stage.rate_to.min(most)), true);
            }),
        }
        let one_stage = self.rate.is_some() || self.duration.is_some();
        match &self.duration {
            Some(typed) => add(length(typed), rate, false),
            None if one_stage => add(time(measured.iter().map(|stage| stage.length).sum()), rate, false),
            None => measured
                .iter()
                .for_each(|stage| add(time(stage.length), rates(stage.rate_from, stage.rate_to), false)),
        }
        Some((options.join(" --"), Edit::Set(Value::Array(stages))))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use loadgen_scenario::{OperationKind, Target, fault::FaultKind};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        scenario: ScenarioArgs,
    }

    fn scenario(options: &[&str]) -> Result<Scenario, String> {
        let line = Line::try_parse_from(["x"].iter().chain(options)).map_err(|error| error.to_string())?;
        line.scenario.scenario().map_err(|error| error.to_string())
    }

    #[test]
    fn one_line_asks_how_long_a_leader_is_missed() {
        let options = ["--rate", "500", "--duration", "20s", "--fault", "kill:leader@10s+5s"];
        let asked = scenario(&options).unwrap();
        let [warmup, measured] = &asked.load.stages[..] else { panic!("{:?}", asked.load.stages) };
        assert!(warmup.warmup && !measured.warmup);
        assert_eq!((measured.length, measured.rate_from), (Duration::from_secs(20), 500.0));
        let [fault] = &asked.faults[..] else { panic!("{:?}", asked.faults) };
        assert_eq!((fault.kind.name(), fault.target.clone()), ("kill", Target::Leader));
        assert_eq!((fault.at, fault.heal), (Duration::from_secs(10), Some(Duration::from_secs(5))));
        // The recorded scenario can be run again.
        assert_eq!(Scenario::parse(&asked.to_toml(), "again").unwrap(), asked);
    }

    #[test]
    fn every_option_changes_what_it_says() {
        let asked = scenario(&[
            "--rate",
            "100..300",
            "--warmup",
            "0s",
            "--clients",
            "9",
            "--mix",
            "view=2,seal=1",
            "--arrival",
            "poisson",
            "--multicast",
            "--limit",
            "view.p95<50ms",
            "--set",
            "load.timeout=1s",
            "--set",
            "cluster.nodes=5",
            "--seed",
            "9223372036854775807",
            "--fault",
            "link:all@3s+1s,delay=20ms,loss=0.1",
        ]);
        let asked = asked.unwrap();
        let load = &asked.load;
        assert_eq!((load.stages.len(), load.stages[0].rate_from, load.stages[0].rate_to), (1, 100.0, 300.0));
        assert_eq!((load.clients, load.arrival.name(), load.timeout), (9, "poisson", Duration::from_secs(1)));
        assert_eq!((load.mix.values().sum::<u32>(), load.multicast), (3, true));
        assert_eq!((asked.seed, asked.cluster.nodes), (Scenario::MAX_SEED, 5));
        assert_eq!(asked.pass.limits.len(), 1);
        assert_eq!(asked.faults[0].kind.name(), "link");
        assert!(FaultKind::each().iter().all(|plain| *plain != asked.faults[0].kind), "it has settings");
    }

    #[test]
    fn groups_are_a_list_or_a_text() {
        let list = scenario(&["--fault", "groups@1s,groups=[['n1', 'n2'], ['n3']],cut=reset"]).unwrap();
        assert_eq!(list, scenario(&["--fault", "groups@1s,groups=n1+n2/n3,cut=reset"]).unwrap());
        assert_eq!(list.faults[0].target.to_string(), "n3");
    }

    #[test]
    fn a_low_rate_is_not_exceeded_to_warm_up() {
        let rates = |rate: &str| -> Vec<f64> {
            let load = scenario(&["--rate", rate]).unwrap().load;
            load.stages.iter().flat_map(|stage| [stage.rate_from, stage.rate_to]).collect()
        };
        assert_eq!(rates("5/s"), [5.0; 4]);
        assert_eq!(rates("2.5..50/s"), [50.0, 50.0, 2.5, 50.0]);
        assert_eq!(rates("500"), [100.0, 100.0, 500.0, 500.0]);
    }

    #[test]
    fn operations_may_have_the_names_of_commands() {
        let mix = scenario(&["--mix", "view=60,list=20, share=5"]).unwrap().load.mix;
        let weights = [OperationKind::View, OperationKind::Discover, OperationKind::Grant]
            .map(|kind| mix[&kind.into()]);
        assert_eq!((weights, mix.values().sum::<u32>()), ([60, 20, 5], 85));
    }

    #[test]
    fn a_closed_loop_has_no_rate_and_a_number_is_seconds() {
        let closed = scenario(&["--arrival", "closed", "--duration", "10"]).unwrap();
        assert_eq!(closed.load.arrival, Arrival::Closed);
        assert_eq!(closed.load.length(), Duration::from_secs(15));
        assert!(closed.load.stages.iter().all(|stage| stage.operations() == 0.0));
        assert_eq!(Scenario::parse(&closed.to_toml(), "again").unwrap(), closed);
        let killed = scenario(&["--fault", "kill:leader@10+2.5"]).unwrap();
        let times = (killed.faults[0].at, killed.faults[0].heal);
        assert_eq!(times, (Duration::from_secs(10), Some(Duration::from_millis(2_500))));
    }

    #[test]
    fn a_scenario_without_its_faults_has_no_limits_on_them() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/leader-kill.toml");
        assert_eq!(scenario(&[file]).unwrap().faults.len(), 1);
        let quiet = scenario(&[file, "--no-faults"]).unwrap();
        assert_eq!((quiet.faults.len(), quiet.chaos.is_some()), (0, false));
        let other = scenario(&[file, "--no-faults", "--fault", "pause@3s+1s"]).unwrap();
        assert_eq!(other.faults[0].kind.name(), "pause");
    }

    #[test]
    fn an_option_that_has_no_effect_is_named() {
        let overridden = |options: &[&str]| {
            let args = Line::parse_from(["x"].iter().chain(options)).scenario;
            args.overridden(&args.changes(&ScenarioText::default().scenario(&[]).unwrap()))
        };
        let clients = overridden(&["--clients", "8", "--set", "load.clients=4"]);
        assert_eq!(clients, ["--clients 8 has no effect: --set load.clients=4 overrides it"]);
        assert_eq!(
            overridden(&["--mix", "list=1,discover=2"]),
            ["--mix has discover twice: only the last weight counts"]
        );
        assert_eq!(overridden(&["--rate", "5", "--set", "load.stages[1].rate=6"]), [""; 0]);
        let both = scenario(&["--limit", "shed == 0", "--set", "pass.limits=['failed == 0']"]).unwrap();
        assert_eq!(both.pass.limits.len(), 2);
        let twice = scenario(&["--fault", "kill:leader@5s+1s,heal=2s"]).unwrap_err();
        assert!(twice.contains("heal is given twice"), "{twice}");
        let ignored = scenario(&["--set", "cluster.cpus=0.5"]).unwrap().ignored_keys();
        assert_eq!(Vec::from_iter(ignored), ["cluster.cpus has no effect with the process driver"]);
    }

    #[test]
    fn several_runs_are_refused_where_one_is_expected() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/policies.toml");
        let message = scenario(&[file]).unwrap_err();
        assert!(message.contains("stands for 18 runs"), "{message}");
        assert!(scenario(&[file, "--once"]).is_ok());
    }

    #[test]
    fn options_take_everyday_spellings_and_defaults_follow_the_system() {
        let typed =
            "--rate 0,5k..1,000/s --mix View=60%,seal=40%, --fault Link:All@1,5s,Loss=0,5%,rate=8Mbps";
        let clean = "--rate 500..1000 --mix view=60,seal=40 --fault link:all@1500ms,loss=0.005,rate=1MB/s";
        let [typed, clean] = [typed, clean].map(|line| scenario(&Vec::from_iter(line.split(' '))).unwrap());
        assert_eq!(typed, clean);
        assert_eq!(scenario(&["--system", "MariaDB"]).unwrap().cluster.nodes, 1);
        let one = ["coordinators", "--set=repeat=1", "--set=cluster.coordinator=raft"];
        let kills = |more: &[&str]| scenario(&[&one, more].concat()).unwrap().faults.len();
        assert_eq!([kills(&[]), kills(&["--duration", "22s"])], [10, 2]);
        let refused = scenario(&["leader-kill", "--duration", "5s"]).unwrap_err();
        assert!(refused.contains("(set in leader-kill)"), "{refused}");
    }

    #[test]
    fn a_mistake_is_told_with_the_option() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/leader-kill.toml");
        for (options, message) in [
            (
                &["--rate", "fast"][..],
                "--rate fast: load.stages[1].rate: is a string; expected requests per second",
            ),
            (&["--duration", "10x"], "--duration 10x: load.stages[1].for: \"10x\" is not a duration"),
            (
                &["--arrival", "closed", "--rate", "5"],
                "--arrival closed: load.stages[0].rate: given with arrival = \"closed\"",
            ),
            (&["--mix", "views=1"], "--mix views=1: load.mix.views: unknown key, perhaps view was meant"),
            (&["--fault", "kil:leader@5s"], "--fault kil:leader@5s: fault[0].do: \"kil\" is unknown"),
            (
                &["--fault", "kill:leader"],
                "expected FAULT[:TARGET]@TIME[+HEAL], for instance kill:leader@10s+5s",
            ),
            (&["--limit", "p99"], "--limit p99: pass.limits[0]: has no comparison"),
            (
                &["--set", "load.tiemout=1s"],
                "--set load.tiemout=1s: load.tiemout: unknown key, perhaps timeout was meant",
            ),
            (&["--set", "load"], "expected KEY=VALUE, for instance load.timeout=1s"),
            (&["--seed", "9223372036854775808"], "is not in 0..=9223372036854775807"),
            // The fault in the file would come too late.
            (&[file, "--duration", "5s"], "with these options: fault[0].at: 15s is not before the end"),
        ] {
            let refused = scenario(options).unwrap_err();
            assert!(refused.contains(message), "{options:?}: {refused}");
        }
    }
}
