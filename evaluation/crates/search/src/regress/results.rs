//! The files with the result of a comparison.

use std::{
    cmp::Reverse,
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use evaluation_report::document::Format;

use super::git::Repository;
use crate::gate::{Decision, show};

/// For scripts, and for `history`.
pub(crate) const JSON: &str = "regression.json";
/// For a pull request, whose readers have no use for the paths of this machine.
const MARKDOWN: &str = "regression.md";

/// Writes both files into `out`. The versions were checked out in the folders `checkouts`.
pub(super) fn write(out: &Path, decisions: &[Decision], checkouts: Vec<PathBuf>) -> anyhow::Result<()> {
    let repository = Repository::around(Path::new(".")).map(|repository| repository.root);
    let known = [Some(out.to_owned()), repository.ok().or(env::current_dir().ok())];
    let roots = checkouts.into_iter().chain(known.into_iter().flatten()).map(|root| (root, ""));
    let roots =
        roots.chain(env::home_dir().map(|home| (home, "~/"))).filter(|(root, _)| root.parent().is_some());
    let mut roots = Vec::from_iter(roots.map(|(root, short)| (format!("{}/", root.display()), short)));
    roots.sort_by_key(|(root, _)| Reverse(root.len()));

    let mut portable = decisions.to_vec();
    for Decision { reasons, notes, versions, .. } in &mut portable {
        for text in reasons.iter_mut().chain(notes).chain(versions.iter_mut().flatten()) {
            roots.iter().for_each(|(root, short)| *text = text.replace(root, short));
        }
    }
    for (file, text) in [(MARKDOWN, show::render(&portable, Format::Markdown)), (JSON, show::json(decisions))]
    {
        let path = out.join(file);
        fs::write(&path, text).with_context(|| path.display().to_string())?;
    }
    Ok(())
}
