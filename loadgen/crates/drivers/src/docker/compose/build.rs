//! Builds the images of a project under their private tags.

use std::{collections::BTreeMap, fs, path::Path};

use loadgen_cluster::{DriverError, error::at_path};
use serde_json::Value;

use super::{
    cli::Cli,
    plan::{Plan, canonical_image},
};
use crate::json::{entries, take, text};

struct Build {
    service: String,
    tag: String,
    /// The tags of the project that its Dockerfile uses.
    bases: Vec<String>,
}

/// Builds each image after its bases. Dockerfiles that name these get a copy in `scratch`.
pub(super) async fn all(cli: &Cli<'_>, plan: &Plan, scratch: &Path) -> Result<(), DriverError> {
    let mut config = plan.config.clone();
    let mut pending = Vec::new();
    for (name, service) in entries(&plan.config["services"]) {
        let Some(build) = service.get("build") else { continue };
        let path =
            Path::new(text(&build["context"])).join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
        let original =
            build["dockerfile_inline"].as_str().map(str::to_owned).or_else(|| fs::read_to_string(&path).ok());
        let tag = text(&service["image"]).to_owned();
        let (dockerfile, bases) = rebase(&original.unwrap_or_default(), &build["args"], &plan.tags, &tag);
        if !bases.is_empty() {
            let copy = scratch.join(format!("{name}.Dockerfile"));
            fs::write(&copy, dockerfile).map_err(at_path(&copy))?;
            // Few Dockerfiles have one of their own.
            let _ = fs::copy(
                format!("{}.dockerignore", path.display()),
                format!("{}.dockerignore", copy.display()),
            );
            let build = &mut config["services"][name]["build"];
            take(build, "dockerfile_inline");
            build["dockerfile"] = copy.to_string_lossy().into();
        }
        pending.push(Build { service: name.clone(), tag, bases });
    }
    while !pending.is_empty() {
        let missing: Vec<_> = pending.iter().map(|build| build.tag.clone()).collect();
        let (blocked, ready): (Vec<_>, Vec<_>) =
            pending.into_iter().partition(|build| build.bases.iter().any(|base| missing.contains(base)));
        if ready.is_empty() {
            return Err(DriverError::new(
                "node.compose: the images of the services are built from each other",
            ));
        }
        let mut command = vec!["build", "--force-rm"];
        command.extend(ready.iter().map(|build| build.service.as_str()));
        cli.apply(&config, &command).await?;
        pending = blocked;
    }
    Ok(())
}

/// Makes the Dockerfile of the image `own` use the other private tags. Also returns those that it uses.
fn rebase(
    dockerfile: &str,
    args: &Value,
    tags: &BTreeMap<String, String>,
    own: &str,
) -> (String, Vec<String>) {
    let mut rebased = String::new();
    let mut bases = Vec::new();
    let mut variables = BTreeMap::new();
    let mut stages = Vec::new();
    for line in dockerfile.split_inclusive('\n') {
        let words: Vec<_> = line.split_whitespace().collect();
        if let ["ARG" | "arg", declaration] = words[..] {
            let (name, default) = declaration.split_once('=').unwrap_or((declaration, ""));
            variables.entry(name).or_insert(args[name].as_str().unwrap_or(default.trim_matches('"')));
        }
        let is_from = words.first().is_some_and(|word| word.eq_ignore_ascii_case("from"));
        let operands: Vec<_> =
            words.iter().copied().skip(1).filter(|word| is_from && !word.starts_with("--")).collect();
        let (prefix, image) = match operands[..] {
            [image] => (" ", Some(image)),
            [image, keyword, _] if keyword.eq_ignore_ascii_case("as") => (" ", Some(image)),
            _ => ("--from=", words.iter().find_map(|word| word.strip_prefix("--from="))),
        };
        let image = image.filter(|image| !stages.contains(image)).unwrap_or_default();
        // In reverse, `$AB` comes before `$A`.
        let expanded = variables.iter().rev().fold(image.to_owned(), |image, (name, value)| {
            image.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value)
        });
        if let Some(tag) = tags.get(canonical_image(&expanded)).filter(|tag| *tag != own) {
            rebased += &words.join(" ").replacen(&format!("{prefix}{image}"), &format!("{prefix}{tag}"), 1);
            rebased.push('\n');
            bases.push(tag.clone());
        } else {
            rebased += line;
        }
        stages.extend(operands.get(2).copied());
    }
    (rebased, bases)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_of_the_project_are_replaced_but_stages_are_not() {
        let tags = BTreeMap::from([("base".to_owned(), "run:0".to_owned())]);
        let args = serde_json::json!({ "NAME": "base" });
        assert_eq!(
            rebase("ARG NAME=x\nARG TAG=latest\nFROM ${NAME}:$TAG", &args, &tags, "run:1").1,
            ["run:0"]
        );
        let dockerfile = "FROM debian\nCOPY --from=base a b\nfrom base:latest AS base\nFROM base\n";
        let expected = "FROM debian\nCOPY --from=run:0 a b\nfrom run:0 AS base\nFROM base\n";
        assert_eq!(rebase(dockerfile, &args, &tags, "run:1").0, expected);
        assert_eq!(rebase(dockerfile, &args, &tags, "run:0"), (dockerfile.to_owned(), Vec::new()));
    }
}
