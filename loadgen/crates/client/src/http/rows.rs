//! The rows of a CSV file, as spreadsheets save it. No I/O.

use std::cmp::Reverse;

use csv::{ReaderBuilder, StringRecord, Trim};
use serde_json::Value;
use veil_types::text::{decode, keyword};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// How many rows are examined to find the delimiter and the header.
const EXAMINED: usize = 100;
/// Ends a cell. UTF-8 has no such byte.
const END: u8 = 0xff;

/// A table with at least one row.
#[derive(Debug)]
pub(super) struct Rows {
    /// The name of each column, with its index. One that templates spell differently has both names.
    columns: Vec<(String, usize)>,
    /// The cells of all rows, in one allocation.
    cells: Vec<u8>,
    /// Where each row begins.
    starts: Vec<u32>,
}

impl Rows {
    /// Reads a file. `used` are the columns that templates name.
    pub(super) fn parse(bytes: &[u8], used: &[&str]) -> Result<Self, String> {
        if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err("it is a workbook; save it as CSV".to_owned());
        }
        let text = decode(bytes).map_err(|error| error.to_string())?;
        let layouts = DELIMITERS.into_iter().filter_map(|delimiter| Layout::find(&text, delimiter, used));
        let Some(layout) = layouts.min_by_key(|layout| (layout.ragged, Reverse(layout.header.len()))) else {
            return Err(match text.lines().find(|line| !line.trim().is_empty()) {
                Some(first) => format!(
                    "no header has the columns {}; the file begins with {first:.200}",
                    used.join(", ")
                ),
                None => "it is empty".to_owned(),
            });
        };
        // People type a space after each comma. Spreadsheets do not, so then a cell's spaces are its own.
        let trim =
            if layout.header.iter().any(|name| name.starts_with(' ')) { Trim::All } else { Trim::None };
        if let Some(at) = unclosed_quote(text.as_bytes(), layout.delimiter) {
            let line = line_at(&text, at);
            return Err(format!(
                "a quote in line {line} is not closed; write a quote within a cell as \"\"\"a\"\" b\""
            ));
        }
        let (mut cells, mut starts) = (Vec::with_capacity(text.len()), Vec::new());
        for row in records(&text, layout.delimiter, trim).skip(layout.index + 1) {
            let row = row.map_err(|error| error.to_string())?;
            if filled(&row) > layout.header.len() {
                let line = line_at(&text, row.position().map_or(0, |start| start.byte() as usize + 1));
                return Err(format!(
                    "line {line} has {} cells, and the header {}; put quotes around a cell that has the delimiter in it",
                    filled(&row),
                    layout.header.len()
                ));
            }
            starts.push(cells.len() as u32);
            for cell in &row {
                match cell.contains('\r') {
                    true => cells.extend(cell.replace("\r\n", "\n").replace('\r', "\n").bytes()),
                    false => cells.extend_from_slice(cell.as_bytes()),
                }
                cells.push(END);
            }
        }
        if starts.is_empty() {
            return Err("it has a header, and no rows".to_owned());
        }
        let names = layout.header.iter().map(str::trim).enumerate().filter(|(_, name)| !name.is_empty());
        let mut columns: Vec<_> = names.map(|(index, name)| (name.to_owned(), index)).collect();
        for name in used {
            let fitting = columns.iter().filter(|(own, _)| keyword(own) == keyword(name));
            let mut indexes: Vec<usize> = fitting.map(|(_, index)| *index).collect();
            indexes.sort_unstable();
            indexes.dedup();
            match indexes[..] {
                [index] => columns.push(((*name).to_owned(), index)),
                _ => return Err(format!("{} columns are called {name}", indexes.len())),
            }
        }
        Ok(Self { columns, cells, starts })
    }

    /// The row with this number, from the names of the columns to texts. After the last row comes the first.
    pub(super) fn row(&self, number: u64) -> Value {
        let index = (number % self.starts.len() as u64) as usize;
        let end = self.starts.get(index + 1).map_or(self.cells.len(), |next| *next as usize);
        let row = Vec::from_iter(self.cells[self.starts[index] as usize..end].split(|byte| *byte == END));
        let cell = |index: usize| String::from_utf8_lossy(row.get(index).copied().unwrap_or_default());
        self.columns.iter().map(|(name, index)| (name.as_str(), cell(*index))).collect()
    }

    /// The number of the next row for one of several generators. No two get the same row, if there are enough.
    pub(super) fn in_share(&self, (index, generators): (u32, u32), taken: u64) -> u64 {
        let (index, generators) = (u64::from(index), u64::from(generators));
        let own = (self.starts.len() as u64).saturating_sub(index).div_ceil(generators).max(1);
        index + taken % own * generators
    }
}

/// One way to read a file.
struct Layout {
    delimiter: u8,
    /// The number of rows above the header, such as titles.
    index: usize,
    header: StringRecord,
    /// How many of the rows below it have another number of cells.
    ragged: usize,
}

impl Layout {
    fn find(text: &str, delimiter: u8, used: &[&str]) -> Option<Self> {
        let rows: Vec<_> =
            records(text, delimiter, Trim::None).take(EXAMINED).map_while(Result::ok).collect();
        let mut widths: Vec<_> = rows.iter().map(filled).collect();
        widths.sort_unstable();
        let is_header = |row: &StringRecord| match used {
            [] => filled(row) >= widths[widths.len() / 2],
            _ => used.iter().all(|name| row.iter().any(|cell| keyword(cell) == keyword(name))),
        };
        let index = rows.iter().position(is_header)?;
        let header = rows[index].clone();
        let ragged = rows[index..].iter().filter(|row| filled(row) > header.len()).count();
        Some(Self { delimiter, index, header, ragged })
    }
}

/// The rows that are not empty, without Excel's line that names the delimiter.
fn records(text: &str, delimiter: u8, trim: Trim) -> impl Iterator<Item = csv::Result<StringRecord>> {
    let mut builder = ReaderBuilder::new();
    let reader = builder
        .has_headers(false)
        .flexible(true)
        .delimiter(delimiter)
        .trim(trim)
        .from_reader(text.as_bytes());
    let rows = reader.into_records().skip(usize::from(text.starts_with("sep=")));
    rows.filter(|row| !row.as_ref().is_ok_and(|row| filled(row) == 0))
}

/// The number of cells up to the last one that is not empty.
fn filled(row: &StringRecord) -> usize {
    (0..row.len()).rfind(|index| !row[*index].trim().is_empty()).map_or(0, |last| last + 1)
}

/// The offset of a quote that would swallow the following lines. The parser accepts that.
fn unclosed_quote(text: &[u8], delimiter: u8) -> Option<usize> {
    let is_boundary = |byte: Option<&u8>| byte.is_none_or(|byte| [delimiter, b'\n', b'\r'].contains(byte));
    let mut quotes = (0..text.len()).filter(|at| text[*at] == b'"').peekable();
    loop {
        let open = quotes.find(|at| is_boundary(text[..*at].last()))?;
        let close = loop {
            let Some(at) = quotes.next() else { return Some(open) };
            if quotes.next_if_eq(&(at + 1)).is_none() {
                break at;
            }
        };
        let has_lines = text[open..close].iter().any(|byte| b"\r\n".contains(byte));
        if has_lines && !is_boundary(text[close + 1..].iter().find(|byte| **byte != b' ')) {
            return Some(open);
        }
    }
}

/// The number of the line with this offset.
fn line_at(text: &str, offset: usize) -> usize {
    let end = if text.contains('\n') { b'\n' } else { b'\r' };
    text.bytes().take(offset).filter(|byte| *byte == end).count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(bytes: &[u8], used: &[&str], name: &str) -> Vec<Value> {
        let rows = Rows::parse(bytes, used).unwrap();
        (0..rows.starts.len() as u64).map(|number| rows.row(number)[name].clone()).collect()
    }

    #[test]
    fn files_of_spreadsheets_and_of_people_are_read_alike() {
        let utf16: Vec<u8> = "\u{feff}name\tpin\r\nZoë\t007\r\nBo, Jr.\t1\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        for bytes in [
            "name,pin\nZoë,007\n\"Bo, Jr.\",1".as_bytes(),
            "\u{feff}name;pin\r\nZoë;007\r\n;\r\nBo, Jr.;1\r\n;\r\n".as_bytes(),
            "sep=;\nname;pin;;\nZoë;007;;\nBo, Jr.;1;;\n".as_bytes(),
            "Our users;\n\nname;pin\nZoë;007\nBo, Jr.;1\n".as_bytes(),
            "name | pin\nZoë | 007\nBo, Jr. | 1\n".as_bytes(),
            &utf16,
        ] {
            for used in [&[][..], &["name", "pin"]] {
                assert_eq!(column(bytes, used, "name"), ["Zoë", "Bo, Jr."], "{}", bytes.escape_ascii());
                assert_eq!(column(bytes, used, "pin"), ["007", "1"]);
            }
        }
    }

    #[test]
    fn a_column_is_found_however_it_is_spelt_and_its_cells_stay_as_they_are() {
        assert_eq!(column(b"First Name\nDoe, J\n a\n", &["first_name"], "first_name"), ["Doe, J", " a"]);
    }

    #[test]
    fn generators_never_share_a_row() {
        let rows = Rows::parse(b"n\n0\n1\n2\n3\n4\n", &[]).unwrap();
        let taken = [0, 1].map(|index| [0, 1, 2, 3].map(|taken| rows.in_share((index, 2), taken)));
        assert_eq!(taken, [[0, 2, 4, 0], [1, 3, 1, 3]]);
    }

    #[test]
    fn a_file_that_cannot_be_used_says_why() {
        for (bytes, why) in [
            (&b""[..], "it is empty"),
            (b"name,pin\n", "no rows"),
            (b"user,pin\na,1\n", "no header has the columns name; the file begins with user,pin"),
            (b"name,pin\na,1\nb,c,2\n", "line 3 has 3 cells"),
            (b"name,pin\r\na,\"1\r\nb,2\r\n", "quote in line 2 is not closed"),
            (b"name,pin\n\"a,1\n\"b\",2\n", "quote in line 2 is not closed"),
            (b"name,Name\na,b\n", "2 columns are called name"),
            (b"PK\x03\x04", "workbook"),
            (b"name;pin\r\nZo\xeb;007\r\n", "line 2, column 3: not UTF-8"),
        ] {
            let error = Rows::parse(bytes, &["name"]).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
