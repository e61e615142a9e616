//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].
//!
//! This crate is the `loadgen` program, and a facade over the crates in `crates/`.

#![allow(deprecated, reason = "the names of earlier releases are defined and exported here")]

#[doc(hidden)]
mod deprecated;

pub use loadgen_cluster::{access, link, pool};
pub use loadgen_console::{self as say, signals};
pub use loadgen_peer as peer;
pub use loadgen_photos as photos;
pub use loadgen_record::{calls, interval, limit, quantity, statistics};
pub use loadgen_run::{injection, observe};
pub use loadgen_scenario::history_checks;
pub use loadgen_workload::arrival;

/// Starts and stops the nodes of a run, and disturbs them and their links.
pub mod cluster {
    pub use loadgen_cluster::{
        ClockControl, Cluster, Containers, Description, DiskControl, Driver, DriverError, DriverFuture,
        FIRST_DATABASE, FIRST_PEER, FirstRun, Host, LinkControl, LinkNeeds, MachineControl, NodeControl,
        NodeLimits, NodeState, NodeStates, Server, SlowDisk, StartOptions, WrongClock, process_name,
    };
    pub use loadgen_docker::DockerCluster;
    pub use loadgen_drivers::{
        PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses, SimulatedCluster,
        first_panic, in_simulation,
    };
    pub use loadgen_run::{cli::node as child, start_cluster as start};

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

// The modules below also have names of earlier releases. These, and internal names that a release exported, are hidden.

/// The `loadgen` program, and the parts that it shares with the `evaluation` program.
pub mod cli {
    pub use loadgen_run::cli::{
        Cli, Failure, Recorded, Reseed, RunArgs, ScenarioArgs, ShellCommand, WatchArgs, end_on_signals,
        execute, main, node, run_scenario, simulate,
    };
    #[doc(hidden)]
    pub use loadgen_run::cli::{LONG_VERSION, examples, trial};

    #[doc(hidden)]
    pub use crate::deprecated::cli::play;
}

/// The faults that a scenario can inject.
pub mod fault {
    pub use loadgen_scenario::fault::{
        BitRot, Bridge, Clock, Cut, Definition, Dice, Direction, DiskError, DiskFull, DiskHang, Effect,
        FaultError, FaultFuture, FaultKind, Flapping, Halves, Healthy, Ignore, Kill, Link, OneWay, Partition,
        Pause, Period, PowerCut, Reach, Replace, Restart, Setting, Settings, Share, Speed, Stall, Stop,
        Throttle, Upgrade, table,
    };

    #[doc(hidden)]
    pub use crate::deprecated::fault::{FaultLog, inject_all};
}

/// A load generator.
pub mod generator {
    pub use loadgen_workload::generator::{
        CONNECTIONS, Counts, GenerateError, InProcess, MessageReader, MessageWriter, Order, Processes,
        REPORT_PERIOD, Report, SetUpError, TalkError, Task, child, fire, serve, wait_for_leader,
    };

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
    pub use loadgen_run::live::{Display, DisplayMode, Model, Observation, Outlook};

    #[doc(hidden)]
    pub use crate::deprecated::live::Shown;
}

/// The run directory.
pub mod record {
    pub use loadgen_record::{
        Call, Containers, Counted, EncodedRecords, Event, EventKind, FIRST_PEER, GrantState, GroupState,
        HistoryCount, HistoryReader, HistoryRecord, HistoryWriter, ImageState, InboxState, LatencyLine,
        LatencyLines, LatencyLog, Listing, MAX_NODES, MAX_REASON, MAX_TIME_NS, MAX_TIME_S, Machine,
        MachineMetric, MachineSample, Manifest, NodeLimits, NodeManifest, NodeReadback, NodeSample,
        Operation, Operations, Outcome, Readback, RecordError, Reply, STAGES, Social, StageSample, calls,
        file, formats, interval, is_running, limit, merge, process_name, quantity, read_events,
        read_machine_samples, read_node_samples, read_stage_samples, statistics, untrusted, write_events,
        write_machine_samples, write_node_samples, write_stage_samples,
    };

    #[doc(hidden)]
    pub use crate::deprecated::record::{Record, foreign};
}

/// Carries out a scenario, and records it.
pub mod run {
    #[doc(hidden)]
    pub use loadgen_run::deprecated;
    pub use loadgen_run::{
        Finished, GeneratorError, Pool, RunError, RunOptions, Started, SystemOptions, Tally, WatchOptions,
        cli, describe_machine, injection, is_running, live, make_folder, observe, run, start_cluster,
        start_servers,
    };

    #[doc(hidden)]
    pub use crate::deprecated::run::Team;
}

/// What happens in a run, and when.
pub mod scenario {
    pub use loadgen_scenario::{
        Arrival, Chaos, Cluster, Combination, Comparison, Database, Distance, Driver, Edit, EtcdRead,
        EtcdSettings, Experiment, FailoverFigure, Fault, GaleraSettings, HistoryCheck, Host, Images, Implied,
        Limit, LimitError, Load, MariaDbFlush, MariaDbSettings, MariaDbUpdate, Metric, NodeLimits,
        NodePrograms, OperationKind, Origin, OutcomeKind, Pass, Scenario, ScenarioChange, ScenarioError,
        ScenarioText, SlowDisk, SplitError, Stage, System, Target, When, Window, custom, fault,
        history_checks,
    };
    #[doc(hidden)]
    pub use loadgen_scenario::{is_time, keys, operations, random};

    #[doc(hidden)]
    pub use crate::deprecated::scenario::{Cut, Direction, FaultKind, Reach};
}

/// The operations of simulated users.
pub mod workload {
    pub use loadgen_workload::{
        AnyOperation, Done, Names, Operation, Operations, Plan, Planned, Register, WorkloadState, arrival,
        generator,
    };
    #[doc(hidden)]
    pub use loadgen_workload::{deprecated, population, standard, without_words};

    #[doc(hidden)]
    pub use crate::deprecated::workload::{NoSuchPart, Part, Prepared, World};
}
