//! Runs docs/getting-started/tutorial.md: its `sh` blocks form one script, and each `text` block is the expected output
//! of the `sh` block before it.
//!
//! In a `text` block, `…` stands for any text within a line. Ids and ports only need to look alike, so the
//! page can show real ones.

mod page;

use std::{
    env,
    fs::{self, File},
    path::Path,
    process::{Command, Stdio},
};

use page::{Step, fits, steps};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/getting-started/tutorial.md");
/// Marks the beginning of each step in the output.
const MARK: &str = "@@ step";

/// The script of all steps. It leaves no process behind, even if a step fails.
fn script(steps: &[Step]) -> String {
    let numbered = steps.iter().enumerate();
    let steps = numbered.map(|(number, step)| format!("echo '{MARK} {number}'\n{}\n", step.commands));
    let end = "trap 'running=$(jobs -p); test -z \"$running\" || kill $running; wait' EXIT\n";
    // Another test may get the ports that it would choose itself.
    let dev = format!("veil dev --port {} ", test_support::ports::reserve());
    end.to_owned() + &steps.collect::<String>().replace("veil dev ", &dev)
}

/// Runs a script in the environment of a new user, and returns whether it succeeded, and its output.
fn run(script: &str, folder: &Path) -> (bool, String) {
    let programs = Path::new(env!("CARGO_BIN_EXE_veil")).parent().unwrap();
    let path = env::join_paths(
        [programs.to_owned()].into_iter().chain(env::split_paths(&env::var_os("PATH").unwrap())),
    );
    let (home, work, output) = (folder.join("home"), folder.join("work"), folder.join("said"));
    fs::create_dir(&home).unwrap();
    fs::create_dir(&work).unwrap();
    let out = File::create(&output).unwrap();
    let status = Command::new("bash")
        .args(["-euo", "pipefail", "-c", script])
        .env_clear()
        .env("PATH", path.unwrap())
        .env("HOME", home)
        .env("LC_ALL", "C")
        .current_dir(work)
        .stdin(Stdio::null())
        .stderr(out.try_clone().unwrap())
        .stdout(out)
        .status();
    (status.unwrap().success(), test_support::delays::without_delays(&fs::read_to_string(output).unwrap()))
}

#[test]
fn what_the_tutorial_says_is_what_happens() {
    let steps = steps(&fs::read_to_string(PAGE).unwrap());
    assert!(steps.len() > 10, "the page has {} steps", steps.len());
    let folder = tempfile::tempdir().unwrap();
    let (succeeded, output) = run(&script(&steps), folder.path());
    let mut parts = output.split(MARK).skip(1);
    for (number, step) in steps.iter().enumerate() {
        let part = parts.next().unwrap_or_else(|| panic!("step {number} was not reached:\n{output}"));
        let printed = part.split_once('\n').map_or("", |(_, printed)| printed);
        if let Some(expected) = &step.prints {
            let Step { commands, line, .. } = step;
            assert!(
                fits(expected, printed),
                "line {line} of the tutorial:\n{commands}\nexpected:\n{expected}\nprinted:\n{printed}"
            );
        }
    }
    assert!(succeeded, "the last step failed:\n{output}");
    let left: Vec<_> = fs::read_dir(folder.path().join("work")).unwrap().collect();
    assert!(left.is_empty(), "left behind: {left:?}");
}
