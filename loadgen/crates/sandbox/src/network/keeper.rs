//! The process that holds a network. It reads a [`Setup`] and then [`Request`]s as JSON lines, and answers each with a
//! `Result`. It ends with its input, and so with its parent, however that ends.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    os::unix::net::UnixListener,
    process::ExitCode,
    sync::Arc,
    thread,
};

use loadgen_calls::control::Command;
use serde::{Deserialize, Serialize};

use super::{
    connections,
    forwarder::Forwarder,
    link::{Conditions, Counters, Cut, Host, Link},
    namespace::{Broker, Endpoint},
    netem::Netem,
    observer::Observer,
    privileges,
    tap::Tap,
    topology::Router,
};

#[derive(Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) endpoint: Endpoint,
    pub(super) hosts: Vec<Host>,
    pub(super) seed: u64,
    pub(super) observed: Option<BTreeMap<Host, u64>>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    Set(Vec<(Link, Conditions)>),
    Counters(Link),
    DropConnections(Link, Cut),
    Calls(Command),
}

/// The main function of the process that `Network::start` starts. No other thread may exist yet.
pub fn keeper_main() -> ExitCode {
    serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn serve() -> io::Result<()> {
    let mut lines = io::stdin().lines();
    let setup = serde_json::from_str(&lines.next().ok_or(io::ErrorKind::UnexpectedEof)??)?;
    let restriction = privileges::restriction(|path| fs::read_to_string(path).ok());
    let started = Keeper::start(setup);
    answer(started.as_ref().map(|_| ()).map_err(|error| privileges::explain(error, restriction.as_deref())))?;
    let mut keeper = started?;
    lines.try_for_each(|line| match serde_json::from_str(&line?)? {
        Request::Set(links) => {
            answer(links.into_iter().try_for_each(|(link, conditions)| keeper.set(link, conditions)))
        }
        Request::DropConnections(link, cut) => answer(keeper.drop_connections(link, cut)),
        Request::Calls(command) => answer(keeper.forwarder.execute(command)),
        Request::Counters(link) => answer(keeper.counters(link)),
    })
}

fn answer(result: Result<impl Serialize, impl ToString>) -> io::Result<()> {
    writeln!(io::stdout(), "{}", serde_json::to_string(&result.map_err(|error| error.to_string()))?)
}

struct Keeper {
    forwarder: Arc<Forwarder<Tap>>,
    broker: Arc<Broker>,
    netem: Netem,
}

impl Keeper {
    fn start(Setup { endpoint, hosts, seed, observed }: Setup) -> io::Result<Self> {
        // An abstract name belongs to a network namespace, so bind it before leaving the parent's.
        let listener = UnixListener::bind_addr(&endpoint.address()?)?;
        let user = privileges::acquire()?;
        let (router, hosts) = Router::build(&hosts)?;
        let tap = Tap::open(router, hosts.keys().copied().collect())?;
        let forwarder =
            Arc::new(Forwarder::new(tap, seed, observed.map(|members| Observer::new(members, None)))?);
        let running = forwarder.clone();
        let broker = Arc::new(Broker { endpoint, listener, user, hosts });
        let serving = broker.clone();
        thread::Builder::new().spawn(move || serving.run())?;
        thread::Builder::new().spawn(move || {
            let Err(error) = running.run();
            // Otherwise slow links would turn into cuts that nobody knows of.
            let _ = answer(Err::<(), _>(format!("cannot forward packets: {error}")));
            std::process::exit(1)
        })?;
        Ok(Self { forwarder, broker, netem: Netem::default() })
    }

    fn set(&mut self, link: Link, conditions: Conditions) -> io::Result<()> {
        let is_emulated = self.netem.set(link, conditions)?;
        self.forwarder.set(link, if is_emulated { Conditions::default() } else { conditions })
    }

    fn drop_connections(&self, link @ (from, to): Link, cut: Cut) -> io::Result<()> {
        // This thread has to stay with the router.
        let listed = thread::scope(|scope| {
            scope.spawn(|| self.broker.enter(from).and_then(|_| connections::established())).join()
        });
        let mut flows = listed.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        flows.retain(|(_, remote)| remote.ip() == to.address());
        self.forwarder.drop_connections(link, &flows, cut, true)
    }

    fn counters(&mut self, link: Link) -> io::Result<Counters> {
        let mut counters = self.forwarder.counters(link);
        counters += self.netem.counters(link)?;
        Ok(counters)
    }
}
