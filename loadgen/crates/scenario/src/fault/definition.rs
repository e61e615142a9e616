//! The definition of a fault.

use std::fmt::Debug;

use super::{Effect, FaultKey, Properties, Site, setting::Dice};
use crate::{Cluster, Member};

/// Each fault has a file of its own, with a type for its settings that implements this trait.
pub trait Definition: Debug + Send + Sync {
    /// Its name, and all else that other code may ask about it.
    fn properties(&self) -> Properties;

    /// Its effect on one of its targets.
    fn effect(&self, site: &Site) -> Box<dyn Effect>;

    /// Declares its settings, in the order in which they are written.
    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        Vec::new()
    }

    /// Draws the settings at random.
    fn draw(&mut self, dice: &mut Dice) {
        self.keys().iter_mut().for_each(|key| key.setting.draw(dice));
    }

    /// Completes the settings that were read for this cluster, or says what is wrong, and what is expected.
    fn resolve(&mut self, _: &Cluster) -> Result<(), (String, String)> {
        Ok(())
    }

    /// Its targets in a cluster of this size, if it takes no `target`.
    fn own_targets(&self, _nodes: u32) -> Option<Vec<Member>> {
        None
    }

    /// The nodes and services that its settings name. A run checks that they exist.
    fn names(&self) -> Vec<&str> {
        Vec::new()
    }
}
