//! Reads the text of a scenario from a file or standard input. This program contains the shipped ones.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use veil_env::files;
use veil_types::text::decode_toml;

use crate::{
    Edit, Experiment, Images, Scenario, ScenarioChange, ScenarioError,
    document::{Section, Source},
    shipped,
};

/// The text of a scenario that has not been parsed yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScenarioText {
    /// Its name in errors.
    name: String,
    text: String,
    /// The folder to which paths in the scenario are relative.
    folder: PathBuf,
}

impl Default for ScenarioText {
    /// The default scenario. It has no faults.
    fn default() -> Self {
        let text = include_str!("../../../scenarios/default.toml").to_owned();
        Self { name: "the default scenario".to_owned(), text, folder: PathBuf::new() }
    }
}

impl ScenarioText {
    /// The maximum size of a file. Most have a page of text, but one from a recording has thousands of requests.
    pub const MAX_BYTES: u64 = 4 << 20;

    /// Opens a file. `-` is standard input. If there is no such file, a bare name is that of a shipped scenario.
    ///
    /// # Errors
    /// If it cannot be read, or is too large.
    pub fn open(path: &Path) -> Result<Self, ScenarioError> {
        if path.as_os_str() == "-" {
            let text = read(io::stdin().lock(), Path::new("standard input"))?;
            return Ok(Self { name: "standard input".to_owned(), text, folder: PathBuf::new() });
        }
        let is_name =
            |name: &&str| !name.contains(['/', '.']) && (path.is_dir() || path.symlink_metadata().is_err());
        if let Some(name) = path.to_str().filter(is_name) {
            return Self::shipped(name);
        }
        let file = File::open(path).map_err(|source| cannot(path, source))?;
        let folder = path.parent().unwrap_or(Path::new("")).to_owned();
        Ok(Self { name: path.display().to_string(), text: read(file, path)?, folder })
    }

    fn shipped(name: &str) -> Result<Self, ScenarioError> {
        let Some((_, text)) = shipped::ALL.iter().find(|(known, _)| *known == name) else {
            let names: Vec<&str> = shipped::ALL.iter().map(|(name, _)| *name).collect();
            let reason = format!("it is neither a file nor a shipped scenario: {}", names.join(", "));
            return Err(cannot(Path::new(name), io::Error::new(io::ErrorKind::NotFound, reason)));
        };
        Ok(Self { name: name.to_owned(), text: (*text).to_owned(), folder: PathBuf::new() })
    }

    /// A scenario that a command line stands for.
    pub fn generated(name: &str, text: String) -> Self {
        Self { name: name.to_owned(), text, folder: PathBuf::new() }
    }

    /// Adds a node if there is none, for a command that says where the nodes are.
    #[must_use]
    pub fn with_default_node(mut self) -> Self {
        if self.text.parse::<toml::Table>().is_ok_and(|table| !table.contains_key("node")) {
            self.text += "\n[node]\naddress = \"127.0.0.1:1\"\n";
        }
        self
    }

    /// Adds a stage if there is none, for a command that chooses the stages itself.
    #[must_use]
    pub fn with_default_stages(mut self) -> Self {
        let Ok(mut table) = self.text.parse::<toml::Table>() else { return self };
        match table.get_mut("load") {
            // This keeps the line numbers of errors.
            None => self.text += "\n[load]\nstages = [{ for = \"10s\", rate = 100 }]\n",
            Some(toml::Value::Table(load)) if !load.contains_key("stages") => {
                let mut stage = toml::Table::from_iter([("for".to_owned(), "10s".into())]);
                if load.get("arrival").and_then(toml::Value::as_str) != Some("closed") {
                    stage.insert("rate".to_owned(), 100.into());
                }
                load.insert("stages".to_owned(), vec![stage].into());
                self.text = table.to_string();
            }
            Some(_) => {}
        }
        self
    }

    /// The text itself.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The changes that add the databases and rules of a file.
    ///
    /// # Errors
    /// If that file cannot be read, has no rule, or has anything else.
    pub fn add_rules(&self, path: &Path) -> Result<Vec<ScenarioChange>, ScenarioError> {
        let text = read(File::open(path).map_err(|source| cannot(path, source))?, path)?;
        let name = path.display().to_string();
        let source = Source { file: &name, text: &text };
        let parsed = source.parse()?;
        let own: toml::Table = self.text.parse().unwrap_or_default();
        let named =
            own.get("database").and_then(toml::Value::as_table).into_iter().flat_map(toml::Table::keys);
        let root = Section::root(&source, &parsed, &["database", "rule"])?;
        crate::rules::data::read(&root, &[], &Vec::from_iter(named.map(String::as_str)))?;
        let tables: toml::Table = text.parse().unwrap_or_default();
        // A failed download or a redirection leaves such a file, and nothing would be checked.
        if tables.get("rule").and_then(toml::Value::as_table).is_none_or(toml::Table::is_empty) {
            return Err(root.invalid("rule", "the file has no rule", "a table such as [rule.stock]").into());
        }
        Ok(self.add_tables(&format!("--rules {name}"), tables))
    }

    /// The changes that add the entries of these tables to the scenario's tables of the same names.
    pub fn add_tables(&self, option: &str, tables: toml::Table) -> Vec<ScenarioChange> {
        let own: toml::Table = self.text.parse().unwrap_or_default();
        let merged = tables.into_iter().map(|(key, new)| {
            let entries =
                [own.get(&key), Some(&new)].into_iter().filter_map(|table| table?.as_table()).flatten();
            let table = toml::Table::from_iter(entries.map(|(name, entry)| (name.clone(), entry.clone())));
            ScenarioChange { option: option.to_owned(), key, edit: Edit::Set(table.into()) }
        });
        merged.collect()
    }

    /// Reads `[hunt]`, with some changes.
    ///
    /// # Errors
    /// If the result of the changes is not a valid scenario.
    pub fn hunt(&self, changes: &[ScenarioChange]) -> Result<crate::HuntSettings, ScenarioError> {
        let (table, _) = crate::change::change(&self.text, &self.name, changes)?;
        Ok(Scenario::parse_with_hunt(&table.to_string(), &self.name)?.1)
    }

    /// Whether the text, its matrix or a change sets a key, such as `node.network`.
    ///
    /// # Errors
    /// If the changes do not fit the text.
    pub fn sets(&self, key: &str, changes: &[ScenarioChange]) -> Result<bool, ScenarioError> {
        let table = toml::Value::Table(crate::change::change(&self.text, &self.name, changes)?.0);
        let has =
            |table: &toml::Value| key.split('.').try_fold(table, |table, name| table.get(name)).is_some();
        Ok(has(&table) || table.get("matrix").is_some_and(|matrix| has(matrix) || matrix.get(key).is_some()))
    }

    /// Reads the scenario, with some changes.
    ///
    /// # Errors
    /// If the text, or the result of the changes, is not a valid scenario.
    pub fn scenario(&self, changes: &[ScenarioChange]) -> Result<Scenario, ScenarioError> {
        let mut scenario = Scenario::parse_changed(&self.text, &self.name, changes)?;
        self.find_folders(&mut scenario)?;
        Ok(scenario)
    }

    /// Reads everything that the scenario stands for, with some changes.
    ///
    /// # Errors
    /// As for [`Self::scenario`], for every combination of the values in `[matrix]`.
    pub fn experiment(&self, changes: &[ScenarioChange]) -> Result<Experiment, ScenarioError> {
        let mut experiment = Experiment::parse(&self.text, &self.name, changes)?;
        for combination in &mut experiment.combinations {
            self.find_folders(&mut combination.scenario)?;
        }
        Ok(experiment)
    }

    /// The keys of the matrix that `changes` replace, in words.
    pub fn overridden_axes(&self, changes: &[ScenarioChange]) -> Vec<String> {
        crate::experiment::overridden_axes(&self.text, changes)
    }

    /// Makes the paths of folders and executables absolute, which are relative to the file.
    fn find_folders(&self, scenario: &mut Scenario) -> Result<(), ScenarioError> {
        let certificates = scenario.cluster.hosts.iter_mut().filter_map(|host| host.certificates.as_mut());
        let images = match &mut scenario.load.images {
            Images::Folder(images) => Some(images),
            Images::Photos => None,
        };
        for folder in certificates.chain(images).chain(scenario.cluster.system.paths_mut()) {
            let found = files::resolve(&self.folder, folder).and_then(std::path::absolute);
            let found = found.map_err(|source| cannot(folder, source))?;
            // The scenario contains the path as text, for the load generators.
            if found.to_str().is_none() {
                return Err(ScenarioError::NotText { path: found });
            }
            *folder = found;
        }
        Ok(())
    }
}

fn read(from: impl Read, path: &Path) -> Result<String, ScenarioError> {
    let bytes = files::text::take(from, ScenarioText::MAX_BYTES).map_err(|source| cannot(path, source))?;
    decode_toml(&bytes).map_err(|error| cannot(path, error.into()))
}

fn cannot(path: &Path, source: io::Error) -> ScenarioError {
    ScenarioError::Read { path: path.to_owned(), source }
}

impl Scenario {
    /// Reads the scenario file at `path`. A relative folder of images is one beside that file.
    ///
    /// # Errors
    /// If the file cannot be read, or is not a valid scenario.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        ScenarioText::open(path)?.scenario(&[])
    }
}
