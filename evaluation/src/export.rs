//! `evaluation export`: writes the history of a run in the formats of other tools.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use evaluation_consistency::Writer;
use loadgen_record::{
    EventKind, HistoryReader,
    clients::Clients,
    evidence::Evidence,
    file,
    read::{RunDirectory, standard::Events},
    read_events,
};

use serde_json::{Value, json};

#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// The run directory.
    run: PathBuf,
    /// The format. The default follows the ending of the output: .json, .jsonl or .csv, and otherwise edn.
    #[arg(long)]
    format: Option<Format>,
    /// The file to create, instead of the standard output.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Format {
    /// Jepsen's history.edn.
    Edn,
    /// JSON Lines with the same fields.
    #[value(alias = "jsonl")]
    Json,
    /// The EDN of Porcupine's tests, for key-value.
    Porcupine,
    /// A row for each request of the load, with its times, type, outcome and latency.
    Csv,
}

pub(crate) fn main(ExportArgs { run, format, output }: &ExportArgs) -> anyhow::Result<()> {
    let [history, final_reads] = [file::HISTORY, file::FINAL_READS].map(|name| run.join(name));
    ensure!(history.exists(), "{} is not a run directory: {} is missing", run.display(), file::HISTORY);
    ensure!(!loadgen_record::is_running(run), "{} is still being written", run.display());
    let format = format.unwrap_or(match output.as_ref().and_then(|path| path.extension()?.to_str()) {
        Some("json" | "jsonl") => Format::Json,
        Some("csv") => Format::Csv,
        _ => Format::Edn,
    });
    let requests = matches!(format, Format::Csv).then(|| RunDirectory::open_lean(run)).transpose()?;
    let mut out: BufWriter<Box<dyn Write>> = BufWriter::new(match output {
        Some(path) => Box::new(
            File::create_new(path).with_context(|| format!("{}: cannot be created", path.display()))?,
        ),
        None => Box::new(io::stdout().lock()),
    });
    let (mut writer, mut events) = (Writer::default(), Events::default());
    // A reader such as `head` may have seen enough.
    let is_over = |written: io::Result<()>| match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(true),
        written => written.map(|()| false).context("cannot write the history"),
    };
    if let Some(run) = requests {
        return is_over(evaluation_report::csv::requests(&run, out)).map(drop);
    }
    // Porcupine's loader knows no nemesis.
    let faults = if matches!(format, Format::Porcupine) { Vec::new() } else { nemesis(run)? };
    let mut faults = faults.into_iter().peekable();
    let mut write_faults = |writer: &mut Writer, out: &mut BufWriter<_>, until: u64| {
        while let Some((time, f, nodes)) = faults.next_if(|(time, ..)| *time <= until) {
            writer.write_nemesis(out, matches!(format, Format::Edn), time, &f, &nodes)?;
        }
        Ok(())
    };
    // A history can be exported without its scenario.
    let scenario = loadgen_record::read::load_scenario(&run.join(file::SCENARIO));
    let names = scenario.map(|(scenario, _)| scenario.operation_names()).unwrap_or_default();
    let mut clients = Clients::read(run)?;
    for path in [history, final_reads].iter().filter(|path| path.exists()) {
        events = Events::after(events.processes(), names);
        // Final reads have clients of their own.
        events.set_clients(std::mem::take(&mut clients));
        for record in HistoryReader::open(path)?.named(names) {
            let Some(event) = events.of(record?) else { continue };
            if is_over(write_faults(&mut writer, &mut out, event.time.unwrap_or(0)))? {
                return Ok(());
            }
            let written = match format {
                Format::Edn => writer.write_edn(&mut out, &event),
                Format::Json | Format::Csv => writer.write_json(&mut out, &event),
                Format::Porcupine => writer.write_porcupine(&mut out, &event),
            };
            if is_over(written)? {
                return Ok(());
            }
        }
    }
    is_over(write_faults(&mut writer, &mut out, u64::MAX).and_then(|()| out.flush())).map(drop)
}

/// The time, function and value of each step of the nemesis, in order. As in Jepsen, a step appears twice: when it
/// begins, and when it is complete.
fn nemesis(run: &Path) -> anyhow::Result<Vec<(u64, String, Value)>> {
    let path = run.join(file::EVENTS);
    let mut events = if path.exists() { read_events(&path)? } else { Vec::new() };
    events.retain(|event| event.event != EventKind::Leader);
    events.sort_by_key(|event| (event.fault, event.event == EventKind::Heal));
    let evidence = Evidence::read(run)?;
    let mut steps = Vec::new();
    for step in events.chunk_by(|a, b| a.fault == b.fault && a.event == b.event) {
        let verb = if step[0].event == EventKind::Heal { "stop" } else { "start" };
        let f = format!("{verb}-{}", step[0].detail.replace('_', "-"));
        let nodes: Vec<_> = step.iter().map(|event| evidence.name(event.node)).collect();
        let begun_s = step.iter().map(|event| event.invoked_s).fold(f64::INFINITY, f64::min);
        let done_s = step.iter().map(|event| event.completed_s).fold(0.0, f64::max);
        steps.extend([begun_s, done_s].map(|at_s| ((at_s * 1e9) as u64, f.clone(), json!(nodes))));
    }
    steps.sort_by_key(|(time, ..)| *time);
    Ok(steps)
}
