//! `evaluation export`: writes the history of a run in the formats of other tools.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::PathBuf,
};

use anyhow::{Context as _, ensure};
use evaluation_consistency::Writer;
use evaluation_run::standard::Events;
use loadgen_record::{HistoryReader, file};

#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// The run directory.
    run: PathBuf,
    /// The format. The default is json if the output ends in .json or .jsonl, and otherwise edn.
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
}

pub(crate) fn main(ExportArgs { run, format, output }: &ExportArgs) -> anyhow::Result<()> {
    let [history, final_reads] = [file::HISTORY, file::FINAL_READS].map(|name| run.join(name));
    ensure!(history.exists(), "{} is not a run directory: {} is missing", run.display(), file::HISTORY);
    ensure!(!loadgen_record::is_running(run), "{} is still being written", run.display());
    let is_json =
        output.as_ref().and_then(|path| path.extension()).is_some_and(|end| end == "json" || end == "jsonl");
    let format = format.unwrap_or(if is_json { Format::Json } else { Format::Edn });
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
    for path in [history, final_reads].iter().filter(|path| path.exists()) {
        events = Events::after(events.processes());
        for record in HistoryReader::open(path)? {
            let Some(event) = events.of(record?) else { continue };
            let written = match format {
                Format::Edn => writer.write_edn(&mut out, &event),
                Format::Json => writer.write_json(&mut out, &event),
                Format::Porcupine => writer.write_porcupine(&mut out, &event),
            };
            if is_over(written)? {
                return Ok(());
            }
        }
    }
    is_over(out.flush()).map(drop)
}
