//! The `veil` program, with one file per subcommand.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod args;
mod cluster;
mod dev;
mod help;
mod hiding;
mod images;
mod operator;
mod peers;
mod shell;
mod terminal;
mod users;

use std::{
    pin::{Pin, pin},
    process::ExitCode,
    sync::LazyLock,
    time::Duration,
};

use anyhow::Context;
use clap::{Args, FromArgMatches as _, Parser, Subcommand};
use tokio::time::Instant;
use veil_env::{
    end_with_parent,
    files::interrupt::watch,
    network::address::AddressList,
    os_error::with_causes,
    stderr::{self, Verbosity},
};
use veil_types::ClusterName;

use self::{
    args::{
        duration,
        file::{ensure_apart, read_file, read_sealed},
        session::HomeArgs,
        trust::TrustArgs,
    },
    help::CONNECTION,
    hiding::{capacity, hide, reveal},
    images::{
        album, delete, describe, grant, inbox, inspect, list,
        queue::{self, Queued},
        reopen, repair, request, restore, rules, seal, view,
    },
    operator::{directory, health, leader, member, node, status, tasks},
    peers::{fetch, gallery, library, online, open, peer, send, undelivered},
    terminal::{
        print::{self, Form, Stream, Unprinted, complain, fail, say, say_json},
        unreachable,
    },
    users::{account, block, devices, group, invite, join, keepers, lock_out, register, usage},
};

static LONG_VERSION: LazyLock<String> = LazyLock::new(|| {
    use veil_peer::{INDEX_FORMAT, LEDGER_FORMAT, LIBRARY_FORMAT, PARTIAL_FORMAT};
    use veil_user::{CLUSTERS_FORMAT, HOME_FORMAT, INVITATION_FORMAT, QUEUE_FORMAT, RULES_FORMAT};
    let of_users = [HOME_FORMAT, QUEUE_FORMAT, CLUSTERS_FORMAT, RULES_FORMAT, INVITATION_FORMAT];
    let of_peers = [LIBRARY_FORMAT, INDEX_FORMAT, LEDGER_FORMAT, PARTIAL_FORMAT];
    veil_node::version_text(of_users.into_iter().chain(of_peers))
});

/// Share images, and decide who may view them, and how many times.
///
/// The owner hides a photo in a cover picture and grants views of it. Viewers open the sealed file. The
/// cluster counts every view; when the views are used up, the cover is all they see.
#[derive(Debug, Parser)]
#[command(name = "veil", version, long_version = LONG_VERSION.as_str(), max_term_width = 100)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    verbosity: Verbosity,
}

#[derive(Debug, Subcommand)]
enum Command {
    Dev(dev::DevArgs),
    Node(node::ServeArgs),
    /// A node that ends with the process that has started it. Used by `veil dev`.
    #[command(hide = true)]
    Child(node::ServeArgs),
    Health(health::HealthArgs),
    Join(join::JoinArgs),
    Invite(invite::InviteArgs),
    Register(register::RegisterArgs),
    Online(online::OnlineArgs),
    Open(open::OpenArgs),
    Peer(peer::PeerArgs),
    Library(library::LibraryArgs),
    Fetch(fetch::FetchArgs),
    Send(send::SendArgs),
    Undelivered(undelivered::UndeliveredArgs),
    Keepers(keepers::KeepersArgs),
    Gallery(gallery::GalleryArgs),
    Login(account::LoginArgs),
    Logout(account::LogoutArgs),
    Sessions(account::SessionsArgs),
    Passwd(account::PasswdArgs),
    Rekey(account::RekeyArgs),
    Pair(devices::PairArgs),
    Devices(lock_out::DevicesArgs),
    RecoveryCode(devices::RecoveryCodeArgs),
    DeleteAccount(devices::DeleteAccountArgs),
    Seal(seal::SealArgs),
    #[command(visible_alias = "images")]
    List(list::ListArgs),
    Describe(describe::DescribeArgs),
    Views(describe::ViewsArgs),
    Withdraw(describe::WithdrawArgs),
    Delete(delete::DeleteArgs),
    Undelete(delete::UndeleteArgs),
    Album(album::AlbumArgs),
    View(view::ViewArgs),
    Inspect(inspect::InspectArgs),
    Repair(repair::RepairArgs),
    Hide(hide::HideArgs),
    Reveal(reveal::RevealArgs),
    Capacity(capacity::CapacityArgs),
    #[command(visible_alias = "share")]
    Grant(grant::GrantArgs),
    Revoke(grant::RevokeArgs),
    Reopen(reopen::ReopenArgs),
    Request(request::RequestArgs),
    Requests(request::RequestsArgs),
    Answer(request::AnswerArgs),
    Approve(request::ApproveArgs),
    Refuse(request::RefuseArgs),
    Rules(rules::RulesArgs),
    Inbox(inbox::InboxArgs),
    Queue(queue::QueueArgs),
    Block(block::BlockArgs),
    Unblock(block::UnblockArgs),
    Blocked(block::BlockedArgs),
    Usage(usage::UsageArgs),
    Group(group::GroupArgs),
    Restore(restore::RestoreArgs),
    Status(status::StatusArgs),
    Leader(leader::LeaderArgs),
    Tasks(tasks::TasksArgs),
    Member(member::MemberArgs),
    Directory(directory::DirectoryArgs),
    #[command(subcommand)]
    Cluster(cluster::Command),
    Connection(help::ConnectionArgs),
    Completions(shell::CompletionsArgs),
    Manual(shell::ManualArgs),
}

/// Options of all commands that talk to a cluster.
#[derive(Debug, Clone, Args)]
struct ClusterArgs {
    /// Addresses of nodes, separated by commas. One running node is enough. The default is the cluster that you
    /// have joined (`veil cluster list`), or else 127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103.
    #[arg(long, env = "VEIL_NODES", value_name = "HOST:PORT", help_heading = CONNECTION)]
    nodes: Option<AddressList>,
    /// Use this cluster, which you have joined, instead of the current one.
    #[arg(
        long = "in",
        env = "VEIL_CLUSTER",
        value_name = "CLUSTER",
        help_heading = CONNECTION,
        conflicts_with_all = ["nodes", "ca", "fingerprint", "plain"]
    )]
    joined: Option<ClusterName>,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    home: HomeArgs,
    /// How long to keep trying: seconds, or a time such as 10s, 500ms or 2m.
    #[arg(
        long,
        value_parser = duration::parse,
        default_value = "10s",
        value_name = "TIME",
        allow_hyphen_values = true,
        help_heading = CONNECTION
    )]
    timeout: Duration,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

impl ClusterArgs {
    fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    /// Prints `value` as JSON with `--json`, otherwise `text`.
    fn print(&self, text: impl std::fmt::Display, value: serde_json::Value) -> anyhow::Result<()> {
        match self.json {
            true => say_json(&value)?,
            false => say(text)?,
        }
        Ok(())
    }

    /// Prints what was done. If that fails, the error contains it.
    fn done(&self, text: impl std::fmt::Display, value: serde_json::Value) -> anyhow::Result<()> {
        Ok(Form::json_if(self.json).say_done(Stream::Output, text, &value)?)
    }

    /// The same for a change that bears on who can open photos.
    fn confirm(
        &self,
        text: impl std::fmt::Display,
        value: serde_json::Value,
        remaining: &veil_user::Remaining,
    ) -> anyhow::Result<()> {
        use terminal::access::{with_access, with_viewers};
        self.done(with_access(text, remaining), with_viewers(value, remaining))
    }
}

/// Parses and runs a command line. Exit codes: 0 for success; 1 if the command was refused or failed, or its
/// answer could not be printed; 2 for bad usage; 75 if its change waits for the cluster; 141 if the reader of the
/// output stopped reading.
pub fn main(arguments: impl IntoIterator<Item = std::ffi::OsString>) -> ExitCode {
    let arguments = Vec::from_iter(arguments);
    let matches = veil_env::arguments::parse(help::program(&arguments), arguments);
    match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => run(cli),
        // Print the help that was requested, or the usage error.
        Err(told) if told.use_stderr() => {
            let _ = told.print();
            ExitCode::from(u8::try_from(told.exit_code()).unwrap_or(2))
        }
        Err(told) => match print::put_with(|_| told.print()) {
            Ok(()) => ExitCode::SUCCESS,
            Err(unprinted) => unprinted.exit(),
        },
    }
}

/// Runs a parsed command line. Exit codes are as in [`main`].
pub fn run(cli: Cli) -> ExitCode {
    stderr::init(cli.verbosity);
    // These commands write files with secrets, which a signal must not leave incomplete, or files from others, for
    // which there may be no room.
    if let Command::Register(_)
    | Command::Join(_)
    | Command::Login(_)
    | Command::Passwd(_)
    | Command::Rekey(_)
    | Command::Devices(_)
    | Command::Cluster(_)
    | Command::Fetch(_)
    | Command::Restore(_) = &cli.command
    {
        watch();
    }
    let done = match cli.command {
        Command::Dev(args) => block_on(dev::run(args)),
        Command::Node(args) => node::serve(&args, veil_node::LISTENING),
        Command::Child(args) => {
            end_with_parent().map_err(Into::into).and_then(|()| node::serve(&args, Duration::ZERO))
        }
        Command::Health(args) => health::run(&args),
        Command::Join(args) => block_on(join::run(args)),
        Command::Invite(args) => block_on(invite::run(args)),
        Command::Register(args) => block_on(register::run(args)),
        Command::Online(args) => block_on(online::online(args)),
        Command::Open(args) => block_on(open::run(args)),
        Command::Peer(args) => block_on(peer::run(args)),
        Command::Library(args) => block_on(library::run(args)),
        Command::Fetch(args) => block_on(fetch::run(args)),
        Command::Send(args) => block_on(send::run(args)),
        Command::Undelivered(args) => block_on(undelivered::run(args)),
        Command::Keepers(args) => block_on(keepers::run(args)),
        Command::Gallery(args) => block_on(gallery::run(args)),
        Command::Login(args) => block_on(account::login(args)),
        Command::Logout(args) => block_on(account::logout(args)),
        Command::Sessions(args) => block_on(account::sessions(args)),
        Command::Passwd(args) => block_on(account::passwd(args)),
        Command::Rekey(args) => block_on(account::rekey(args)),
        Command::Pair(args) => block_on(devices::pair(args)),
        Command::Devices(args) => block_on(lock_out::run(args)),
        Command::RecoveryCode(args) => block_on(devices::recovery_code(args)),
        Command::DeleteAccount(args) => block_on(devices::delete_account(args)),
        Command::Delete(args) => block_on(delete::run(args)),
        Command::Undelete(args) => block_on(delete::undelete(args)),
        Command::Album(args) => block_on(album::run(args)),
        Command::Seal(args) => block_on(seal::run(args)),
        Command::List(args) => block_on(list::run(args)),
        Command::Inspect(args) => match inspect::run(&args) {
            Ok(code) => return code,
            Err(error) => Err(error),
        },
        Command::Repair(args) => repair::run(&args),
        Command::Hide(args) => hide::run(args),
        Command::Reveal(args) => reveal::run(&args),
        Command::Capacity(args) => capacity::run(&args),
        Command::View(args) => block_on(view::run(args)),
        Command::Grant(args) => block_on(grant::run(args)),
        Command::Revoke(args) => block_on(grant::revoke(args)),
        Command::Reopen(args) => block_on(reopen::run(args)),
        Command::Status(args) => block_on(status::run(args)),
        Command::Leader(args) => block_on(leader::run(args)),
        Command::Tasks(args) => block_on(tasks::run(args)),
        Command::Member(args) => block_on(member::run(args)),
        Command::Describe(args) => block_on(describe::describe(args)),
        Command::Views(args) => block_on(describe::views(args)),
        Command::Withdraw(args) => block_on(describe::withdraw(args)),
        Command::Request(args) => block_on(request::request(args)),
        Command::Requests(args) => block_on(request::requests(args)),
        Command::Answer(args) => block_on(request::answer(args)),
        Command::Approve(args) => block_on(request::approve(args)),
        Command::Refuse(args) => block_on(request::refuse(args)),
        Command::Rules(args) => block_on(rules::run(args)),
        Command::Inbox(args) => block_on(inbox::run(args)),
        Command::Queue(args) => block_on(queue::run(args)),
        Command::Block(args) => block_on(block::block(args)),
        Command::Unblock(args) => block_on(block::unblock(args)),
        Command::Blocked(args) => block_on(block::blocked(args)),
        Command::Usage(args) => block_on(usage::run(args)),
        Command::Group(args) => block_on(group::run(args)),
        Command::Restore(args) => block_on(restore::run(args)),
        Command::Directory(args) => block_on(directory::run(args)),
        Command::Cluster(command) => command.run(),
        Command::Connection(_) => help::connection(),
        Command::Completions(args) => shell::completions(&args),
        Command::Manual(args) => shell::manual(&args),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if let Some(unprinted) = error.downcast_ref::<Unprinted>() {
                return unprinted.exit();
            }
            if let Some(queued) = error.downcast_ref::<Queued>() {
                return queued.exit();
            }
            tell(&error);
            ExitCode::FAILURE
        }
    }
}

/// Prints why something has failed.
fn tell(error: &anyhow::Error) {
    fail(format_args!("{}{}", with_causes(error.as_ref()), unreachable::hint(error)));
}

fn block_on<T>(command: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    // The runtime is compiled for each type of future, and every command has its own.
    let command: Pin<&mut dyn Future<Output = anyhow::Result<T>>> = pin!(command);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.context("cannot start the runtime")?.block_on(args::session::with_checkpoint(command))
}

/// Maximum size of a sealed file, bytes.
const SEALED_LIMIT: u64 = veil_user::MAX_FILE_BYTES;

/// Maximum size of a cover, bytes.
const COVER_LIMIT: u64 = 64 << 20;

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::Cli;

    #[test]
    fn addresses_are_checked_wherever_they_are_typed() {
        let parse = |arguments: &[&str]| Cli::try_parse_from(["veil"].iter().chain(arguments));
        parse(&["status", "--nodes", " 127.0.0.1:7101, localhost:7102 ,[::1]:7103,"]).unwrap();
        for (arguments, message) in [
            (&["status", "--nodes", "127.0.0.1"][..], "\"127.0.0.1\" is not an address: the port is missing"),
            (&["status", "--nodes", "n1:1,::1"], "\"::1\" is not an address: an IPv6 address needs brackets"),
            (&["leader", "--nodes", " , "], "is not an address: it is empty"),
            (&["peer", "--address", "a:1,b:1,c:1,d:1,e:1,f:1,g:1,h:1,i:1"], "9 addresses, the limit is 8"),
            (&["peer", "--address", "a:1,b"], "\"b\" is not an address: the port is missing"),
            (
                &["member", "add", "4", "--client", "0.0.0.0:7104", "--cluster", "n4:7204"],
                "only for listening",
            ),
            (&["member", "add", "4", "--client", "n4:7104", "--cluster", "n4:0"], "port 0 cannot be used"),
            (&["member", "add", "4", "--client", "http://n4:7104", "--cluster", "n4:7204"], "it is a URL"),
        ] {
            let refused = parse(arguments).unwrap_err().to_string();
            assert!(refused.contains(message), "{arguments:?}: {refused}");
        }
    }
}
