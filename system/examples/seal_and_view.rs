//! Anna seals a picture for Ben, who may view it once.
//!
//! ```sh
//! veil dev                # in another terminal; run the line that begins with "export" here
//! cargo run --example seal_and_view -- photo.png
//! ```

use std::collections::BTreeMap;

use anyhow::Context;
use veil::{
    client::{AuthorityCertificate, Client, ClientError, Credential, NewSession, Trust},
    directory::Refusal,
    env::Entropy,
    identity::KeyPair,
    seal::{SealedFile, without_location},
    types::UserName,
};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let photo = std::env::args().nth(1).context("which picture? Name a PNG or JPEG file")?;
    let photo = std::fs::read(&photo).context(photo)?;
    let nodes = std::env::var("VEIL_NODES").context("VEIL_NODES: the addresses of the nodes")?;
    let authority =
        std::env::var("VEIL_CA").context("VEIL_CA: the certificate of the cluster's authority")?;
    let authority = AuthorityCertificate::from_pem(&std::fs::read(authority)?)?;
    let client = Client::connect(&nodes, Trust::Authority(authority)).await?;

    // Names can be registered only once, so each run uses new ones.
    let run = client.request_id();
    let (anna, ben): (UserName, UserName) = (format!("anna-{run}").parse()?, format!("ben-{run}").parse()?);
    let as_anna = register(&client, &anna).await?;
    let as_ben = register(&client, &ben).await?;

    let sealed = as_anna.seal(anna, BTreeMap::from([(ben.clone(), 1)]), photo.clone().into()).await?;
    println!("image {} is hidden in a picture of {} bytes", sealed.image, sealed.png.len());

    // The file can reach Ben in any way that does not change it. The cluster releases the key, which uses a
    // view.
    let opened = as_ben.open_view(ben.clone(), sealed.image).await?;
    let shown = SealedFile::read(&sealed.png)?.open(&opened.key)?;
    // Only a photo that tells where it was taken is changed, before it is sealed.
    anyhow::ensure!(shown == without_location(photo.into())?, "the picture has changed");
    println!("ben has seen it, and has {} views left", opened.views_left.unwrap_or_default());

    match as_ben.open_view(ben, sealed.image).await {
        Err(ClientError::Refused(refusal @ Refusal::QuotaUsedUp { .. })) => println!("once more? {refusal}"),
        other => anyhow::bail!("a second view was to be refused: {other:?}"),
    }
    Ok(())
}

/// Registers a user with a new key, and logs in.
async fn register(client: &Client, user: &UserName) -> anyhow::Result<Client> {
    let key = Entropy::from_system().draw(KeyPair::generate);
    client.register(user.clone(), key.public(), None).await?;
    let session =
        NewSession { token: client.draw_token(), device: "example".to_owned(), lifetime_ms: 3_600_000 };
    client.log_in(user.clone(), &Credential::Key(key), &session).await?;
    Ok(client.in_session(session.token))
}
