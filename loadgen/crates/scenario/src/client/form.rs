//! `form` and `files`: the fields and uploads of a request.

use std::path::PathBuf;

use crate::{
    document::{Invalid, Item},
    keys::{format::*, table},
    template::Template,
};

const FILE: &str = "the path of a file";

table! {
    UploadKeys "upload" "`client.http.read.files.NAME`" {
        /// the file to upload
        file: PathBuf = path(FILE).required(FILE);
        /// the name that the server is told; a template
        filename: Option<Template> =
            text().read(|item| Template::read(item, "a file name")).optional().by_default("the file's");
        /// its content type
        r#type: Option<String> = string("a type such as image/png").optional().by_default("by its extension");
    }
}

/// An HTML form.
#[derive(Debug, Clone, PartialEq)]
pub struct Form {
    /// Its fields. A name may occur several times.
    pub fields: Vec<(String, Template)>,
    /// Its files, by the name of their field.
    pub files: Vec<(String, Upload)>,
    /// Whether it is sent as `multipart/form-data`.
    pub is_multipart: bool,
}

/// A file in a form.
#[derive(Debug, Clone, PartialEq)]
pub struct Upload {
    /// Its path.
    pub file: PathBuf,
    /// Its name, instead of that in the path.
    pub filename: Option<Template>,
    /// Its type, instead of that of its extension.
    pub content_type: Option<String>,
}

impl Form {
    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let names = self.files.iter().filter_map(|(_, upload)| upload.filename.as_ref());
        self.fields.iter().map(|(_, value)| value).chain(names)
    }
}

pub(super) fn fields(table: &Item) -> Result<Vec<(String, Template)>, Invalid> {
    entries(table, "a table such as { user = \"anna\" }", |item| {
        Template::read(item, "a string; numbers need quotes here")
    })
}

pub(super) fn files(table: &Item) -> Result<Vec<(String, Upload)>, Invalid> {
    entries(table, "a table such as { photo = \"cat.png\" }", |item| {
        if item.is_string() {
            return Ok(Upload { file: item.path(FILE)?, filename: None, content_type: None });
        }
        let keys = UploadKeys::of(item)?;
        Ok(Upload { file: keys.file()?, filename: keys.filename()?, content_type: keys.r#type()? })
    })
}

fn entries<T>(
    table: &Item,
    expected: &str,
    read: impl Fn(&Item) -> Result<T, Invalid>,
) -> Result<Vec<(String, T)>, Invalid> {
    let mut entries = Vec::new();
    for item in table.entries(expected)? {
        for one in item.one_or_more() {
            entries.push((item.name_in(table).to_owned(), read(&one)?));
        }
    }
    Ok(entries)
}
