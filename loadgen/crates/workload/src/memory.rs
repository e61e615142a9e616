//! What simulated users remember from one operation to the next. Each kind of operation stores its own type here, so
//! that the workload state need not know these types.

use std::{
    any::{Any, TypeId},
    collections::HashMap,
    sync::Arc,
};

use parking_lot::{Mutex, RwLock};

/// One value of every type that was requested.
#[derive(Default)]
pub(crate) struct Memory(RwLock<HashMap<TypeId, Arc<dyn Any + Send + Sync>>>);

impl Memory {
    /// The value of this type. Its initial value is the default.
    pub(crate) fn of<T: Default + Send + 'static>(&self) -> Arc<Mutex<T>> {
        let id = TypeId::of::<T>();
        let known = self.0.read().get(&id).cloned();
        let value = known.unwrap_or_else(|| {
            self.0.write().entry(id).or_insert_with(|| Arc::new(Mutex::new(T::default()))).clone()
        });
        value.downcast().expect("every value is kept under its own type")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_has_one_value() {
        let memory = Memory::default();
        *memory.of::<u32>().lock() += 3;
        memory.of::<String>().lock().push('x');
        assert_eq!((*memory.of::<u32>().lock(), memory.of::<String>().lock().as_str()), (3, "x"));
    }
}
