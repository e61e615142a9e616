//! Tells the page which of the files that were dropped or chosen are meant.

use std::path::{Path, PathBuf};

use axum::Json;
use serde::Deserialize;
use serde_json::{Value, json};
use veil_peer::choice::Tree;
use veil_user::tells_time;

use crate::problem::Problem;

/// Maximum number of folders above a file.
const MAX_DEPTH: usize = 256;

/// What a browser has found.
#[derive(Deserialize)]
pub struct Found {
    /// Each begins with a file or folder that the user has named.
    paths: Vec<PathBuf>,
}

/// Answers with the paths to seal, and whether the name of the only folder may tell the time.
pub async fn choose(Json(Found { paths }): Json<Found>) -> Result<Json<Value>, Problem> {
    if paths.iter().any(|path| path.iter().count() > MAX_DEPTH) {
        return Err(Problem::bad(format!("folders are nested too deeply, the limit is {MAX_DEPTH}")));
    }
    let tree = Tree::Listed(paths.into_iter().collect());
    let named = Vec::from_iter(tree.entries(Path::new("")).map_err(Problem::bad)?);
    let paths: Vec<_> =
        tree.choose(&named).into_iter().filter_map(|(path, chosen)| chosen.is_ok().then_some(path)).collect();
    let is_dated = |path: &PathBuf| tells_time(&path.file_name().unwrap_or_default().to_string_lossy());
    Ok(Json(json!({
        "paths": paths,
        "is_folder_dated": named.iter().all(is_dated),
    })))
}
