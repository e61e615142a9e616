//! `evaluation compare`: judges runs that were recorded earlier.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
};

use super::{JudgingArgs, same, tell};
use crate::{
    gate::{Looks, Rule, decide, require},
    runs::{Run, read_set, unfinished},
};

/// Carries out `evaluation compare`: judges recorded runs.
///
/// # Errors
/// When runs cannot be read, or may not be compared.
pub fn compare([base, head]: [&Path; 2], judging: &JudgingArgs) -> anyhow::Result<ExitCode> {
    let (base, unfinished_base) = read_side(base)?;
    let (head, unfinished_head) = read_side(head)?;
    let names = base.first().map(|run| run.profile.names).unwrap_or_default();
    let limited = judging.limited(&[names])?;
    let limits = judging.limits(names, BTreeMap::new())?;
    let name = base.first().map_or_else(String::new, |run| run.scenario.clone());
    let sides = [base, head];
    let [base, head] = &sides;
    let shared = if judging.allow_same { Vec::new() } else { same::recordings(base, head) };
    let pairs = base.len().min(head.len());
    anyhow::ensure!(
        shared.len() < pairs,
        "base and head are the same recordings, or copies of them; {}",
        same::ADVICE
    );
    let rule = Rule { limits: &limits, looks: Looks { each: 1, scenarios: 1 }, varied: &judging.varied };
    let mut decision = decide(&name, &sides, rule, None).map_err(|found| super::incomparable(&found))?;
    if let Some(first) = shared.first() {
        decision.block(format!(
            "{} of the head's recordings are also the base's, such as {}; {}",
            shared.len(),
            first.path.display(),
            same::ADVICE
        ));
    }
    // The change may be why they did not finish.
    if unfinished_head.len() > unfinished_base.len() {
        decision.block(format!(
            "{} runs of the head did not finish, and {} of the base",
            unfinished_head.len(),
            unfinished_base.len()
        ));
    }
    let unfinished = unfinished_base.iter().chain(&unfinished_head);
    decision
        .notes
        .extend(unfinished.map(|run| format!("{} did not finish, and is not compared", run.display())));
    let unpaired = base[pairs..].iter().chain(&head[pairs..]);
    let unpaired: Vec<String> = unpaired.map(|run| run.path.display().to_string()).collect();
    if !unpaired.is_empty() {
        decision.notes.push(format!(
            "{} runs of the larger set have no counterpart, and are not compared: {}",
            unpaired.len(),
            unpaired.join(", ")
        ));
    }
    if let Some(worst) = decision.worst {
        let [base, head] = [base, head].map(|runs| runs[worst].path.display());
        decision.notes.push(format!("the pair to look at: `evaluation overlay {base} {head}`"));
    }
    let mut decisions = [decision];
    require(&limited, &mut decisions);
    tell(&decisions, judging, None)
}

/// The runs of one side in the order in which they began, and the folders of those that left nothing to read. A run that was
/// killed keeps its place, so that the others keep their counterparts.
fn read_side(path: &Path) -> anyhow::Result<(Vec<Run>, Vec<PathBuf>)> {
    let mut runs = read_set(path)?;
    let mut unread = Vec::new();
    for folder in unfinished(path) {
        match Run::read(&folder) {
            Ok(run) => runs.push(run),
            Err(_) => unread.push(folder),
        }
    }
    runs.sort_by_cached_key(|run| (run.started.clone(), run.path.clone()));
    Ok((runs, unread))
}
