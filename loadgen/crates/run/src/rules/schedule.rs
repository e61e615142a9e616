//! Runs the commands of the workload, each when its role says.

use std::{cell::RefCell, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::DriverError;
use loadgen_record::properties::{Ending, Execution, Modality, Source};
use loadgen_scenario::workload::Commands;
use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::{RwLock, watch},
    time::{Instant, sleep},
};

use super::{
    catalog::{self, Command, Role},
    exits::{describe, executions_of, never_started},
    ledger::Origin,
    runner::{Runner, Signal, pause},
};
use crate::progress::Step;

/// The pause after a command, so that one that ends at once does not take a whole CPU.
const PAUSE: Duration = Duration::from_millis(50);
/// The same after a failure.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

pub(super) struct Schedule {
    pub(super) settings: Commands,
    pub(super) commands: Vec<Command>,
    rng: ChaCha8Rng,
    /// While it is true, no command is started again.
    pub(super) is_paused: watch::Sender<bool>,
}

impl Schedule {
    pub(super) async fn new(settings: &Commands, runner: &Runner, seed: u64) -> Result<Self, DriverError> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let commands = catalog::find(settings, &runner.site, &mut rng).await?;
        for Command { job, .. } in &commands {
            runner.site.launch(job)?;
        }
        Ok(Self { settings: settings.clone(), commands, rng, is_paused: watch::Sender::default() })
    }

    fn of(&self, role: Role) -> impl Iterator<Item = &Command> {
        self.commands.iter().filter(move |command| command.role == role)
    }

    /// Waits for `setup_complete`, and runs what precedes the faults.
    pub(super) async fn set_up(&self, runner: &Runner) -> Result<(), DriverError> {
        let never = watch::channel(false).1;
        for command in self.of(Role::Setup) {
            let _step = Step::begin("running workload.setup");
            let execution = execute(runner, command, self.settings.timeout, &never).await;
            if execution.ending != Ending::Ok {
                return Err(DriverError::new(format!("workload.setup has failed: {}", describe(&execution))));
            }
        }
        let (began, limit) = (Instant::now(), runner.site.system.client.timeouts.setup);
        let step = self.settings.waits_for_setup.then(|| Step::begin("waiting for setup_complete"));
        while self.settings.waits_for_setup && !runner.ledger().is_set_up {
            if began.elapsed() > limit {
                return Err(DriverError::new(format!(
                    "no member has reported setup_complete after {limit:?}; raise client.timeouts.setup, or set \
                     workload.wait_for_setup = false"
                )));
            }
            sleep(PAUSE).await;
        }
        drop(step);
        for command in self.of(Role::First) {
            let _step = Step::begin("running the first test command");
            execute(runner, command, self.settings.timeout, &never).await;
        }
        Ok(())
    }

    /// Starts commands until the load is `over`, and returns when all have ended.
    pub(super) async fn drive(&self, runner: &Runner, over: &Signal, kill: &Signal) {
        let drivers = self.of(Role::Parallel).chain(self.of(Role::Serial));
        let anytime = self.of(Role::Anytime);
        tokio::join!(
            self.repeat(runner, drivers.collect(), self.settings.concurrency, over, kill),
            join_all(anytime.map(|command| self.repeat(runner, vec![command], 1, over, kill))),
            join_all(self.of(Role::Singleton).map(|command| execute(
                runner,
                command,
                self.settings.timeout,
                kill
            ))),
        );
    }

    async fn repeat(
        &self,
        runner: &Runner,
        commands: Vec<&Command>,
        workers: u32,
        over: &Signal,
        kill: &Signal,
    ) {
        let mut rng = self.rng.clone();
        // Without replacement, so that a short run has them all.
        let rounds = std::iter::repeat_with(|| {
            let mut round = commands.clone();
            round.shuffle(&mut rng);
            round
        });
        let deck = RefCell::new(rounds.take_while(|round| !round.is_empty()).flatten());
        let turn = RwLock::new(());
        let workers = (0..workers).map(|_| async {
            loop {
                while *self.is_paused.borrow() && pause(PAUSE, over).await {}
                let Some(command) = deck.borrow_mut().next() else { return };
                let guard = match command.role {
                    Role::Serial => (Some(turn.write().await), None),
                    _ => (None, Some(turn.read().await)),
                };
                if *over.borrow() {
                    return;
                }
                let execution = execute(runner, command, self.settings.timeout, kill).await;
                drop(guard);
                pause(if execution.ending == Ending::Ok { PAUSE } else { RETRY_PAUSE }, over).await;
            }
        });
        join_all(workers).await;
    }

    /// Runs each command of the load once, for at most the grace period.
    pub(super) async fn try_each(&self, runner: &Runner) {
        for command in
            self.commands.iter().filter(|command| command.role.is_driver() || command.role.repeats())
        {
            let (mut execution, _) =
                runner.run(&command.job, &[], self.settings.grace, &watch::channel(false).1).await;
            if execution.ending == Ending::TimedOut {
                execution.ending = Ending::Stopped;
            }
            runner.ledger().add(execution);
        }
    }

    /// Runs what follows the last heal.
    pub(super) async fn conclude(&self, runner: &Runner, had_faults: bool, stop: &Signal) {
        for command in self.commands.iter().filter(|command| had_faults && command.role.repeats()) {
            self.recover(runner, command, stop).await;
        }
        self.run_finally(runner, had_faults, stop).await;
        for command in self.of(Role::Eventually) {
            execute(runner, command, self.settings.timeout, stop).await;
            if had_faults {
                self.recover(runner, command, stop).await;
            }
        }
    }

    /// These commands expect a healthy system, and that no driver has left its work half done.
    async fn run_finally(&self, runner: &Runner, had_faults: bool, stop: &Signal) {
        let killed = self.commands.iter().find(|command| {
            command.role.is_driver()
                && executions_of(&runner.ledger(), command).iter().any(|one| one.code.is_none())
        });
        for (index, command) in self.of(Role::Finally).enumerate() {
            if let Some(driver) = killed {
                let why =
                    format!("it did not run, because {} was killed; raise workload.grace", driver.job.name);
                runner.ledger().doubt((Source::Command, &command.job.name, Modality::Always), &why);
                continue;
            }
            if had_faults && index == 0 {
                pause(self.settings.recovery, stop).await;
            }
            execute(runner, command, self.settings.timeout, stop).await;
        }
    }

    /// Repeats a command that a fault may have made fail or hang, until it succeeds again.
    async fn recover(&self, runner: &Runner, command: &Command, stop: &Signal) {
        let (last, longest_s) = {
            let ledger = runner.ledger();
            let own = executions_of(&ledger, command);
            let successes = own.iter().filter(|one| one.ending == Ending::Ok);
            let last = own.last().filter(|_| !never_started(&own)).map(|one| one.ending);
            (last, successes.map(|one| one.to_s - one.from_s).reduce(f64::max))
        };
        match last {
            Some(Ending::Failed | Ending::Error) if command.may_fail => {}
            // One that has never ended may be meant to run forever.
            Some(Ending::Stopped | Ending::TimedOut) if longest_s.is_some() => {}
            _ => return,
        }
        let convergence = runner.site.system.client.timeouts.convergence;
        let limit =
            convergence.max(self.settings.grace) + Duration::from_secs_f64(2.0 * longest_s.unwrap_or(0.0));
        let key = (Source::Command, &*command.job.name, Modality::Eventually);
        let began = Instant::now();
        while pause(RETRY_PAUSE, stop).await {
            let execution = execute(runner, command, limit, stop).await;
            let detail = format!("after {convergence:?} without faults, {}", describe(&execution));
            let mut ledger = runner.ledger();
            match execution.ending {
                Ending::Ok => ledger.entry(key).passes += 1,
                _ if began.elapsed() < convergence => continue,
                Ending::TimedOut if longest_s.is_none() => {
                    ledger.doubt(key, &format!("{detail}; raise workload.grace"));
                }
                Ending::Failed | Ending::TimedOut => {
                    ledger.fail(key, Some(execution.to_s), &Origin::default(), &detail);
                }
                Ending::Error | Ending::Stopped => ledger.doubt(key, &detail),
            }
            return;
        }
    }
}

async fn execute(runner: &Runner, command: &Command, limit: Duration, kill: &Signal) -> Execution {
    let (execution, _) = runner.run(&command.job, &[], limit, kill).await;
    runner.ledger().add(execution.clone());
    execution
}
