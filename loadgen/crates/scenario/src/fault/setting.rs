//! Settings of faults: each is read from a scenario, written into one, and drawn by chaos.

use rand::{Rng, RngExt as _};

use crate::{
    document::{Invalid, Item, quoted},
    keys::{
        Key, ToToml,
        format::{Format, choice},
    },
};

/// The settings of a fault with their keys.
pub type Settings<'a> = Vec<(&'static str, Box<dyn Setting + 'a>)>;

/// The settings of these keys.
pub fn settings(keys: Vec<FaultKey<'_>>) -> Settings<'_> {
    keys.into_iter().map(|FaultKey { key, setting }| (key.name, setting)).collect()
}

/// A setting of a fault: how scenarios write its value, and how chaos draws one.
pub trait Setting {
    /// Takes the value from a scenario.
    ///
    /// # Errors
    /// If the value is invalid. The setting then keeps its old value.
    fn read(&mut self, item: &Item) -> Result<(), Invalid>;

    /// The value in the syntax of scenarios; `None` if it is left out.
    fn write(&self) -> Option<String>;

    /// Draws a value. If it depends on other settings, [`Definition::draw`](super::Definition::draw) draws all of them
    /// together.
    fn draw(&mut self, _: &mut Dice) {}
}

impl<T: Setting> Setting for &mut T {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        (**self).read(item)
    }

    fn write(&self) -> Option<String> {
        (**self).write()
    }

    fn draw(&mut self, dice: &mut Dice) {
        (**self).draw(dice);
    }
}

/// A key of `[[fault]]` that a fault declares, with the setting that holds its value. If a file leaves the key out, the
/// setting keeps its value from the fault's `Default`. The reference shows that value, unless the format names one.
pub struct FaultKey<'a> {
    pub(super) key: Key,
    pub(super) setting: Box<dyn Setting + 'a>,
}

impl<'a> FaultKey<'a> {
    /// A plain field, which the format reads.
    pub(super) fn field<T: ToToml + 'static>(
        name: &'static str,
        value: &'a mut T,
        format: Format<T>,
        about: &str,
    ) -> Self {
        let key = format.key(name, about);
        Self { key: key.clone(), setting: Box::new(Field { key, value, format }) }
    }

    /// A setting that reads, writes and draws itself.
    pub(super) fn new<T: 'static>(
        name: &'static str,
        setting: impl Setting + 'a,
        format: Format<T>,
        about: &str,
    ) -> Self {
        Self { key: format.key(name, about), setting: Box::new(setting) }
    }
}

struct Field<'a, T> {
    key: Key,
    value: &'a mut T,
    format: Format<T>,
}

impl<T: ToToml> Setting for Field<'_, T> {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self.value = (self.format.read)(item)?;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        self.key.write(self.value)
    }
}

/// The random numbers from which the settings of a fault are drawn.
pub struct Dice<'a> {
    rng: &'a mut dyn Rng,
    /// Always drawn first, even if the fault does not cut links, so that the same seed gives the same schedule.
    pub(super) cut: Cut,
    /// The size of the cluster, for settings that name nodes.
    pub(crate) nodes: u32,
    /// Rules out the settings that only a simulation supports.
    pub(crate) has_real_nodes: bool,
    /// Whether the clients are part of the system.
    pub(crate) includes_clients: bool,
}

impl<'a> Dice<'a> {
    /// Starts drawing the settings of the next fault.
    pub fn new(rng: &'a mut dyn Rng) -> Self {
        let cut = Cut::ALL[rng.random_range(0..Cut::ALL.len())];
        Self { rng, cut, nodes: 0, has_real_nodes: false, includes_clients: false }
    }

    /// One of these values, all equally likely.
    pub(super) fn among<T: Copy, const N: usize>(&mut self, values: [T; N]) -> T {
        values[self.below(N)]
    }

    /// A number below `count`, all equally likely.
    pub(super) fn below(&mut self, count: usize) -> usize {
        self.rng.random_range(0..count)
    }
}

/// How a link is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Cut {
    /// Like a pulled cable: connections stay open, and nothing arrives.
    #[default]
    Silent,
    /// Like a firewall that rejects packets: open and new connections are reset.
    Reset,
}

impl Cut {
    /// All values, in the order in which messages list them.
    pub const ALL: [Self; 2] = [Self::Silent, Self::Reset];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Silent => "silent",
            Self::Reset => "reset",
        }
    }

    pub(super) fn key(&mut self) -> FaultKey<'_> {
        FaultKey::new("cut", self, choice(&Self::ALL, Self::name), "how links are [cut](scenarios.md#cuts)")
    }
}

impl Setting for Cut {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self = item.choice(&Self::ALL.map(|cut| (cut.name(), cut)))?;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        Some(quoted(self.name()))
    }

    fn draw(&mut self, dice: &mut Dice) {
        *self = dice.cut;
    }
}
