//! `veil` commands under bad conditions: outputs that cannot be written, files that change while they are
//! read, requests without an answer. No view, file or answer may be lost.

mod away;
mod backups;
mod examples;
mod joining;
mod model;
mod names;
mod open_files;
mod operating;
mod outputs;
mod peers;
pub mod photos;
mod printing;
mod retries;
mod scene;
mod several;
mod sharing_a_file;
mod showing;
mod stopping;
mod titles;
mod typed;
