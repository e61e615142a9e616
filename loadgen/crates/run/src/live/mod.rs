//! The live view of a run. A [`Model`] collects observations, and is shown on a terminal, in lines, or as metrics.

mod display;
mod metrics;
mod model;
mod outlook;
mod screen;
#[cfg(test)]
mod tests;
mod view;

pub use self::{
    display::{Display, DisplayMode},
    model::{Model, Observation},
    outlook::Outlook,
};
