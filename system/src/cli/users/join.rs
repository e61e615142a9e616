//! `veil join`: joins a cluster with an invitation.

use std::{
    io::{BufRead, IsTerminal, Read, Write},
    time::Duration,
};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use veil_client::ClientError;
use veil_crypto::identity::Password;
use veil_env::network::address::AddressList;
use veil_types::{ClusterName, UserName};
use veil_user::{Device, Invitation, Joined, JoinedCluster, PairingCode, PairingError, UserError};

use super::account::{log_in, reconcile_key};
use crate::cli::{
    ClusterArgs, TrustArgs,
    args::{duration, password::PasswordArgs, session::HomeArgs, target::Confirmed},
    complain,
    terminal::escape::{in_json, shown},
};

/// Reads the invitation from standard input.
const STANDARD: &str = "-";
/// Maximum length of a line from standard input, bytes.
const LONGEST_LINE: u64 = 64 << 10;
/// Variables that describe another cluster than the one that was joined.
const VARIABLES: [&str; 4] = ["VEIL_NODES", "VEIL_CA", "VEIL_FINGERPRINT", "VEIL_PLAIN"];

/// Join a cluster: create an account with an invitation, and log in.
///
/// Remembers the cluster on this device, so that all other commands use it from now on. If you have joined
/// several, choose one with `veil cluster use`.
#[derive(Debug, Args)]
pub(crate) struct JoinArgs {
    /// The invitation, as `veil invite` prints it; the code of `veil pair` on another device of yours; a recovery code;
    /// or - to read it from standard input.
    invitation: String,
    /// Your user name in the cluster: up to 64 characters from a-z 0-9 . _ -. By default, you are asked for it.
    user: Option<UserName>,
    /// What to call the cluster on this device. The default is the host of its first node.
    #[arg(long = "as", value_name = "NAME")]
    name: Option<ClusterName>,
    /// Addresses of nodes, separated by commas, if the cluster has moved since the invitation or code was made. They
    /// must have the CA that it names.
    #[arg(long, env = "VEIL_NODES", value_name = "HOST:PORT")]
    nodes: Option<AddressList>,
    /// Log in to an existing account with your password, instead of creating one.
    #[arg(long, conflicts_with = "no_password")]
    login: bool,
    /// Trust the new CA of a cluster that was rebuilt after you joined it, and log in
    /// with your key, or else your password. Only do this if its operator has told you so. The cluster is the one that
    /// --as names, or else the one with an address of the invitation.
    #[arg(long)]
    replace: bool,
    /// Set no password: you can only log in with the key.
    #[arg(long, conflicts_with = "password_file")]
    no_password: bool,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    home: HomeArgs,
    /// How long to keep trying: seconds, or a time such as 10s, 500ms or 2m.
    #[arg(long, value_parser = duration::parse, default_value = "10s", value_name = "TIME")]
    timeout: Duration,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// A cluster that is being joined, with an invitation or a pairing code.
pub(crate) struct Joining {
    /// The options that select the cluster, once it is remembered.
    pub(crate) cluster: ClusterArgs,
    device: Device,
    joined: JoinedCluster,
    invitation: Invitation,
    pairing: Option<PairingCode>,
    /// The cluster that was joined at the same addresses, with another authority.
    earlier: Option<JoinedCluster>,
    /// Whether it takes the place of a cluster that was joined.
    replaces: bool,
}

impl Joining {
    pub(crate) fn prepare(
        text: &str,
        nodes: Option<&AddressList>,
        name: Option<ClusterName>,
        replaces: bool,
        home: HomeArgs,
        timeout: Duration,
        json: bool,
    ) -> anyhow::Result<Self> {
        let pairing: Option<PairingCode> = PairingCode::is_meant(text).then(|| text.parse()).transpose()?;
        let invitation =
            pairing.as_ref().map_or_else(|| text.parse(), |code| Ok(code.invitation().clone()))?;
        let clusters = home.home()?.clusters();
        let earlier = clusters.replaced_by(&invitation)?;
        let mut joined = match replaces {
            true => {
                let named = name.map(|name| clusters.find(Some(&name))).transpose()?.flatten();
                let JoinedCluster { name, .. } = named.or_else(|| earlier.clone()).context(
                    "no cluster with another CA was joined at these addresses: name the one to replace with --as",
                )?;
                JoinedCluster { name, nodes: invitation.nodes.clone(), fingerprint: invitation.authority }
            }
            false => clusters.propose(&invitation, name)?,
        };
        // The cluster may have moved. Its CA identifies it, even if variables describe another one.
        let known = clusters.list()?.0.into_iter().filter(|known| known.fingerprint == invitation.authority);
        let given = nodes.into_iter().flat_map(|nodes| nodes.as_slice().to_vec());
        for node in known.flat_map(|known| known.nodes).chain(given) {
            if !joined.nodes.contains(&node) {
                joined.nodes.insert(0, node);
            }
        }
        let (trust, name) = (TrustArgs::default(), Some(joined.name.clone()));
        let cluster = ClusterArgs { nodes: None, trust, home, joined: name, timeout, json };
        Ok(Self {
            device: cluster.device_of(Some(&joined))?,
            cluster,
            joined,
            invitation,
            pairing,
            earlier,
            replaces,
        })
    }

    /// The user of a pairing code.
    pub(crate) fn paired_user(&self) -> Option<&UserName> {
        self.pairing.as_ref().map(PairingCode::user)
    }

    /// Registers the user or pairs this device, and logs in.
    pub(crate) async fn enter(&self, user: &UserName, password: Option<Password>) -> anyhow::Result<Joined> {
        let Some(code) = &self.pairing else {
            reconcile_key(&self.device, user).await?;
            return Ok(self.device.join(user, password, self.invitation.token.clone()).await?);
        };
        anyhow::ensure!(code.user() == user, "this code pairs a device of {}, not of {user}", code.user());
        match self.device.pair(code).await {
            Err(PairingError::User(UserError::Client(ClientError::NotProven))) if code.is_recovery() => {
                anyhow::bail!(
                    "this recovery code was used, or cancelled by a newer code, a new key or a lock-out: ask an operator of the \
                 cluster for a new one"
                )
            }
            Ok(joined) if code.is_recovery() => {
                complain(
                    "all other devices are locked out, and you have no password. The code is used up: make a new one with \
                     `veil recovery-code`. Your peer (`veil open`, `veil peer`) fetches your photos from those who have them",
                );
                Ok(joined)
            }
            paired => Ok(paired?),
        }
    }

    /// Makes the cluster the current one. If there were further addresses to try, it says which are its own.
    pub(crate) async fn remember(&mut self) -> anyhow::Result<()> {
        let Device { client, timeout, .. } = &self.device;
        if self.joined.nodes != self.invitation.nodes
            && let Ok(members) = client.operator().members().timeout(*timeout).await
        {
            let voters = members.into_iter().filter(|role| role.voter);
            self.joined.nodes = voters.map(|role| role.member.client).collect();
        }
        let clusters = self.cluster.home.home()?.clusters();
        Ok(if self.replaces { clusters.replace(&self.joined) } else { clusters.remember(&self.joined) }?)
    }
}

pub(crate) async fn run(args: JoinArgs) -> anyhow::Result<()> {
    let JoinArgs {
        invitation,
        user,
        name,
        nodes,
        login,
        replace,
        no_password,
        password,
        home,
        timeout,
        json,
    } = args;
    let text = if invitation == STANDARD { read_invitation()? } else { invitation };
    let mut joining = Joining::prepare(&text, nodes.as_ref(), name, replace, home, timeout, json)?;
    let user = match (user, joining.paired_user()) {
        (Some(user), _) => user,
        (None, Some(user)) => user.clone(),
        (None, None) => ask_for_name()?,
    };
    let Joining { device, earlier, .. } = &joining;
    let entering = async {
        let is_paired = joining.paired_user().is_some();
        if is_paired || (!login && !replace) {
            let password = if no_password || is_paired {
                None
            } else {
                Some(password.read_new(Confirmed::BY_INVITATION)?)
            };
            let Joined { key, session } = joining.enter(&user, password).await?;
            let done = match &joining.pairing {
                Some(code) if code.is_recovery() => "logged in with a new key",
                Some(_) => "logged in on this device too",
                None => "registered and logged in",
            };
            return anyhow::Ok((done, Some(key), session));
        }
        let by_password = login || device.home.key(&user)?.is_none();
        Ok((
            "logged in",
            None,
            log_in(device, &user, by_password.then(|| password.read(Confirmed::BY_INVITATION)).transpose()?)
                .await?,
        ))
    };
    let (done, key, session) = entering.await.inspect_err(|_| {
        if let Some(JoinedCluster { name, .. }) = earlier.as_ref().filter(|_| !replace) {
            complain(format_args!(
                "cluster {name} was at these addresses, with another CA. If its operator has set it up again, \
                 `veil join INVITATION {user} --replace` keeps your account"
            ));
        }
    })?;
    joining
        .remember()
        .await
        .with_context(|| format!("{user} is {done}, but the cluster is not remembered"))?;
    let Joining { cluster, device, joined, .. } = &joining;
    let JoinedCluster { name, nodes, fingerprint } = joined;
    cluster.done(
        format_args!(
            "{user} is {done}; this cluster is called {name} here, and keys are in {}",
            shown(device.home.folder())
        ),
        json!({
            "user": user.as_str(),
            "public_key": key.map(|key| key.to_string()),
            "session_file": in_json(&session),
            "cluster": name.as_str(),
            "nodes": nodes,
            "fingerprint": fingerprint.to_string(),
        }),
    )?;
    if let Some(set) = VARIABLES.into_iter().find(|name| veil_env::arguments::is_on(name)) {
        complain(format_args!(
            "{set} is set, and other commands use the cluster that it describes: unset it first"
        ));
    }
    Ok(())
}

/// An invitation or a pairing code from standard input. A mail program may have broken it into several lines.
fn read_invitation() -> anyhow::Result<String> {
    let (mut input, mut bytes) = (std::io::stdin().lock().take(LONGEST_LINE), Vec::new());
    loop {
        let count = input.read_until(b'\n', &mut bytes).context("standard input")?;
        // A line of UTF-16 may end within a character.
        let read = veil_types::text::decode_lines(&bytes);
        let is_whole = read
            .as_ref()
            .is_ok_and(|read| read.parse::<Invitation>().is_ok() || read.parse::<PairingCode>().is_ok());
        if is_whole || count == 0 || input.get_ref().is_terminal() {
            return read.context("standard input");
        }
    }
}

/// A line from standard input.
fn line() -> anyhow::Result<String> {
    let mut line = String::new();
    std::io::stdin().lock().take(LONGEST_LINE).read_line(&mut line).context("standard input")?;
    Ok(line)
}

fn ask_for_name() -> anyhow::Result<UserName> {
    anyhow::ensure!(std::io::stdin().is_terminal(), "a user name is required: `veil join INVITATION NAME`");
    // Standard output is reserved for the answer.
    let mut terminal = std::io::stderr();
    terminal.write_all(b"Your name in this cluster: ").and_then(|()| terminal.flush())?;
    Ok(UserName::typed(line()?.trim())?)
}
