//! The table of what each request answers while each service is away.

use evaluation_analysis::absences::Absences;
use maud::Html;

use crate::table::Table;

/// Its heading.
pub const TITLE: &str = "Answers while a service is away";

pub(crate) fn table(absences: &Absences) -> Table {
    Table::of(&["away", "request", "answers"], &absences.rows(), usize::MAX, |cells| cells.to_vec())
}

/// Empty if it has no rows.
pub fn html(absences: &Absences) -> Html {
    crate::table::list(&table(absences), TITLE, "")
}
