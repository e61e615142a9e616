//! Reads and writes a scenario. Each of its tables has a module, except those of a [user's own system](user_system).

pub(crate) mod chaos;
pub(crate) mod cluster;
pub(crate) mod fault;
pub(crate) mod hosts;
pub(crate) mod hunt;
mod kind;
pub(crate) mod load;
mod matrix;
mod mix;
pub(crate) mod pass;
mod target;

use std::collections::BTreeMap;

use self::{chaos::ChaosKeys, cluster::ClusterKeys, load::LoadKeys, pass::PassKeys};
use crate::{
    Experiment, Scenario, ScenarioError, Stage,
    document::{Section, Source},
    keys::{REQUIRED, format::*, table},
    migration, user_system,
};

table! {
    RootKeys "root" "Top level" write(scenario: &Scenario) {
        /// `1`
        version: u32 = version().required("version = 1") => 1;
        /// 0 to 2^63 - 1; see [Reproducibility](scenarios.md#reproducibility)
        seed: u64 = number().read(|item| item.integer(0..=Scenario::MAX_SEED)).or(1) => scenario.seed;
        /// [runs](scenarios.md#experiments) of each combination
        repeat: u32 = count(1..=Experiment::MAX_RUNS as u32).or(1);
        /// lists of values for other keys, which are [combined](scenarios.md#experiments)
        matrix = map(any());
        /// the nodes
        cluster = subtable("cluster");
        /// the operations
        load = subtable("load").by_default(REQUIRED);
        /// a schedule of [faults](scenarios.md#faults)
        fault = list(subtable("fault"));
        /// instead, [a random one](scenarios.md#chaos)
        chaos = subtable("chaos");
        /// the pass criteria
        pass = subtable("pass");
        /// how to start [your own system](../testing/your-own-system.md)
        node = subtable("node");
        /// the client of your own system
        client = subtable("client");
        /// the workload for your own system
        workload = subtable("workload");
        /// values for its templates, which `--set` and `[matrix]` can change
        vars = map(any());
        /// [your own rules](../testing/rules.md#checks) for it, by name
        check = map(subtable("check"));
        /// what its members must not log
        logs = subtable("logs");
        /// the databases that `rule` and `learn` read, by name
        database = map(subtable("database"));
        /// [rules for their data](../testing/learned-rules.md#the-file), by name
        rule = map(subtable("rule"));
        /// settings for [`hunt`](../testing/hunt.md), which single runs ignore
        hunt = subtable("hunt");
    }
}

fn version() -> Format<u32> {
    shape(serde_json::json!({ "const": 1 })).read(|item| item.integer_among(&[1], "1"))
}

impl Scenario {
    /// The highest seed. TOML has no larger whole numbers.
    pub const MAX_SEED: u64 = i64::MAX as u64;

    /// Reads a scenario from its `text`; errors call it `file`.
    ///
    /// # Errors
    /// If the text is not a valid scenario.
    pub fn parse(text: &str, file: &str) -> Result<Self, ScenarioError> {
        Ok(Self::parse_with_hunt(text, file)?.0)
    }

    pub(crate) fn parse_with_hunt(
        text: &str,
        file: &str,
    ) -> Result<(Self, hunt::HuntSettings), ScenarioError> {
        let source = Source { file, text };
        let mut table = source.parse()?;
        migration::rename(&mut table);
        let root = RootKeys(Section::root(&source, &table, &RootKeys::table().names())?);
        root.version()?;
        let seed = root.seed()?;
        // This only checks `[matrix]` and `repeat`. [`Experiment`] applies them.
        matrix::check(&root)?;
        let mut described = user_system::read(&root, text)?;
        described.iter_mut().for_each(|system| migration::group_rarest(&table, system));
        let cluster = cluster::read(&ClusterKeys::within(&root, "cluster")?, described)?;
        let section = LoadKeys::within(&root, "load")?;
        let load = load::read(&section, &cluster)?;
        cluster::system::suits_load(&cluster.system, &load, &section)?;
        let faults = fault::faults(root.fault(), &load, &cluster)?;
        let chaos = match root.chaos() {
            Some(item) if faults.is_empty() => {
                Some(chaos::read(&ChaosKeys::of(&item)?, load.length(), &cluster)?)
            }
            Some(item) => return Err(item.invalid("given with [[fault]]", "one or the other").into()),
            None => None,
        };
        let faults_known = if chaos.is_some() { None } else { Some(faults.len()) };
        let pass = pass::read(&PassKeys::within(&root, "pass")?, faults_known, &cluster)?;
        user_system::check(&root, &cluster, &load)?;
        let hunt = hunt::read(&root, text, &cluster)?;
        let scenario = Self { seed, cluster, load, faults, chaos, pass };
        let arrivals: f64 = scenario.load.stages.iter().map(Stage::operations).sum();
        let operations = arrivals * scenario.load.requests_per_arrival();
        if operations > scenario.max_operations() as f64 {
            let why =
                if scenario.checks_history() { ", as history checks hold all of them in memory" } else { "" };
            let expected = format!("at most {}{why}", scenario.max_operations());
            return Err(section
                .invalid("stages", format!("together {operations:.0} operations"), expected)
                .into());
        }
        Ok((scenario, hunt))
    }

    /// The scenario as a file that [`Scenario::parse`] reads back to an equal one. Repeated faults
    /// are written one by one.
    pub fn to_toml(&self) -> String {
        let Self { cluster, load, faults, chaos, pass, .. } = self;
        let mut tables =
            vec![RootKeys::write(self).to_string(), format!("[cluster]\n{}", ClusterKeys::write(cluster))];
        tables.extend(cluster.user_system().map(|system| system.to_toml()));
        tables.push(format!("[load]\n{}", LoadKeys::write(load, self.operation_names())));
        tables.extend(faults.iter().map(|fault| format!("[[fault]]\n{}", fault::write(fault, cluster))));
        tables.extend(chaos.iter().map(|chaos| format!("[chaos]\n{}", ChaosKeys::write(chaos))));
        tables.push(format!("[pass]\n{}", PassKeys::write(pass)));
        tables.join("\n")
    }

    /// The same for a file that others may see. It takes its secrets from the [environment](Self::secret_variables).
    pub fn to_redacted_toml(&self) -> String {
        let mut redacted = self.clone();
        if let Some(system) = redacted.cluster.user_system_mut() {
            system.redact();
        }
        redacted.to_toml()
    }

    /// The environment variables that [`Self::to_redacted_toml`] names in the place of secrets.
    pub fn secret_variables(&self) -> BTreeMap<String, String> {
        self.cluster.user_system().map(|system| system.secret_variables()).unwrap_or_default()
    }
}
