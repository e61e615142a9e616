//! Annotations: lines that GitHub shows beside a file of the repository.

use std::path::Path;

use loadgen_record::read::escape;

use super::{Outcome, Suite};

/// One line for every verdict except a pass.
pub(super) fn lines(suites: &[Suite], about: Option<&Path>) -> Vec<String> {
    let line = |suite: &Suite| {
        let (level, why) = match &suite.verdict {
            Outcome::Failed(why) => ("error", why),
            Outcome::Undecided(why) => ("warning", why),
            Outcome::Passed | Outcome::Skipped(_) => return None,
        };
        let file = about.map(|file| format!("file={},", property(&file.to_string_lossy())));
        Some(format!(
            "::{level} {}title={}::{}",
            file.unwrap_or_default(),
            property(&suite.name),
            escaped(why)
        ))
    };
    suites.iter().filter_map(line).collect()
}

/// Escapes characters with a special meaning, and line breaks.
fn escaped(text: &str) -> String {
    escape::lines(text).replace('%', "%25").replace('\n', "%0A")
}

fn property(text: &str) -> String {
    escaped(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_fails_is_told_beside_the_scenario_and_cannot_give_other_commands() {
        let suite = |name: &str, verdict| Suite { name: name.to_owned(), verdict, cases: Vec::new() };
        let suites = [
            suite("a", Outcome::Passed),
            suite("kill, twice", Outcome::Failed("+5 to +9 %\n::error::no".to_owned())),
            suite("b:", Outcome::Undecided("unseen".to_owned())),
        ];
        let told = lines(&suites, Some(Path::new("scenarios/kill.toml")));
        let expected = [
            "::error file=scenarios/kill.toml,title=kill%2C twice::+5 to +9 %25%0A::error::no",
            "::warning file=scenarios/kill.toml,title=b%3A::unseen",
        ];
        assert_eq!(told, expected);
        assert!(lines(&suites, None)[0].starts_with("::error title="));
    }
}
