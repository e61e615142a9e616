//! JUnit's XML, as Jenkins, GitLab and most others read it.

use loadgen_record::{
    read::escape::{line, lines},
    text::valid_xml,
};
use maud::{Html, html};

use super::{Case, Outcome, Suite};

/// Renders all suites as one file. XML has no status for *undecided*, so it becomes an error: the exit code is not 0
/// either.
pub(super) fn render(suites: &[Suite]) -> String {
    let suites = suites.iter().map(|Suite { name, verdict, cases }| {
        let verdict = Case { name: "verdict".to_owned(), outcome: verdict.clone() };
        (name, std::iter::once(verdict).chain(cases.iter().cloned()).collect::<Vec<_>>())
    });
    let count =
        |cases: &[Case], of: fn(&Outcome) -> bool| cases.iter().filter(|case| of(&case.outcome)).count();
    let page = html! {
        (Html::from_already_escaped_const("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"))
        testsuites {
            @for (name, cases) in suites {
                testsuite name=(line(name)) tests=(cases.len())
                    failures=(count(&cases, |outcome| matches!(outcome, Outcome::Failed(_))))
                    errors=(count(&cases, |outcome| matches!(outcome, Outcome::Undecided(_))))
                    skipped=(count(&cases, |outcome| matches!(outcome, Outcome::Skipped(_)))) {
                    @for case in &cases {
                        (Html::from_already_escaped_const("\n"))
                        testcase classname=(line(name)) name=(line(&case.name)) {
                            @match &case.outcome {
                                Outcome::Passed => {}
                                Outcome::Failed(why) => failure message=(line(why)) { (lines(why)) }
                                Outcome::Undecided(why) => error message=(line(why)) { (lines(why)) }
                                Outcome::Skipped(why) => skipped message=(line(why)) {}
                            }
                        }
                    }
                }
            }
        }
    };
    valid_xml(&page.into_string()) + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_outcome_has_its_element_and_no_text_is_markup() {
        let case = |name: &str, outcome| Case { name: name.to_owned(), outcome };
        let cases = vec![
            case("a", Outcome::Passed),
            case("p99 < 50ms", Outcome::Failed("\"80\" ms\x07\u{ffff} & more".to_owned())),
            case("b", Outcome::Undecided("nobody asked".to_owned())),
            case("c", Outcome::Skipped("no".to_owned())),
        ];
        let xml = render(&[Suite { name: "leader-kill".to_owned(), verdict: Outcome::Passed, cases }]);
        let expected = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites><testsuite name="leader-kill" tests="5" failures="1" errors="1" skipped="1">
<testcase classname="leader-kill" name="verdict"></testcase>
<testcase classname="leader-kill" name="a"></testcase>
<testcase classname="leader-kill" name="p99 &lt; 50ms"><failure message="&quot;80&quot; ms�� &amp; more">&quot;80&quot; ms�� &amp; more</failure></testcase>
<testcase classname="leader-kill" name="b"><error message="nobody asked">nobody asked</error></testcase>
<testcase classname="leader-kill" name="c"><skipped message="no"></skipped></testcase></testsuite></testsuites>
"#;
        assert_eq!(xml, expected);
    }
}
