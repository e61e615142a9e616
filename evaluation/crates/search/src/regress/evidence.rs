//! Decides from the files that were read whether each side ran its own code.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use super::SIDES;

/// How many runs of each side show a gap. An editor may read a file during one of them, but hardly during each.
pub(super) const WATCHED_RUNS: usize = 2;

/// What was read during one build or run of a side.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Reads {
    /// Any file of its tree.
    pub(super) has_own: bool,
    /// One that is no source, and so a result of its build.
    pub(super) has_built: bool,
    /// One of which the other side has another version.
    pub(super) has_distinct: bool,
    /// Its repository, from which a build may take the sources or the name of an image.
    pub(super) has_git: bool,
    /// Its own versions of the sources in which the sides differ.
    pub(super) changed: BTreeSet<PathBuf>,
    /// Other versions of its files, in place of its own.
    pub(super) foreign: BTreeSet<PathBuf>,
    /// Whether one of those is in the other side's tree.
    pub(super) has_other_side: bool,
}

/// What one side has read.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) builds: Vec<Reads>,
    pub(super) runs: Vec<Reads>,
}

impl Evidence {
    fn all(&self) -> impl Iterator<Item = &Reads> {
        self.builds.iter().chain(&self.runs)
    }

    /// Whether its build seems to install into a place outside of its tree, where the other side's build replaces it.
    pub(super) fn installs_elsewhere(&self) -> bool {
        self.builds.first().zip(self.runs.first()).is_some_and(|(build, run)| {
            run.has_other_side || (!run.has_built && !build.changed.is_subset(&run.changed))
        })
    }

    fn foreign(&self) -> Option<&PathBuf> {
        self.runs.first()?.foreign.iter().find(|file| self.runs.iter().all(|run| run.foreign.contains(*file)))
    }

    fn is_unused(&self) -> bool {
        !self.all().any(|reads| reads.has_own) && !self.builds.iter().any(|build| build.has_git)
    }

    fn has_own_build(&self) -> bool {
        self.builds.last().is_some_and(|build| build.has_distinct)
    }
}

/// What the evidence lacks, the most serious first.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum Gap {
    #[error(
        "the {side} does not run its own code: it reads {}, and not the version in its checkout. Look for an absolute \
         path, an editable install or a variable such as PYTHONPATH, and point it at {{{{ scenario }}}}",
        file.display()
    )]
    Foreign { side: &'static str, file: PathBuf },
    #[error("both sides may run the same code: node.prepare of the {side} read {}, and not the version in its checkout", file.display())]
    ForeignBuild { side: &'static str, file: PathBuf },
    #[error(
        "both sides may run the same code: the {0} read nothing of its checkout. Start it from {{{{ scenario }}}}, or \
         build it with node.prepare or Compose's `build`"
    )]
    Unused(&'static str),
    #[error(
        "both sides may run the same code: node.prepare of the {0} read no changed file, so it seems to keep the other \
         side's build. Build into the checkout"
    )]
    Stale(&'static str),
    /// As after a change to documents or tests.
    #[error("both sides seem to run the same code: neither read a file in which they differ")]
    Unchanged,
    #[error(
        "only node.prepare read the changed files: both sides run the same code unless it installs what the nodes run"
    )]
    Indirect,
}

/// Whether a file may be part of what the nodes run, and is no document, test or setting of a tool.
pub(super) fn may_run(name: &Path) -> bool {
    let text = name.to_string_lossy().to_lowercase();
    let file = text.rsplit('/').next().unwrap_or_default();
    let is_aside = [".git", ".ci", "doc/", "docs/", "readme", "changelog"]
        .iter()
        .any(|start| text.starts_with(start))
        || [".md", ".rst", ".adoc", ".png", ".jpg", ".svg", "license"].iter().any(|end| file.ends_with(end))
        || ["_test.", ".test.", ".spec."].iter().any(|part| file.contains(part))
        || file.starts_with("test_")
        || text.split('/').any(|folder| matches!(folder, "test" | "tests"));
    !is_aside
}

/// The most serious gap. With `is_reinstalled`, each build has to replace files of the other side's.
pub(super) fn gap(sides: &[Evidence; 2], is_reinstalled: bool) -> Option<Gap> {
    let named = || SIDES.into_iter().zip(sides);
    if let Some((side, file)) = named().find_map(|(side, one)| Some((side, one.foreign()?.clone()))) {
        return Some(Gap::Foreign { side, file });
    }
    for (side, one) in named().filter(|(_, one)| one.all().all(|reads| reads.changed.is_empty())) {
        if let Some(file) = one.builds.last().and_then(|build| build.foreign.first()) {
            return Some(Gap::ForeignBuild { side, file: file.clone() });
        }
        if one.is_unused() {
            return Some(Gap::Unused(side));
        }
    }
    if is_reinstalled && sides[0].has_own_build() != sides[1].has_own_build() {
        return Some(Gap::Stale(SIDES[usize::from(sides[0].has_own_build())]));
    }
    if sides.iter().flat_map(Evidence::all).all(|reads| reads.changed.is_empty() && !reads.has_distinct) {
        return Some(Gap::Unchanged);
    }
    (is_reinstalled
        && sides.iter().any(|one| one.runs.iter().all(|run| !run.has_built && run.changed.is_empty())))
    .then_some(Gap::Indirect)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn own() -> Reads {
        Reads { has_own: true, ..Reads::default() }
    }

    fn changed() -> Reads {
        Reads { has_distinct: true, changed: ["app.c".into()].into(), ..own() }
    }

    fn side(build: Option<Reads>, run: Reads) -> Evidence {
        Evidence { builds: Vec::from_iter(build), runs: vec![run; WATCHED_RUNS] }
    }

    #[test]
    fn a_foreign_file_counts_if_every_run_reads_it() {
        let foreign = Reads { foreign: ["/lib.py".into()].into(), ..changed() };
        let mut sides = [side(None, foreign), side(None, changed())];
        assert_eq!(gap(&sides, false), Some(Gap::Foreign { side: "base", file: "/lib.py".into() }));
        sides[0].runs[1] = changed();
        assert_eq!(gap(&sides, false), None);
    }

    #[test]
    fn a_change_that_nothing_reads_is_told_from_a_checkout_that_nothing_reads() {
        assert_eq!(gap(&[side(None, own()), side(None, own())], false), Some(Gap::Unchanged));
        assert_eq!(gap(&[side(None, own()), side(None, Reads::default())], false), Some(Gap::Unused("head")));
    }

    #[test]
    fn documents_and_tests_need_not_be_read() {
        let names = ["README.md", "api/cart_test.go", ".github/ci.yml", "shop/latest.py", "requirements.txt"];
        assert_eq!(names.map(|name| may_run(name.as_ref())), [false, false, false, true, true]);
    }

    #[test]
    fn a_build_whose_result_is_not_in_its_tree_must_be_repeated_with_effect() {
        assert!(side(Some(changed()), own()).installs_elsewhere());
        assert!(!side(Some(changed()), changed()).installs_elsewhere());
        assert!(!side(Some(changed()), Reads { has_built: true, ..own() }).installs_elsewhere());
        let built = |reads| side(Some(reads), Reads::default());
        assert_eq!(gap(&[built(changed()), built(own())], true), Some(Gap::Stale("head")));
        assert_eq!(gap(&[built(changed()), built(changed())], true), Some(Gap::Indirect));
    }
}
