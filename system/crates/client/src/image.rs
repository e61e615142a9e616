//! Images: sealing, viewing, granting views, listing, and the keepers whose peers hold them.

use std::collections::BTreeMap;

use bytes::Bytes;
use veil_crypto::{
    ContentKey,
    identity::PublicKey,
    seal::{SignedBlock, without_location},
};
use veil_directory::{
    Describe, ImageDetails, ListCursor, ListPage, Listing, OpenView, Opened, SealedByOwner, SetGrant,
    SetKeeperGroups, SetKeepers, View, Withdraw,
    question::{self, SignedTicket},
};
use veil_types::{GroupName, ImageId, NodeId, UserName};
use veil_wire::client::{NewImage, Reply, Request, Unexpected};

use crate::{Call, Client};

/// A newly sealed image.
#[derive(Debug, Clone, PartialEq)]
pub struct Sealed {
    /// The id of the image.
    pub image: ImageId,
    /// The sealed file, a PNG.
    pub png: Bytes,
}

impl Client {
    /// Seals a picture, given as a file of at most 16 MiB, and grants views of it. The healthiest node does the work. If it
    /// fails, another one takes over. A photo that tells where it was taken is sent [without its location](without_location).
    ///
    /// ```
    /// # use std::collections::BTreeMap;
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, photo: Vec<u8>) -> Result<(), ClientError> {
    /// let sealed = client.seal(anna, BTreeMap::from([(ben, 2)]), photo.into()).await?;
    /// println!("{}: {} bytes", sealed.image, sealed.png.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn seal(
        &self,
        owner: UserName,
        grants: BTreeMap<UserName, u32>,
        original: Bytes,
    ) -> Call<'_, Sealed> {
        self.seal_image(NewImage { grants, ..NewImage::of(owner) }, original)
    }

    /// Seals a picture with a title and with views for groups; see [`NewImage`].
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName, wire::client::NewImage};
    /// # async fn example(client: Client, anna: UserName, photo: Vec<u8>) -> Result<(), ClientError> {
    /// let image = NewImage { title: "Lake".to_owned(), ..NewImage::of(anna) };
    /// client.seal_image(image, photo.into()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn seal_image(&self, image: NewImage, original: Bytes) -> Call<'_, Sealed> {
        Call::new(self, move |terms| async move {
            self.seal_with_location(image, without_location(original)?).on(terms).await
        })
    }

    /// Like [`Self::seal_image`], but viewers get every byte of the file, including where the photo was taken.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName, wire::client::NewImage};
    /// # async fn example(client: Client, anna: UserName, photo: Vec<u8>) -> Result<(), ClientError> {
    /// client.seal_with_location(NewImage::of(anna), photo.into()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn seal_with_location(&self, image: NewImage, original: Bytes) -> Call<'_, Sealed> {
        Call::new(
            self,
            move |terms| async move { Ok(self.seal_by_worker(image, original).on(terms).await?.0) },
        )
    }

    /// The same, with the node that did the work.
    pub fn seal_by_worker(&self, image: NewImage, original: Bytes) -> Call<'_, (Sealed, NodeId)> {
        Call::new(self, move |terms| async move {
            let seal = |time_left_ms| {
                let (image, original) = (image.clone(), original.clone());
                self.asked(Request::Seal { request: terms.request, image, original, time_left_ms })
            };
            let answer = self.inner.ask_worker(terms.request, seal, self.open, terms.deadline).await;
            match answer.map_err(|error| self.inner.explain(error))? {
                (Reply::Sealed { image, png }, worker) => Ok((Sealed { image, png }, worker)),
                (other, _) => Err(Unexpected::from(&other).into()),
            }
        })
    }

    /// Records an image that its owner has sealed. Returns the content key and the owner's public key as recorded.
    ///
    /// If they differ from those that were sent, an earlier attempt was recorded: seal the image again with the
    /// returned key. Then embed it in its cover with the [permission block](Self::block).
    /// `LoggedIn::begin_photo` of `veil-user` does all of this.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SealedByOwner};
    /// # async fn example(client: Client, sealed: SealedByOwner) -> Result<(), ClientError> {
    /// let sent = (sealed.key.clone(), sealed.owner_key);
    /// assert!(client.record_image(sealed).await? == sent);
    /// # Ok(())
    /// # }
    /// ```
    pub fn record_image(&self, sealed: SealedByOwner) -> Call<'_, (ContentKey, PublicKey)> {
        self.change(sealed)
    }

    /// Uses one view of an image and returns its content key. Fails with
    /// [`Refusal::QuotaUsedUp`](veil_directory::Refusal::QuotaUsedUp) if no view is left.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Refusal, types::{ImageId, UserName}};
    /// # async fn example(client: Client, ben: UserName, image: ImageId) -> Result<(), ClientError> {
    /// match client.open_view(ben, image).await {
    ///     Ok(opened) => println!("{:?} views left", opened.views_left),
    ///     Err(ClientError::Refused(Refusal::QuotaUsedUp { .. })) => println!("there is only the cover to see"),
    ///     Err(error) => return Err(error),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn open_view(&self, viewer: UserName, image: ImageId) -> Call<'_, Opened> {
        self.change(OpenView { viewer, image })
    }

    /// Sets the number of views that a user has left; 0 revokes the grant, and is refused if there is none. Returns the
    /// number as stored.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetGrant, types::{ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, image: ImageId) -> Result<(), ClientError> {
    /// let left = client.set_grant(SetGrant { owner: anna, image, viewer: ben, views: 5 }).await?;
    /// assert_eq!(left, 5);
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_grant(&self, grant: SetGrant) -> Call<'_, u32> {
        self.change(grant)
    }

    /// Lists the images that a user owns or may view, one page at a time. [`ListPage::next`] is the start of the next
    /// page.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// let mut next = None;
    /// loop {
    ///     let page = client.list(ben.clone(), next).await?;
    ///     page.lines.iter().for_each(|line| println!("{} of {}", line.image, line.owner));
    ///     next = page.next;
    ///     if next.is_none() {
    ///         break;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn list(&self, user: UserName, after: Option<ListCursor>) -> Call<'_, ListPage> {
        self.read(question::List { user, after })
    }

    /// Lists all images that a user owns or may view.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// for line in client.whole_list(ben).await? {
    ///     println!("{} of {}", line.image, line.owner);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn whole_list(&self, user: UserName) -> Call<'_, Vec<Listing>> {
        Call::new(self, move |terms| async move {
            let (mut lines, mut after) = (Vec::new(), None);
            loop {
                let page = self.list(user.clone(), after).deadline(terms.deadline).await?;
                lines.extend(page.lines);
                match page.next {
                    Some(next) => after = Some(next),
                    None => return Ok(lines),
                }
            }
        })
    }

    /// The current permission block of an image. [Verify](SignedBlock::verify) its signature before you rely on its
    /// content.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::ImageId};
    /// # async fn example(client: Client, image: ImageId) -> Result<(), Box<dyn std::error::Error>> {
    /// let cluster = client.keys().await?.cluster;
    /// let block = client.block(image).await?;
    /// println!("revision {}", block.verify(&cluster)?.revision);
    /// # Ok(())
    /// # }
    /// ```
    pub fn block(&self, image: ImageId) -> Call<'_, SignedBlock> {
        self.read(question::Block { image })
    }

    /// A ticket with which a user can fetch the sealed image from any peer that holds it. It is refused unless the user
    /// may open the image, or is one of the owner's keepers.
    ///
    /// ```
    /// # use veil::{client::Client, seal::Ticket, types::{ImageId, UserName}};
    /// # async fn example(client: Client, ben: UserName, image: ImageId) -> Result<(), Box<dyn std::error::Error>> {
    /// let cluster = client.keys().await?.cluster;
    /// let ticket = Ticket::verify(&client.ticket(ben, image).await?, &cluster)?;
    /// println!("valid until {} ms", ticket.expires_ms);
    /// # Ok(())
    /// # }
    /// ```
    pub fn ticket(&self, user: UserName, image: ImageId) -> Call<'_, Vec<u8>> {
        Call::new(self, move |terms| async move {
            let SignedTicket(ticket) = self.read(question::Ticket { user, image }).on(terms).await?;
            Ok(ticket)
        })
    }

    /// Sets the title and the description of an image.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Describe};
    /// # async fn example(client: Client, description: Describe) -> Result<(), ClientError> {
    /// client.describe(description).await
    /// # }
    /// ```
    pub fn describe(&self, describe: Describe) -> Call<'_, ()> {
        self.change(describe)
    }

    /// Withdraws an image permanently. Its key is never released again.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Withdraw, types::{ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, image: ImageId) -> Result<(), ClientError> {
    /// client.withdraw(Withdraw { owner: anna, image }).await
    /// # }
    /// ```
    pub fn withdraw(&self, withdraw: Withdraw) -> Call<'_, ()> {
        self.change(withdraw)
    }

    /// Lists the images that a user owns, one page at a time.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// let first = client.owned(anna.clone(), None).await?;
    /// if let Some(last) = first.last() {
    ///     client.owned(anna, Some(last.image)).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn owned(&self, user: UserName, after: Option<ImageId>) -> Call<'_, Vec<Listing>> {
        self.read(question::Owned { user, after })
    }

    /// What a user may know about an image. The owner also gets the grants.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, image: ImageId) -> Result<(), ClientError> {
    /// for (viewer, grant) in client.image(anna, image).await?.grants {
    ///     println!("{viewer}: {} views left", grant.left);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn image(&self, user: UserName, image: ImageId) -> Call<'_, ImageDetails> {
        self.read(question::Details { user, image })
    }

    /// Lists the latest views of an image with their numbers, newest first, one page at a time. Only the owner may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, image: ImageId) -> Result<(), ClientError> {
    /// let views = client.views(anna, image, None).await?;
    /// println!("{} views, if not more", views.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn views(&self, user: UserName, image: ImageId, after: Option<u64>) -> Call<'_, Vec<(u64, View)>> {
        self.read(question::Views { user, image, after })
    }

    /// Sets a user's keepers. This replaces the previous list.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetKeepers, types::UserName};
    /// # async fn example(client: Client, anna: UserName, carl: UserName) -> Result<(), ClientError> {
    /// client.set_keepers(SetKeepers { user: anna, keepers: vec![carl] }).await
    /// # }
    /// ```
    pub fn set_keepers(&self, set: SetKeepers) -> Call<'_, ()> {
        self.change(set)
    }

    /// Lists the keepers that a user has named individually, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} users keep anna's images", client.keepers(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn keepers(&self, user: UserName) -> Call<'_, Vec<UserName>> {
        self.read(question::Keepers { user })
    }

    /// Lists an owner's images, sorted by id, one page at a time. Only the owner's keepers may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, carl: UserName, anna: UserName) -> Result<(), ClientError> {
    /// for line in client.kept(carl, anna, None).await? {
    ///     println!("{}", line.image);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn kept(&self, user: UserName, owner: UserName, after: Option<ImageId>) -> Call<'_, Vec<Listing>> {
        self.read(question::Kept { user, owner, after })
    }

    /// Sets the groups in which the members keep this user's images. This replaces the previous list.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetKeeperGroups, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, family: GroupName) -> Result<(), ClientError> {
    /// client.set_keeper_groups(SetKeeperGroups { user: anna, groups: vec![family] }).await
    /// # }
    /// ```
    pub fn set_keeper_groups(&self, set: SetKeeperGroups) -> Call<'_, ()> {
        self.change(set)
    }

    /// Lists the groups whose members keep a user's images, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} groups keep anna's images", client.keeper_groups(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn keeper_groups(&self, user: UserName) -> Call<'_, Vec<GroupName>> {
        self.read(question::KeeperGroups { user })
    }

    /// Lists the members of a group whose images a user may keep, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, carl: UserName, family: GroupName) -> Result<(), ClientError> {
    /// println!("carl keeps images of {} members", client.kept_members(carl, family).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn kept_members(&self, user: UserName, group: GroupName) -> Call<'_, Vec<UserName>> {
        self.read(question::KeptMembers { user, group })
    }
}
