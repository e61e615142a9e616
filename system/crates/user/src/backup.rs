//! Backs up the directory and restores it, for operators.

use std::{
    io::{self, Write},
    time::Duration,
};

use serde::Serialize;
use tokio::time::{Instant, sleep};
use veil_client::{Client, ClientError};
use veil_directory::{
    Backup, DUMP_VERSION, DumpCursor, ImageLine, Record, Refusal, RegistrationMode, RegistrationPolicy,
    Restore, SetRegistration,
    extension::{
        dump::{DumpExtensions, ExtensionRecord, RestoreExtensions, Restored},
        hold::{HoldViews, OldViews},
        old_keys::KeyUse,
        rollback::RevokeViews,
    },
};
use veil_env::system_clock;

/// How long a load waits for the nodes of a new cluster.
const STARTING: Duration = Duration::from_secs(10);

/// What was backed up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dumped {
    /// Number of records.
    pub records: u64,
    /// Whether the directory was not changed meanwhile, so that all of them fit together.
    pub consistent: bool,
}

/// Why the directory was not backed up.
#[derive(Debug, thiserror::Error)]
pub enum DumpError {
    /// The cluster refused or did not answer.
    #[error("{0}")]
    Client(#[from] ClientError),
    /// The node has answered something else.
    #[error("the node has sent no settings")]
    NoSettings,
    /// The backup cannot be written.
    #[error("{0}")]
    Write(#[from] io::Error),
}

/// Writes the directory as a [`Backup`], page by page, with one record per line, so that it is never in memory as a whole.
/// The cluster may take `timeout` for each page.
///
/// # Errors
/// If the cluster refuses or does not answer, or `out` cannot be written.
pub async fn dump_directory(
    client: &Client,
    out: &mut impl Write,
    timeout: Duration,
) -> Result<Dumped, DumpError> {
    // First, because it may raise the cluster version, which would count as a change during the dump.
    client.query(DumpExtensions { after: None }).timeout(timeout).await?;
    let (first, once) = client.operator().dump(DumpCursor::Settings).timeout(timeout).await?;
    let [Record::Settings(settings), others @ ..] = &once[..] else { return Err(DumpError::NoSettings) };
    writeln!(out, "{{\"version\":{DUMP_VERSION},\"taken_ms\":{},", system_clock()())?;
    write!(out, "\"settings\":{}", json(settings)?)?;
    let mut dumped = Dumped { records: 1, consistent: true };
    for record in others {
        // Like the settings, this exists only once.
        write!(out, ",\n\"registration\":{}", line(record)?)?;
        dumped.records += 1;
    }
    for (field, mut place) in [
        ("users", DumpCursor::Users(None)),
        ("groups", DumpCursor::Groups(None)),
        ("images", DumpCursor::Images(None)),
        ("inboxes", DumpCursor::Inboxes(None)),
    ] {
        write!(out, ",\n\"{field}\":[")?;
        let mut separator = "\n";
        loop {
            let (applied, page) = client.operator().dump(place).timeout(timeout).await?;
            dumped.consistent &= applied == first;
            let Some(last) = page.last() else { break };
            place = last.next();
            for record in page {
                write!(out, "{separator}{}", line(&record)?)?;
                separator = ",\n";
                dumped.records += 1;
            }
        }
        write!(out, "]")?;
    }
    dump_extensions(client, out, timeout, first, &mut dumped).await?;
    writeln!(out, ",\n\"consistent\":{}}}", dumped.consistent)?;
    Ok(dumped)
}

/// Writes the field `extensions`, unless it is empty. The dump began at the log index `first`.
async fn dump_extensions(
    client: &Client,
    out: &mut impl Write,
    timeout: Duration,
    first: u64,
    dumped: &mut Dumped,
) -> Result<(), DumpError> {
    let mut after = None;
    loop {
        let (applied, page) = client.query(DumpExtensions { after: after.clone() }).timeout(timeout).await?;
        dumped.consistent &= applied == first;
        if page.is_empty() {
            break;
        }
        for record in page {
            let field = if after.is_none() { "\"extensions\":[\n" } else { "" };
            write!(out, ",\n{field}{}", json(&record)?)?;
            after = Some(record);
            dumped.records += 1;
        }
    }
    if after.is_some() {
        write!(out, "]")?;
    }
    Ok(())
}

/// Formats a record for the list of its kind.
fn line(record: &Record) -> io::Result<String> {
    match record {
        Record::Settings(record) => json(record),
        Record::Registration(record) => json(record),
        Record::User(record) => json(record),
        Record::Group(record) => json(record),
        Record::Image(record) => json(record),
        Record::Sealed(image, body) => json(&ImageLine { image: image.clone(), body: Some(body.clone()) }),
        Record::Inbox(record) => json(record),
    }
}

fn json(record: &impl Serialize) -> io::Result<String> {
    Ok(serde_json::to_string(record)?)
}

/// What was restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loaded {
    /// Number of records in the backup.
    pub records: usize,
    /// How many of them were not in the directory yet.
    pub restored: u64,
}

/// Why a backup was not restored.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// Its records do not fit together. Nothing was changed.
    #[error("{0}")]
    Inconsistent(#[source] Refusal),
    /// The cluster does not have its keys, or could not be asked for them. Nothing was changed.
    #[error("{0}")]
    Keys(#[source] ClientError),
    /// The directory is not empty. Nothing was changed.
    #[error("the directory has {what} already")]
    NotEmpty {
        /// What there is, such as `users`.
        what: &'static str,
    },
    /// The cluster version is too low to keep photos closed. Nothing was changed.
    #[error("photos that were taken back since the dump would open again: {0}")]
    CannotHold(ClientError),
    /// The cluster refused or did not answer. A part may be restored.
    #[error("{0}")]
    Client(#[from] ClientError),
}

/// Restores a backup into an empty directory, or continues a restore that was interrupted (`resume`). The cluster may take
/// `timeout` for each step.
///
/// # Errors
/// [`LoadError`] says whether anything was changed.
pub async fn load_directory(
    client: &Client,
    mut backup: Backup,
    resume: bool,
    views: OldViews,
    timeout: Duration,
) -> Result<Loaded, LoadError> {
    let (taken_ms, registration) = (backup.taken_ms, backup.registration);
    let (notices, requests) = backup.fit_limits();
    if notices + requests > 0 {
        tracing::warn!(
            "{notices} notices and {requests} requests for views exceed the limits, and are left out"
        );
    }
    let in_use = backup.settings.wrapping_key;
    let keys: Vec<_> =
        backup.images.iter().filter_map(|line| Some((line.image.image, line.image.key()?))).collect();
    // Check everything first, because a load cannot be undone.
    let (portions, extensions) = backup.into_portions().map_err(LoadError::Inconsistent)?;
    let records = portions.iter().map(Vec::len).chain(extensions.iter().map(|one| one.records.len())).sum();
    let mut loaded = Loaded { records, restored: 0 };
    // This asks for the cluster version that holds views. A new cluster has it once all its nodes have answered.
    let deadline = Instant::now() + timeout.min(STARTING);
    while let Err(error) = client.query(KeyUse { number: in_use }).timeout(timeout).await {
        if !error.needs_upgrade() {
            return Err(error.into());
        } else if Instant::now() < deadline {
            sleep(Duration::from_millis(100)).await;
        } else if views == OldViews::Keep {
            break;
        } else {
            return Err(LoadError::CannotHold(error));
        }
    }
    let (_, known) = client.query(DumpExtensions { after: None }).timeout(timeout).await?;
    // Loading it again would bring back what was deleted since.
    let is_this_load = |record: &ExtensionRecord| matches!(record, ExtensionRecord::Restored(load) if load.taken_ms == taken_ms && load.at_ms > 0);
    if resume && known.iter().any(is_this_load) {
        return Ok(loaded);
    }
    client.operator().check_keys(in_use, &keys).timeout(timeout).await.map_err(LoadError::Keys)?;
    if !resume {
        for (what, place) in [
            ("users", DumpCursor::Users(None)),
            ("groups", DumpCursor::Groups(None)),
            ("images", DumpCursor::Images(None)),
        ] {
            let (_, page) = client.operator().dump(place).timeout(timeout).await?;
            if !page.is_empty() {
                return Err(LoadError::NotEmpty { what });
            }
        }
    }
    let mark = async |at_ms| {
        let records = vec![ExtensionRecord::Restored(Restored { at_ms, taken_ms })];
        client.execute(RestoreExtensions { records }).timeout(timeout).await
    };
    if !resume {
        mark(0).await?;
    }
    for portion in portions {
        let restore = Restore { records: portion };
        loaded.restored += client.operator().restore(restore).timeout(timeout).await?;
    }
    for portion in extensions {
        loaded.restored += client.execute(portion).timeout(timeout).await?;
    }
    // A cluster keeps the policy that it has. Its default gives way to the dump's, unless that would let anybody in.
    if let Some(RegistrationPolicy { mode, valid_s, longest_s, per_user }) = registration
        && mode != RegistrationMode::Open
        && client.operator().registration().timeout(timeout).await? == RegistrationPolicy::by_invitation()
    {
        let set = SetRegistration {
            mode: Some(mode),
            valid_s: Some(valid_s),
            longest_s: Some(longest_s),
            per_user: Some(per_user),
        };
        client.operator().set_registration(set).timeout(timeout).await?;
    }
    match views {
        OldViews::Hold => client.execute(HoldViews).timeout(timeout).await?,
        OldViews::Keep => {}
        OldViews::Revoke => {
            for command in RevokeViews::of(keys.iter().map(|(image, _)| *image)) {
                client.execute(command).timeout(timeout).await?;
            }
        }
    }
    // Last, because devices then compare the directory with what they know.
    mark(system_clock()()).await?;
    Ok(loaded)
}
