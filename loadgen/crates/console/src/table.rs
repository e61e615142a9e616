//! Tables for a terminal. The first row is the head, and the first column names the rows.

/// The maximum width of a table, columns. With an indent of two, it fits 100.
const WIDTH: usize = 98;
/// In a table that is too wide, longer cells take several lines.
const MAX_CELL: usize = (WIDTH - GAP) / 2;
/// The space between two columns.
const GAP: usize = 2;

/// The lines of a table in one piece. The columns for which `is_figure` holds are aligned to the right.
pub fn lines(rows: &[impl AsRef<[String]>], is_figure: impl Fn(usize) -> bool) -> Vec<String> {
    let widths = widths(rows);
    block(rows, &Vec::from_iter(widths.into_iter().enumerate()), &is_figure)
}

/// The same within 98 columns. What does not fit follows in further blocks, each with the first column again.
pub fn fitted(rows: &[impl AsRef<[String]>], is_figure: impl Fn(usize) -> bool) -> Vec<String> {
    let widths = widths(rows);
    let total = |columns: &[(usize, usize)]| columns.iter().map(|(_, width)| width + GAP).sum::<usize>();
    let mut columns = Vec::from_iter(widths.into_iter().enumerate().filter(|(_, width)| *width > 0));
    if total(&columns) > WIDTH + GAP {
        columns.iter_mut().for_each(|(_, width)| *width = MAX_CELL.min(*width));
    }
    let Some((first, others)) = columns.split_first() else { return Vec::new() };
    let mut blocks = vec![vec![*first]];
    for column in others {
        match blocks.last_mut().filter(|block| total(block) + column.1 <= WIDTH) {
            Some(block) => block.push(*column),
            None => blocks.push(vec![*first, *column]),
        }
    }
    Vec::from_iter(blocks.iter().map(|columns| block(rows, columns, &is_figure))).join(&String::new())
}

/// The width of each column; 0 if it has nothing but its head.
fn widths(rows: &[impl AsRef<[String]>]) -> Vec<usize> {
    let count = rows.iter().map(|row| row.as_ref().len()).max().unwrap_or(0);
    let width = |column: usize| {
        let cells = rows.iter().map(|row| row.as_ref().get(column).map_or(0, |cell| cell.chars().count()));
        let is_empty = rows.len() > 1 && cells.clone().skip(1).all(|width| width == 0);
        if is_empty { 0 } else { cells.max().unwrap_or(0) }
    };
    (0..count).map(width).collect()
}

/// The lines of these columns, each given by its index and its width.
fn block(
    rows: &[impl AsRef<[String]>],
    columns: &[(usize, usize)],
    is_figure: &dyn Fn(usize) -> bool,
) -> Vec<String> {
    let columns = Vec::from_iter(columns.iter().copied().filter(|(_, width)| *width > 0));
    let mut lines = Vec::new();
    for row in rows {
        let cell = |(column, width): &(usize, usize)| {
            wrap(row.as_ref().get(*column).map_or("", String::as_str), *width)
        };
        let cells = Vec::from_iter(columns.iter().map(cell));
        for place in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            let parts = cells.iter().zip(&columns).map(|(cell, &(column, width))| {
                let text = cell.get(place).copied().unwrap_or_default();
                if is_figure(column) { format!("{text:>width$}") } else { format!("{text:width$}") }
            });
            lines.push(Vec::from_iter(parts).join(&" ".repeat(GAP)).trim_end().to_owned());
        }
    }
    lines
}

/// Breaks a cell into lines, between words where that is possible.
fn wrap(mut text: &str, width: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    while let Some((limit, next)) = text.char_indices().nth(width) {
        let space = if next == ' ' { None } else { text[..limit].rfind(' ').filter(|at| *at > 0) };
        let (line, rest) = text.split_at(space.unwrap_or(limit));
        lines.push(line);
        text = rest.trim_start();
    }
    lines.push(text);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_narrow_table_is_aligned_and_has_no_empty_column() {
        let rows =
            [["", "ok", "lost", "note"], ["read", "1,200", "", "fine"]].map(|row| row.map(str::to_owned));
        assert_eq!(fitted(&rows, |column| column == 1), ["         ok  note", "read  1,200  fine"]);
    }

    #[test]
    fn a_wide_table_fits_and_loses_nothing() {
        let row = |name: &str| {
            Vec::from_iter([name.to_owned()].into_iter().chain((10..40).map(|n| format!("{n}é"))))
        };
        let rows = [row("name"), row(&"long word ".repeat(12)), row(&"x".repeat(150))];
        let lines = fitted(&rows, |_| false);
        assert!(lines.iter().all(|line| line.chars().count() <= WIDTH), "{lines:#?}");
        let (text, blocks) = (lines.concat(), lines.iter().filter(|line| line.starts_with("name")).count());
        assert!((10..40).all(|n| text.matches(&format!("{n}é")).count() == 3), "{lines:#?}");
        assert_eq!((text.matches('x').count(), text.matches("word").count()), (150 * blocks, 12 * blocks));
    }
}
