//! `veil usage`: shows how much of the quotas a user has used.

use clap::Args;
use serde_json::{Value, json};
use veil_directory::{Quota, Quotas, Usage};

use crate::cli::{args::session::UserArgs, say, say_json};

/// Show how much of your quotas you use.
///
/// The quotas limit your images, your groups, your unanswered requests, and your storage in the cluster. Storage
/// counts all of these, your sessions, and notices from you that others have not read yet. Whatever would exceed a
/// quota is refused. To make room, withdraw images (their viewers must read the notice first), leave groups, or log
/// out on other devices. Operators can raise the quotas, which are the same for all users.
#[derive(Debug, Args)]
pub(crate) struct UsageArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(UsageArgs { who }: UsageArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let (usage, quotas) = me.client.usage(me.user.clone()).deadline(who.cluster.deadline()).await?;
    let rows = rows(&usage, &quotas);
    if who.cluster.json {
        let rows = rows.iter().map(|row| {
            json!({
                "quota": row.quota.name(),
                "used": row.used,
                "limit": row.limit,
                "percent": row.percent(),
            })
        });
        say_json(&json!({ "user": me.user.as_str(), "quotas": Value::from_iter(rows) }))?;
        return Ok(());
    }
    say(format_args!("{:20}  {:>14}  {:>14}  {:>6}", "QUOTA", "USED", "LIMIT", "USED %"))?;
    for row in rows {
        let percent = row.percent().map_or("-".to_owned(), |percent| format!("{percent:.1}"));
        say(format_args!("{:20}  {:>14}  {:>14}  {percent:>6}", row.quota.name(), row.used, row.limit))?;
    }
    Ok(())
}

/// The usage of one quota.
#[derive(Debug, PartialEq, Eq)]
struct Row {
    quota: Quota,
    used: u64,
    limit: u64,
}

impl Row {
    /// The usage in percent, rounded to a tenth. `None` if the quota is 0.
    fn percent(&self) -> Option<f64> {
        (self.limit > 0).then(|| (self.used as f64 / self.limit as f64 * 1_000.0).round() / 10.0)
    }
}

/// The quotas of a single user.
fn rows(usage: &Usage, quotas: &Quotas) -> Vec<Row> {
    let row = |(quota, limit)| usage.used(quota).map(|used| Row { quota, used, limit });
    quotas.all().into_iter().filter_map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_quota_of_one_user_is_shown_with_what_is_used_of_it() {
        let usage = Usage { images: 3, groups: 2, requests: 0, blocked: 7, bytes: 123_456 };
        let quotas = Quotas { images_per_user: 4, requests_per_user: 0, ..Quotas::default() };
        let rows = rows(&usage, &quotas);
        let shown: Vec<_> = rows.iter().map(|row| (row.quota.name(), row.used, row.percent())).collect();
        assert_eq!(
            shown,
            [
                ("images-per-user", 3, Some(75.0)),
                ("groups-per-user", 2, Some(2.0)),
                ("requests-per-user", 0, None),
                ("bytes-per-user", 123_456, Some(0.2)),
            ]
        );
    }
}
