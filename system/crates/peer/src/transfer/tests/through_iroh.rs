//! A transfer between two endpoints of iroh on this machine, without relays.

use veil_env::network::{
    Listener as _,
    iroh::{IrohListener, Relay, dial},
};

use super::*;

/// The owner's peer, reached through iroh.
struct ThroughIroh {
    address: String,
    /// The user who should answer.
    expected: PublicKey,
}

impl Source for ThroughIroh {
    fn name(&self) -> &str {
        &self.address
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        Box::pin(async {
            let stream = dial(&self.address).await?;
            let stream = connect(stream, &KeyPair::from_seed([2; 32]), &self.expected).await?;
            Connection::open(stream, TIMEOUT).await
        })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_goes_through_iroh_and_only_from_the_right_user() {
    let scene = Scene::large();
    let mut listener = IrohListener::open("127.0.0.1:0".parse().unwrap(), &Relay::None).await.unwrap();
    let address = listener.address(&[]).unwrap();
    assert!(address.starts_with("iroh:") && address.contains("@127.0.0.1:"), "{address}");
    let (live_library, endpoint) = (OneFile(Ok(scene.holding.clone())), listener.clone());
    tokio::spawn(async move {
        while let Ok((opening, _)) = listener.accept().await {
            let (stream, _) = opening.await.unwrap();
            // A caller that expects another user disconnects.
            if let Ok((stream, caller)) = accept(stream, &owner()).await {
                let _ = serve(stream, caller, &live_library, &Serving::default()).await;
            }
        }
    });
    let source =
        |expected| -> [Arc<dyn Source>; 1] { [Arc::new(ThroughIroh { address: address.clone(), expected })] };
    let refused = scene.fetch(&source(caller())).await.unwrap_err();
    let FetchError::NoSource { failures, .. } = refused else { panic!("{refused}") };
    let [Failure { error: SourceError::Link(LinkError::OtherKey(other)), .. }] = &failures[..] else {
        panic!("{failures:?}")
    };
    assert_eq!(*other, OtherKey { found: owner().public(), expected: caller() });
    let fetched = scene.fetch(&source(owner().public())).await.unwrap();
    assert!(fetched.failures.is_empty(), "{:?}", fetched.failures);
    scene.take();
    endpoint.close().await;
}
