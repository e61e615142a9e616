//! Signals between peers, which the leader passes on. Older nodes [refuse](crate::ClientError::needs_upgrade) them.

use std::time::Duration;

use veil_directory::extension::Extended;
use veil_types::ImageId;
use veil_wire::client::{
    NEWS_TIMEOUT_MS, Reply, Unexpected,
    extension::{ExtensionRequest, unpack_value},
    rendezvous::{CallBack, Poll, Recipient, RendezvousRequest, Signal},
};

use crate::{Call, Client};

impl Client {
    /// See [`RendezvousRequest::AwaitSignals`].
    #[doc(hidden)]
    pub fn await_signals(&self, poll: Poll) -> Call<'_, Vec<Signal>> {
        let signals = Call::new(self, move |terms| async move {
            let asked = self.rendezvous(RendezvousRequest::AwaitSignals(poll), unpack_value::<Vec<Signal>>);
            self.inner.unless_silent(asked.on(terms).into_future()).await
        });
        signals.timeout(Duration::from_millis(2 * NEWS_TIMEOUT_MS))
    }

    /// See [`RendezvousRequest::CallBack`].
    #[doc(hidden)]
    pub fn call_back(&self, call: CallBack) -> Call<'_, bool> {
        self.rendezvous(RendezvousRequest::CallBack(call), unpack_value)
    }

    /// See [`RendezvousRequest::Recipients`]. The flag is the same as for [`online`](Self::online).
    #[doc(hidden)]
    pub fn recipients(&self, images: Vec<ImageId>) -> Call<'_, (Vec<Vec<Recipient>>, bool)> {
        self.rendezvous(RendezvousRequest::Recipients(images), unpack_value)
    }

    fn rendezvous<T: 'static>(
        &self,
        request: RendezvousRequest,
        unpack: fn(&Reply) -> Result<T, Unexpected>,
    ) -> Call<'_, T> {
        let request = Extended::Extension(ExtensionRequest::Rendezvous(Box::new(request)));
        Call::new(self, move |terms| async move { Ok(unpack(&self.send(request, terms.deadline).await?)?) })
    }
}
