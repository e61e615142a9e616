//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].
//!
//! This crate is the `loadgen` program, and a facade over the crates in `crates/`.

#![allow(deprecated, reason = "the names of earlier releases are defined and exported here")]

#[doc(hidden)]
pub mod compat;
#[doc(hidden)]
mod deprecated;

pub use loadgen_cluster::{access, link, pool};
pub use loadgen_console::{self as say, signals};
pub use loadgen_peer as peer;
pub use loadgen_photos as photos;
pub use loadgen_record::{calls, quantity, statistics};
pub use loadgen_run::observe;
pub use loadgen_scenario::history_checks;

/// Computes when each operation is due. This depends only on the scenario and its seed, so nothing that happens during
/// a run can delay an operation. The times are drawn one by one when they are needed, so even the schedule of a whole
/// day takes no memory.
pub mod arrival {
    pub use loadgen_workload::arrival::Schedule;

    pub use crate::compat::run::schedule;
}

/// Injects the faults of a scenario when they are due, and keeps a log of it.
pub mod injection {
    pub use loadgen_run::injection::{FaultLog, Progress, Targets};

    pub use crate::compat::run::inject_all;
}

/// The operations that ended within an interval. Load generators report them during the load. The sum of all intervals
/// is the whole load.
pub mod interval {
    pub use loadgen_record::interval::{Times, reason};

    pub use crate::compat::live::{Ended, Interval, Reasons};
}

/// Judges limits on operations and elections. `evaluation` judges all others in the same way, after it has analysed the
/// faults.
pub mod limit {
    pub use loadgen_judge::limits::MAX_STALLED_SHARE;
    pub use loadgen_record::limit::{
        CONTENDED_PERCENT, LATEST_MS, LimitReport, MIN_STALL_MS, PROBE_PERIOD, Range, Resource, Stall,
        own_load, without_majority,
    };

    pub use crate::compat::limit::{
        Exclusions, Judged, Measured, Population, Recordings, Stalls, decide, elections, unstalled_elections,
    };
}

/// Starts and stops the nodes of a run, and disturbs them and their links.
pub mod cluster {
    pub use loadgen_cli::node as child;
    pub use loadgen_cluster::{
        ClockControl, Cluster, Containers, Crash, Description, DiskControl, Driver, DriverError,
        DriverFuture, FIRST_DATABASE, FIRST_PEER, FirstRun, Host, LinkControl, LinkNeeds, MachineControl,
        NodeControl, NodeLimits, NodeState, NodeStates, Server, SlowDisk, WrongClock, process_name,
    };
    pub use loadgen_drivers::{ServerOptions, ServerProcesses};
    pub use loadgen_run::start_cluster as start;
    pub use loadgen_veil::{
        PeerOptions, PeerProcesses, ProcessCluster, SimulatedCluster, StartOptions, first_panic,
        in_simulation,
    };

    pub use crate::compat::cluster::DockerCluster;
    #[doc(hidden)]
    pub use crate::deprecated::cluster::{
        ClusterError, Detours, Doing, OUTSIDE, Outside, Security, in_a_world,
    };
}

/// Systems other than Veil, under the same load and the same faults.
pub mod systems {
    pub use loadgen_run::{Started, SystemOptions, start_servers as start};
    pub use loadgen_systems::{AttemptError, Held, Store, StoreClient, SystemError, connect};
}

// The modules below also have names of earlier releases. These are hidden.

/// The `loadgen` program, and the parts that it shares with the `evaluation` program.
pub mod cli {
    pub use loadgen_cli::{
        Cli, Failure, Recorded, Reseed, ShellCommand, WatchArgs, end_on_signals, main, node,
    };

    pub use crate::compat::cli::{RunArgs, ScenarioArgs, execute, run_scenario, simulate};

    #[doc(hidden)]
    pub use crate::deprecated::cli::play;
}

/// The faults that a scenario can inject.
pub mod fault {
    pub use loadgen_scenario::fault::{
        Bridge, Clock, Cut, Dice, Direction, DiskError, DiskFull, DiskHang, Flapping, Halves, Healthy,
        Ignore, Kill, Link, OneWay, Partition, Pause, Period, PowerCut, Reach, Replace, Restart, Setting,
        Settings, Share, Speed, Stall, Stop, Throttle, Upgrade, table,
    };

    pub use crate::compat::{
        definition::{Definition, Effect, FaultError, FaultFuture},
        fault::{BitRot, FaultKind},
    };

    #[doc(hidden)]
    pub use crate::deprecated::fault::{FaultLog, inject_all};
}

/// A load generator.
pub mod generator {
    pub use loadgen_workload::generator::{
        CONNECTIONS, Counts, GenerateError, InProcess, MessageReader, MessageWriter, Order, Processes,
        REPORT_PERIOD, SetUpError, TalkError, Task, child, fire, serve, wait_for_leader,
    };

    pub use crate::compat::live::Report;

    #[doc(hidden)]
    pub use crate::deprecated::generator::{Behind, Hearing, Launched, Launcher, Speaking};

    /// A clock that all processes of a machine share.
    pub mod clock {
        pub use loadgen_workload::generator::clock::{ClockMismatch, instant_of, machine_ns};

        #[doc(hidden)]
        pub use crate::deprecated::generator::clock::ForeignClock;
    }
}

/// The live view of a run.
pub mod live {
    pub use loadgen_run::live::DisplayMode;

    pub use crate::compat::live::{Display, Model, Observation, Outlook};

    #[doc(hidden)]
    pub use crate::deprecated::live::Shown;
}

/// The run directory.
pub mod record {
    pub use loadgen_record::{
        Call, Containers, Counted, Event, EventKind, FIRST_PEER, GrantState, GroupState, HistoryCount,
        ImageState, InboxState, Listing, MAX_NODES, MAX_REASON, MAX_TIME_NS, MAX_TIME_S, Machine,
        MachineMetric, MachineSample, Manifest, NodeLimits, NodeManifest, NodeReadback, NodeSample, Outcome,
        Readback, RecordError, Reply, STAGES, Social, StageSample, calls, file, formats, is_running, merge,
        process_name, quantity, read_events, read_machine_samples, read_node_samples, read_stage_samples,
        statistics, untrusted, write_events, write_machine_samples, write_node_samples, write_stage_samples,
    };

    pub use crate::{
        compat::record::{
            EncodedRecords, HistoryReader, HistoryRecord, HistoryWriter, LatencyLine, LatencyLines,
            LatencyLog, Operation, Operations,
        },
        interval, limit,
    };

    #[doc(hidden)]
    pub use crate::deprecated::record::{Record, foreign};
}

/// Carries out a scenario, and records it.
pub mod run {

    pub use loadgen_run::{
        Finished, GeneratorError, RunError, Started, SystemOptions, WatchOptions, describe_machine,
        is_running, make_folder, observe, start_cluster, start_servers,
    };

    pub use crate::{
        cli,
        compat::run::{Pool, RunOptions, Tally, run},
        injection, live,
    };

    #[doc(hidden)]
    pub use crate::deprecated::run::Team;
}

/// What happens in a run, and when.
pub mod scenario {
    pub use loadgen_scenario::{
        Arrival, Comparison, Database, Distance, Driver, Edit, EtcdRead, EtcdSettings, FailoverFigure,
        GaleraSettings, HistoryCheck, Host, Images, Implied, LimitError, MariaDbFlush, MariaDbSettings,
        MariaDbUpdate, NodeLimits, NodePrograms, OperationKind, Origin, OutcomeKind, ScenarioChange,
        ScenarioError, SlowDisk, SplitError, Stage, System, When, Window, history_checks,
    };

    pub use crate::{
        compat::{
            fault::{Chaos, Fault, Target},
            scenario::{Cluster, Combination, Experiment, Limit, Load, Metric, Pass, Scenario, ScenarioText},
        },
        fault,
    };

    /// A system that the scenario itself describes: `[node]`, `[client]`, `[workload]` and `[vars]`.
    pub mod custom {
        pub use loadgen_scenario::{
            Custom,
            client::{Client, Driving, Request, Response, Route},
            node::{Address, Node, Source},
            template::{Template, TemplateError, render_command},
            workload::{Answer, Model, Workload},
        };
    }

    #[doc(hidden)]
    pub use crate::deprecated::scenario::{Cut, Direction, FaultKind, Reach};
}

/// The operations of simulated users.
pub mod workload {
    pub use loadgen_workload::{AnyOperation, Done, Names, Operation, Planned, Register, WorkloadState};

    pub use crate::{
        arrival,
        compat::run::{Operations, Plan},
        generator,
    };

    #[doc(hidden)]
    pub use crate::deprecated::workload::{NoSuchPart, Part, Prepared, World};
}
