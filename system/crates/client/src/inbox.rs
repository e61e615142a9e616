//! Requests for views, and the inbox.

use std::time::Duration;

use veil_directory::{Acknowledge, AnswerRequest, Ask, AskForViews, InboxPage, question};
use veil_types::{ImageId, UserName};
use veil_wire::client::{NEWS_TIMEOUT_MS, Request};

use crate::{Call, Client};

impl Client {
    /// Asks the owner of an image for views of it.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::AskForViews, types::{ImageId, UserName}};
    /// # async fn example(client: Client, ben: UserName, image: ImageId) -> Result<(), ClientError> {
    /// let note = "Once more, please".to_owned();
    /// client.ask_for_views(AskForViews { user: ben, image, views: 1, note }).await
    /// # }
    /// ```
    pub fn ask_for_views(&self, ask: AskForViews) -> Call<'_, ()> {
        self.change(ask)
    }

    /// Answers a request for views. Returns the number of views that the user has left, if any were granted.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::AnswerRequest, types::{ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, image: ImageId) -> Result<(), ClientError> {
    /// let answer = AnswerRequest { owner: anna, image, user: ben, views: Some(1) };
    /// println!("{:?} views left", client.answer_request(answer).await?);
    /// # Ok(())
    /// # }
    /// ```
    pub fn answer_request(&self, answer: AnswerRequest) -> Call<'_, Option<u32>> {
        self.change(answer)
    }

    /// Lists the open requests for views of an owner's images, one page at a time.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// for (image, user, ask) in client.requests(anna, None).await? {
    ///     println!("{user} asks for {} views of {image}", ask.views);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn requests(
        &self,
        user: UserName,
        after: Option<(ImageId, UserName)>,
    ) -> Call<'_, Vec<(ImageId, UserName, Ask)>> {
        self.read(question::Requests { user, after })
    }

    /// Lists the notices that a user has not acknowledged, oldest first, one page at a time.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// let page = client.inbox(ben.clone(), None).await?;
    /// println!("{page:?}");
    /// # Ok(())
    /// # }
    /// ```
    pub fn inbox(&self, user: UserName, after: Option<u64>) -> Call<'_, InboxPage> {
        self.read(question::Inbox { user, after })
    }

    /// Returns a page of notices after the notice with number `after`. If there are none, waits for new ones for up to
    /// [`NEWS_TIMEOUT_MS`] and may return an empty page. Fails after a few seconds if no node answers any more.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(ben: Client) -> Result<(), ClientError> {
    /// let mut last = None;
    /// loop {
    ///     for (number, posted) in ben.await_news(last).await?.notices {
    ///         println!("{:?}", posted.notice);
    ///         last = Some(number);
    ///     }
    /// }
    /// # }
    /// ```
    pub fn await_news(&self, after: Option<u64>) -> Call<'_, InboxPage> {
        let news = Call::new(self, move |terms| async move {
            let asked = self.ask::<InboxPage>(Request::AwaitNews { after }).on(terms);
            self.inner.unless_silent(asked.into_future()).await
        });
        news.timeout(Duration::from_millis(2 * NEWS_TIMEOUT_MS))
    }

    /// Removes notices from the inbox, up to a number.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Acknowledge, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// client.acknowledge(Acknowledge { user: ben, upto: 7 }).await
    /// # }
    /// ```
    pub fn acknowledge(&self, acknowledge: Acknowledge) -> Call<'_, ()> {
        self.change(acknowledge)
    }
}
