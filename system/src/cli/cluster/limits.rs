//! `veil cluster limits`: shows and sets quotas.

use clap::Args;
use serde_json::{Value, json};
use veil_directory::{Quota, QuotaStatus};
use veil_types::text::{self, quantity};

use crate::cli::{ClusterArgs, block_on, say, say_json, terminal::print::Unprinted};

/// Options of `veil cluster limits`.
#[derive(Debug, Args)]
pub struct LimitsArgs {
    /// Set a quota, such as images-per-user=5000. Can be given several times.
    #[arg(long, value_name = "QUOTA=LIMIT", value_parser = parse)]
    set: Vec<(Quota, u64)>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

fn parse(text: &str) -> Result<(Quota, u64), String> {
    let (name, limit) = text.split_once('=').ok_or("expected QUOTA=LIMIT, such as images-per-user=5000")?;
    let number = limit.parse().ok().or_else(|| quantity::whole(limit)).or_else(|| quantity::bytes(limit));
    let number =
        number.ok_or_else(|| format!("{limit:?} is not a number such as 5000, or a size such as 2GiB"))?;
    Ok((text::keyword(name).replace('_', "-").parse()?, number))
}

pub(super) fn run(LimitsArgs { set, cluster }: &LimitsArgs) -> anyhow::Result<()> {
    let limits = block_on(async {
        let client = cluster.client()?;
        if !set.is_empty() {
            client.operator().set_quotas(set.clone()).deadline(cluster.deadline()).await?;
        }
        Ok(client.operator().limits().deadline(cluster.deadline()).await?)
    })?;
    let printed = print(&limits, cluster.json);
    if set.is_empty() {
        return Ok(printed?);
    }
    let done: Vec<String> = set.iter().map(|(quota, limit)| format!("{}={limit}", quota.name())).collect();
    Ok(printed.map_err(|unprinted| unprinted.after(format!("{} is set", done.join(", "))))?)
}

fn print(limits: &QuotaStatus, json: bool) -> Result<(), Unprinted> {
    if json {
        let rows = limits.quotas.all().into_iter();
        let rows = rows.map(
            |(quota, limit)| json!({ "quota": quota.name(), "limit": limit, "used": limits.used(quota) }),
        );
        return say_json(
            &json!({ "quotas": Value::from_iter(rows), "images": limits.images, "answers": limits.answers }),
        );
    }
    say(format_args!("{:20}  {:>14}  {:>14}", "QUOTA", "LIMIT", "USED"))?;
    for (quota, limit) in limits.quotas.all() {
        let used = limits.used(quota).map_or(String::new(), |used| used.to_string());
        say(format!("{:20}  {limit:>14}  {used:>14}", quota.name()).trim_end())?;
    }
    say(format_args!("{} images, {} deduplication cache entries", limits.images, limits.answers))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_set_by_its_name() {
        for quota in Quota::ALL {
            assert_eq!(parse(&format!("{}=7", quota.name())), Ok((quota, 7)));
        }
        for (bad, reason) in [
            ("users", "expected QUOTA=LIMIT"),
            ("users=many", "\"many\" is not a number"),
            ("people=1", "no quota is called \"people\": expected one of images-per-user"),
        ] {
            assert!(parse(bad).unwrap_err().contains(reason), "{bad}");
        }
    }
}
