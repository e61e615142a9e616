//! Signals and inventories of peers, which the leader passes on.

use std::time::Duration;

use veil_crypto::identity::SessionId;
use veil_types::ImageId;
use veil_wire::client::{
    NEWS_TIMEOUT_MS, Reply, Request, Unexpected,
    extension::{ExtensionRequest, unpack_value},
    inventory::{InventoryRequest, Recoverable, Summary, Update, Updated},
    rendezvous::{CallBack, Poll, Recipient, RendezvousRequest, Signal},
};

use crate::{Call, Client};

impl Client {
    /// See [`RendezvousRequest::AwaitSignals`].
    pub fn await_signals(&self, poll: Poll) -> Call<'_, Vec<Signal>> {
        let signals = Call::new(self, move |terms| async move {
            let asked = self.packed(RendezvousRequest::AwaitSignals(poll), unpack_value::<Vec<Signal>>);
            self.inner.unless_silent(asked.on(terms).into_future()).await
        });
        signals.timeout(Duration::from_millis(2 * NEWS_TIMEOUT_MS))
    }

    /// See [`RendezvousRequest::CallBack`].
    pub fn call_back(&self, call: CallBack) -> Call<'_, bool> {
        self.packed(RendezvousRequest::CallBack(call), unpack_value)
    }

    /// See [`RendezvousRequest::Recipients`]. The flag is the same as for [`online`](Self::online).
    pub fn recipients(&self, images: Vec<ImageId>) -> Call<'_, (Vec<Vec<Recipient>>, bool)> {
        self.packed(RendezvousRequest::Recipients(images), unpack_value)
    }

    /// See [`InventoryRequest::Update`].
    pub fn update_inventory(&self, update: Update) -> Call<'_, Updated> {
        self.packed(InventoryRequest::Update(update), unpack_value)
    }

    /// See [`InventoryRequest::List`].
    pub fn inventories(&self) -> Call<'_, Vec<Summary>> {
        self.packed(InventoryRequest::List, unpack_value)
    }

    /// See [`InventoryRequest::Intact`].
    pub fn intact_copies(&self, holder: SessionId, after: Option<ImageId>) -> Call<'_, Vec<ImageId>> {
        self.packed(InventoryRequest::Intact(holder, after), unpack_value)
    }

    /// See [`InventoryRequest::Recoverable`].
    pub fn recoverable(&self, holder: SessionId, after: Option<ImageId>) -> Call<'_, Vec<Recoverable>> {
        self.packed(InventoryRequest::Recoverable(holder, after), unpack_value)
    }

    fn packed<T: 'static>(
        &self,
        request: impl Into<ExtensionRequest>,
        unpack: fn(&Reply) -> Result<T, Unexpected>,
    ) -> Call<'_, T> {
        let request = Request::Extension(request.into());
        Call::new(
            self,
            move |terms| async move { Ok(unpack(&self.ask_leader(request, terms.deadline).await?)?) },
        )
    }
}
