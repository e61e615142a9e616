//! `veil cluster set-clock`: corrects the directory's clock.

use clap::Args;
use serde_json::json;
use veil_env::{Off, moment};

use crate::cli::{ClusterArgs, block_on};

/// Options of `veil cluster set-clock`.
#[derive(Debug, Args)]
pub struct SetClockArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(super) fn set_clock(SetClockArgs { cluster }: &SetClockArgs) -> anyhow::Result<()> {
    let (was_ms, clock_ms) = block_on(async {
        let client = cluster.client()?;
        Ok(client.operator().set_clock().deadline(cluster.deadline()).await?)
    })?;
    cluster.done(
        format_args!(
            "the directory's clock shows {}; it was {} that",
            moment(clock_ms),
            Off(was_ms.wrapping_sub(clock_ms) as i64)
        ),
        json!({ "clock_ms": clock_ms, "was_ms": was_ms }),
    )?;
    Ok(())
}
