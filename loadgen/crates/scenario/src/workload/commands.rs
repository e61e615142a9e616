//! The keys of `[workload]` for the workload `commands`.

use std::{path::PathBuf, time::Duration};

use crate::{
    document::{Invalid, Section},
    keys::{format::*, table},
    template::{Template, command},
};

table! {
    CommandKeys "workload" "`[workload]`" {
        /// `commands`: a program that runs again and again; [Test commands](../testing/commands.md) explains these keys
        command: Option<Vec<Template>> = command().optional();
        /// `commands`: instead, a folder of executables
        folder: Option<PathBuf> = path("the path of a folder").optional().by_default("that of the images");
        /// `commands`: the subfolder whose commands run
        template: Option<String> = string("the name of a folder").optional().by_default("chosen by the seed");
        /// `commands`: the Compose service that has the command or the folder
        service: Option<String> = string("the name of a service").optional();
        /// `commands`: a program that runs once, before the others and before any fault
        setup: Option<Vec<Template>> = command().optional();
        /// `commands`: whether they wait until a member reports `setup_complete`
        wait_for_setup: Option<bool> = flag().optional().by_default("if they are found in images");
        /// `commands`: how many run at a time, up to 256
        concurrency: Option<u32> = count(1..=256).optional().by_default("1 for a command, 4 for a folder");
        /// `commands`: what a non-zero exit during a fault does to the run
        exit_during_fault: Option<bool> = named([("fail", false), ("ignore", true)]).optional()
            .by_default("`fail` for names with a prefix");
        /// `commands`: how long the system gets after the last heal, before `finally_` commands run
        recovery: Duration = duration().or("15s");
        /// `commands`: how long they may go on after the last heal, before they are killed
        grace: Duration = duration().or("30s");
        /// `commands`: how long one execution may take
        timeout: Duration = positive_duration().or("10m");
    }
}

/// The programs that are the workload.
#[derive(Debug, Clone, PartialEq)]
pub struct Commands {
    /// The only one.
    pub command: Option<Vec<Template>>,
    /// Instead, their folder. Without either, they are in the images.
    pub folder: Option<PathBuf>,
    /// The subfolder that is used.
    pub template: Option<String>,
    /// The service that has them.
    pub service: Option<String>,
    /// What runs first.
    pub setup: Option<Vec<Template>>,
    /// Further environment variables.
    pub env: Vec<(String, Template)>,
    /// Whether they wait for `setup_complete`.
    pub waits_for_setup: bool,
    /// How many drivers run at a time.
    pub concurrency: u32,
    /// Whether they may fail during a fault, if the scenario says so.
    pub may_fail: Option<bool>,
    /// How long the system gets after the last heal, before `finally_` commands run.
    pub recovery: Duration,
    /// How long they may go on after the load.
    pub grace: Duration,
    /// How long one execution may take.
    pub timeout: Duration,
}

impl Commands {
    pub(crate) fn read(
        workload: &Section,
        env: Vec<(String, Template)>,
        has_images: bool,
    ) -> Result<Self, Invalid> {
        let keys = CommandKeys(workload.clone());
        let (command, folder) = (keys.command()?, keys.folder()?);
        if let Some(item) = keys.get("folder").or(keys.get("template")).filter(|_| command.is_some()) {
            return Err(item.invalid("cannot be combined with workload.command", "one or the other"));
        }
        let are_in_images = command.is_none() && folder.is_none();
        if are_in_images && !has_images {
            return Err(keys.invalid(
                "command",
                "missing",
                "a command such as [\"pytest\"], or workload.folder",
            ));
        }
        Ok(Self {
            template: keys.template()?,
            service: keys.service()?,
            setup: keys.setup()?,
            env,
            waits_for_setup: keys.wait_for_setup()?.unwrap_or(are_in_images),
            concurrency: keys.concurrency()?.unwrap_or(if command.is_some() { 1 } else { 4 }),
            may_fail: keys.exit_during_fault()?,
            recovery: keys.recovery()?,
            grace: keys.grace()?,
            timeout: keys.timeout()?,
            command,
            folder,
        })
    }
}
