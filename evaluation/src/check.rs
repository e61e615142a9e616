//! `evaluation check`: judges histories that other tools recorded.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser as _};
use evaluation_analysis::verdict::{EXIT_UNUSABLE, Verdict};
use evaluation_consistency::{Analysis, Isolation, Model, Options, Validity};
use loadgen_console as console;
use loadgen_record::read::escape;
use serde_json::{Value, json};

pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  every history is valid
  1  a history is invalid
  2  bad usage, or a history cannot be read or does not fit the model (and none is invalid)
  3  a history is undecided, and all others are valid";

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Jepsen logs, EDN or JSON, each with one history. `-` is the standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The workload of the histories.
    #[arg(short, long, value_name = "NAME")]
    #[arg(value_parser = PossibleValuesParser::new(Model::ALL.iter().map(|model| PossibleValue::new(model.name()).aliases(model.alias()))).try_map(|name| name.to_lowercase().parse::<Model>()))]
    model: Model,
    /// list-append, rw-register: the level that the system promises. The default is strict-serializable.
    #[arg(long, value_name = "LEVEL")]
    #[arg(value_parser = PossibleValuesParser::new(Isolation::ALL.iter().copied().map(Isolation::name)).try_map(|name| name.to_lowercase().parse::<Isolation>()))]
    isolation: Option<Isolation>,
    /// set-full: forbid stale reads.
    #[arg(long)]
    linearizable: bool,
    /// queue: forbid that a message is delivered more than once.
    #[arg(long)]
    no_duplicates: bool,
    /// bank: the sum of all balances. The default is that of the first read.
    #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
    total: Option<i64>,
    /// bank: allow negative balances.
    #[arg(long)]
    negative_balances: bool,
    /// cas-register: what a register holds at first, as JSON. The default is null.
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_parser = |text: &str| text.parse::<Value>())]
    initial: Option<Value>,
    /// Print one line of JSON for each file instead of text.
    #[arg(long)]
    json: bool,
    /// Draw the counter-examples into this folder, as SVG files.
    #[arg(long, value_name = "DIR")]
    svg: Option<PathBuf>,
}

impl CheckArgs {
    fn options(&self) -> anyhow::Result<Options> {
        ensure!(
            self.isolation.is_none() || self.model.has_transactions(),
            "--isolation is for the model list-append or rw-register, not for {}",
            self.model
        );
        for (flag, is_given, model) in [
            ("--linearizable", self.linearizable, Model::SetFull),
            ("--no-duplicates", self.no_duplicates, Model::Queue),
            ("--total", self.total.is_some(), Model::Bank),
            ("--negative-balances", self.negative_balances, Model::Bank),
            ("--initial", self.initial.is_some(), Model::CasRegister),
        ] {
            ensure!(
                !is_given || model == self.model,
                "{flag} is for the model {model}, not for {}",
                self.model
            );
        }
        let mut options = Options::default();
        options.isolation = self.isolation.unwrap_or_default();
        options.total = self.total;
        options.negative_balances = self.negative_balances;
        options.initial = self.initial.clone().unwrap_or_default();
        options.no_duplicates = self.no_duplicates;
        options.linearizable = self.linearizable;
        Ok(options)
    }
}

pub(crate) fn main(args: &CheckArgs) -> anyhow::Result<ExitCode> {
    let options = args.options()?;
    let (mut verdicts, mut drawn) = (Vec::new(), 0);
    for file in &args.files {
        let name = file.display().to_string();
        let analysis = judge(file, args.model, &options);
        verdicts.push(analysis.as_ref().ok().map(|analysis| analysis.validity));
        let (mut object, text) = match analysis {
            Ok(analysis) => {
                let drawings = args.svg.as_ref().map(|folder| draw(&analysis, folder, &mut drawn));
                let drawings = drawings.transpose()?.unwrap_or_default();
                let mut object = serde_json::to_value(&analysis)?;
                object["drawings"] = json!(drawings);
                (object, describe(&escape::line(&name), &analysis, &drawings))
            }
            Err(error) => {
                let why = format!("{error:#}");
                console::error(escape::line(&format!("{name}: {why}")));
                (json!({ "validity": "unreadable", "error": why }), String::new())
            }
        };
        (object["file"], object["model"]) = (name.into(), args.model.name().into());
        console::print(&if args.json { escape::json(&format!("{object}\n")) } else { text })?;
    }
    Ok(if verdicts.contains(&Some(Validity::Invalid)) {
        Verdict::Fail.into()
    } else if verdicts.contains(&None) {
        EXIT_UNUSABLE.into()
    } else if verdicts.contains(&Some(Validity::Unknown)) {
        Verdict::Inconclusive.into()
    } else {
        ExitCode::SUCCESS
    })
}

fn judge(file: &Path, model: Model, options: &Options) -> anyhow::Result<Analysis> {
    Ok(evaluation_consistency::check(&crate::history_file::read(file)?, model, options)?)
}

/// Writes a file for each anomaly, and returns their paths. `drawn` numbers them across all histories.
fn draw(analysis: &Analysis, folder: &Path, drawn: &mut u64) -> anyhow::Result<Vec<String>> {
    let mut paths = Vec::new();
    for anomaly in &analysis.anomalies {
        *drawn += 1;
        let path = folder.join(format!("{drawn}-{}.svg", anomaly.name.replace(' ', "-")));
        let written = fs::create_dir_all(folder).and_then(|()| fs::write(&path, anomaly.svg()));
        written.with_context(|| format!("cannot write {}", path.display()))?;
        paths.push(path.display().to_string());
    }
    Ok(paths)
}

fn describe(name: &str, analysis: &Analysis, drawings: &[String]) -> String {
    let verdict = match analysis.validity {
        Validity::Valid => "valid",
        Validity::Invalid => "invalid",
        Validity::Unknown => "undecided",
    };
    let mut text = format!("{name}: {verdict}: {}\n", analysis.summary);
    for (at, anomaly) in analysis.anomalies.iter().enumerate() {
        let drawing = drawings.get(at).map(|path| format!("\n  drawn in {}", escape::line(path)));
        text += &format!("  {}\n", format!("{anomaly}{}", drawing.unwrap_or_default()).replace('\n', "\n  "));
    }
    text
}
