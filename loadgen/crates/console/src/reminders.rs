//! The lines that a program prints last, because the user has to act on them.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Write as _,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The environment variable with the file to which a child appends its reminders, since nobody sees its standard error.
pub const FOR_PARENT: &str = "VEIL_REMINDERS";

/// The lines, by their subjects.
fn all() -> MutexGuard<'static, BTreeMap<String, String>> {
    static ALL: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sets the line on a subject. An empty line removes it.
pub fn set(subject: &str, line: &str) {
    if let Some(Ok(mut file)) =
        std::env::var_os(FOR_PARENT).map(|path| File::options().append(true).open(path))
    {
        // The parent may have ended.
        let _ = file.write_all(format!("{subject}\0{line}\0").as_bytes());
    }
    match line {
        "" => all().remove(subject),
        _ => all().insert(subject.to_owned(), line.to_owned()),
    };
}

/// Takes over what a child has appended to its file.
pub fn adopt(appended: &str) {
    Vec::from_iter(appended.split('\0')).as_chunks().0.iter().for_each(|[name, text]| set(name, text));
}

/// Whether there are any.
pub fn are_pending() -> bool {
    !all().is_empty()
}

/// Prints them.
pub fn print() {
    let lines = std::mem::take(&mut *all());
    lines.into_values().for_each(crate::aside);
}
