//! The rows of a CSV file, as spreadsheets save it. No I/O.

use std::cmp::Reverse;

use csv::{ReaderBuilder, StringRecord, Trim};
use serde_json::Value;
use veil_types::text::{decode, keyword};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// How many rows are examined to find the delimiter and the header.
const EXAMINED: usize = 100;
/// The characters of Windows-1252 from 0x80 on, in which it differs from Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// A table with at least one row.
#[derive(Debug)]
pub(super) struct Rows {
    /// The name of each column, with its index. One that templates spell differently has both names.
    columns: Vec<(String, usize)>,
    rows: Vec<StringRecord>,
    /// Whether the file is not Unicode, so that its encoding is a guess.
    pub(super) is_legacy: bool,
}

impl Rows {
    /// Reads a file. `used` are the columns that templates name.
    pub(super) fn parse(bytes: &[u8], used: &[&str]) -> Result<Self, String> {
        if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err("it is a workbook; save it as CSV".to_owned());
        }
        let decoded = decode(bytes);
        let is_legacy = decoded.is_err();
        let text = match decoded {
            Ok(text) => text,
            Err(error) if bytes.contains(&0) => return Err(error.to_string()),
            Err(_) => windows_1252(bytes),
        };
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
        let mut rows = Vec::new();
        for row in records(&text, layout.delimiter, trim).skip(layout.index + 1) {
            let row = row.map_err(|error| error.to_string())?;
            if filled(&row) > layout.header.len() {
                let line = row.position().map_or(0, csv::Position::line);
                return Err(format!(
                    "line {line} has {} cells, and the header {}; put quotes around a cell that has the delimiter in it",
                    filled(&row),
                    layout.header.len()
                ));
            }
            rows.push(row);
        }
        if rows.is_empty() {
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
        Ok(Self { columns, rows, is_legacy })
    }

    /// The row with this number, from the names of the columns to texts. After the last row comes the first.
    pub(super) fn row(&self, number: u64) -> Value {
        let row = &self.rows[(number % self.rows.len() as u64) as usize];
        self.columns
            .iter()
            .map(|(name, index)| (name.as_str(), row.get(*index).unwrap_or_default()))
            .collect()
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

fn windows_1252(bytes: &[u8]) -> String {
    let character = |byte: &u8| match byte {
        0x80..0xa0 => WINDOWS_1252.chars().nth(usize::from(byte - 0x80)).unwrap_or_default(),
        _ => char::from(*byte),
    };
    bytes.iter().map(character).collect::<String>().replace("\r\n", "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(bytes: &[u8], used: &[&str], name: &str) -> Vec<Value> {
        let rows = Rows::parse(bytes, used).unwrap();
        (0..rows.rows.len() as u64).map(|number| rows.row(number)[name].clone()).collect()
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
            b"name;pin\r\nZo\xeb;007\r\nBo, Jr.;1\r\n",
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
    fn a_file_that_cannot_be_used_says_why() {
        for (bytes, why) in [
            (&b""[..], "it is empty"),
            (b"name,pin\n", "no rows"),
            (b"user,pin\na,1\n", "no header has the columns name; the file begins with user,pin"),
            (b"name,pin\na,1\nb,c,2\n", "line 3 has 3 cells"),
            (b"name,Name\na,b\n", "2 columns are called name"),
            (b"PK\x03\x04", "workbook"),
        ] {
            let error = Rows::parse(bytes, &["name"]).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
