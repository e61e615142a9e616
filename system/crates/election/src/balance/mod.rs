//! Decides which node does the next piece of work. Pure.

mod health;
mod policy;
mod request;
mod tasks;
mod workers;

pub use self::{
    health::HealthSample,
    policy::{Candidate, Policy, PolicyName},
    request::{AVOID_MAX, ENDED_MAX, TaskAnswer, TaskRequest},
    tasks::{TaskCounts, TaskRecord, TaskState, TaskTable},
    workers::Workers,
};
