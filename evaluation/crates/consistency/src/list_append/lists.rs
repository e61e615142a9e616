//! Reads the transactions of a history, and collects the versions of each list that they saw.

use std::collections::HashMap;

use serde_json::Value;

use crate::{
    CheckError,
    history::{NONE, Op},
    object::Object,
    value::{Atom, Atoms, Interner, elements, show},
};

const SHAPE: &str = r#"a transaction is a list of ["append", key, element] and ["r", key, list]"#;

/// One element that a transaction appended, or tried to.
pub(super) struct Append {
    pub transaction: u32,
    pub key: u32,
    pub element: Atom,
    /// The append of the same transaction to the same key before this one, or [`NONE`].
    pub previous: u32,
    /// Whether the transaction appends no more to the key.
    pub is_final: bool,
    /// The first version that ends with it, or [`NONE`].
    pub version: u32,
}

/// A list that was read, or a prefix of one. The versions of a key form a tree, which in a correct system is one path.
pub(super) struct Version {
    pub key: u32,
    /// The version without the last element, or [`NONE`] for the empty list.
    pub parent: u32,
    /// The first version that was seen to extend it, or [`NONE`].
    pub child: u32,
    pub length: u32,
    pub element: Atom,
    /// The append of that element, or [`NONE`].
    pub append: u32,
    /// The first transaction whose read begins with it.
    pub witness: u32,
}

/// A read by a committed transaction.
pub(super) struct Read {
    pub transaction: u32,
    pub version: u32,
    /// The last append of the transaction to the key before the read, or [`NONE`].
    pub own: u32,
    /// Its first append to the key after the read, or [`NONE`].
    pub next: u32,
    /// Its last read of the key before this one, or [`NONE`].
    pub earlier: u32,
}

/// All that the transactions did. They are numbered in the order of their invocations.
#[derive(Default)]
pub(super) struct Lists {
    pub atoms: Atoms,
    pub keys: Interner<Atom>,
    /// The empty version of each key.
    pub roots: Vec<u32>,
    pub appends: Vec<Append>,
    /// Each comes after its parent.
    pub versions: Vec<Version>,
    pub reads: Vec<Read>,
    /// The children of versions, other than the first ones.
    forks: HashMap<(u32, Atom), u32>,
    appended: HashMap<(u32, Atom), u32>,
}

/// A micro-operation: whether it appends, its key, and its element or list.
fn step(value: &Value, is_invocation: bool) -> Option<(bool, &Value, &Value)> {
    match value.as_array()?.as_slice() {
        [f, key, element] if f == "append" => Some((true, key, element)),
        [f, key, list] if f == "r" || f == "read" => Some((false, key, list)),
        [f, key] if f == "r" && is_invocation => Some((false, key, &Value::Null)),
        _ => None,
    }
}

impl Lists {
    pub fn of(object: &Object) -> Result<Self, CheckError> {
        let mut lists = Self::default();
        for (transaction, op) in object.ops.iter().enumerate() {
            lists.add(object, op, transaction as u32).map_err(|problem| object.error(op, problem))?;
        }
        for (number, version) in lists.versions.iter_mut().enumerate().filter(|(_, one)| one.parent != NONE) {
            if let Some(&append) = lists.appended.get(&(version.key, version.element)) {
                version.append = append;
                let first = &mut lists.appends[append as usize].version;
                *first = (*first).min(number as u32);
            } else {
                let fits = lists.atoms.expect_written_type(&lists.atoms.value(version.element));
                fits.map_err(|problem| object.error(object.ops[version.witness as usize], problem))?;
            }
        }
        lists.appended = HashMap::new();
        Ok(lists)
    }

    fn add(&mut self, object: &Object, op: &Op, transaction: u32) -> Result<(), String> {
        let (asked, result) = (object.history.argument(op), object.history.result(op));
        let steps = result.as_array().ok_or(SHAPE)?;
        let asked = asked.as_array().unwrap_or(steps);
        // The last append and the last read of each key.
        let mut last = HashMap::<u32, (u32, u32)>::new();
        let differs = "the result must repeat the micro-operations of the invocation";
        if asked.len() != steps.len() {
            return Err(differs.to_owned());
        }
        for (asked, done) in asked.iter().zip(steps) {
            let (asked, (appends, key, value)) =
                step(asked, true).zip(step(done, !op.is_ok())).ok_or(SHAPE)?;
            let mut same = |one, other| self.atoms.of(one) == self.atoms.of(other);
            if asked.0 != appends || !same(asked.1, key) || (appends && !same(asked.2, value)) {
                return Err(differs.to_owned());
            }
            let number = self.key(key);
            let (own, earlier) = last.entry(number).or_insert((NONE, NONE));
            if appends {
                let (element, append) = (self.atoms.written(value), self.appends.len() as u32);
                if self.appended.insert((number, element), append).is_some() {
                    return Err(format!(
                        "elements must be unique, but {} is appended to key {} again",
                        show(value),
                        show(key)
                    ));
                }
                if let Some(previous) = self.appends.get_mut(*own as usize) {
                    previous.is_final = false;
                }
                if let Some(read) = self.reads.get_mut(*earlier as usize) {
                    read.next = read.next.min(append);
                }
                let previous = std::mem::replace(own, append);
                self.appends.push(Append {
                    transaction,
                    key: number,
                    element,
                    previous,
                    is_final: true,
                    version: NONE,
                });
            } else if op.is_ok() {
                let list = elements(value).ok_or("a read must return a list, or null for an empty one")?;
                let root = self.roots[number as usize];
                let version =
                    list.iter().fold(root, |parent, element| self.extend(parent, element, transaction));
                let earlier = std::mem::replace(earlier, self.reads.len() as u32);
                self.reads.push(Read { transaction, version, own: *own, next: NONE, earlier });
            }
        }
        Ok(())
    }

    fn key(&mut self, key: &Value) -> u32 {
        let element = self.atoms.of(key);
        let key = self.keys.number(&element);
        if key as usize == self.roots.len() {
            self.roots.push(self.versions.len() as u32);
            let root =
                Version { key, parent: NONE, child: NONE, length: 0, element, append: NONE, witness: NONE };
            self.versions.push(root);
        }
        key
    }

    /// The version with one more element.
    fn extend(&mut self, parent: u32, element: &Value, witness: u32) -> u32 {
        let (element, new) = (self.atoms.of(element), self.versions.len() as u32);
        let Version { key, child, length, .. } = *self.version(parent);
        if child == NONE {
            self.versions[parent as usize].child = new;
        } else if self.version(child).element == element {
            return child;
        } else {
            let fork = *self.forks.entry((parent, element)).or_insert(new);
            if fork != new {
                return fork;
            }
        }
        self.versions.push(Version {
            key,
            parent,
            child: NONE,
            length: length + 1,
            element,
            append: NONE,
            witness,
        });
        new
    }

    pub fn version(&self, number: u32) -> &Version {
        &self.versions[number as usize]
    }

    /// The append with this number, unless that is [`NONE`].
    pub fn append(&self, number: u32) -> Option<&Append> {
        self.appends.get(number as usize)
    }

    /// `key 3`.
    pub fn show_key(&self, key: u32) -> String {
        format!("key {}", self.atoms.show(self.keys.all[key as usize]))
    }
}
