//! Checks which outcomes are certain if no node has answered, or if an answer only concerns one attempt.

use veil_directory::Refusal;
use veil_wire::client::MemberError;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_question_without_an_answer_was_not_done_for_certain() {
    let network = Pipes::default();
    begin(&network, "n1", CutOff).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
    let deadline = Instant::now() + 2 * ATTEMPT;
    let listed = client.list("anna".parse().unwrap(), None).deadline(deadline).await;
    assert!(matches!(listed, Err(ClientError::TimedOut { .. })), "{listed:?}");
    let register = client
        .register("anna".parse().unwrap(), PublicKey::from_bytes([1; 32]), None)
        .request(RequestId(1))
        .deadline(Instant::now() + ATTEMPT);
    let registered = register.await;
    assert!(matches!(registered, Err(ClientError::OutcomeUnknown { .. })), "{registered:?}");
}

/// A leader that declines every request after this time.
struct Declines(Duration);

impl Service for Declines {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::WatchLeadership { seen } if seen == leads(1, 1) => pending().await,
            Request::WatchLeadership { .. } => Ok(Reply::Leadership(leads(1, 1))),
            Request::RemoveMember { id } => Err(ServiceError::Membership(MemberError::Unknown { id })),
            _ => {
                tokio::time::sleep(self.0).await;
                Err(ServiceError::Declined(Refusal::NoSession))
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_declined_change_waits_for_a_silent_second_node() {
    let network = Pipes::default();
    begin(&network, "n1", Declines(2 * HEDGE)).await;
    begin(&network, "n2", CutOff).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned(), "n2".to_owned()], 1).unwrap();
    client.leadership().wait_for(|known| *known == leads(1, 1)).await.unwrap();

    let began = Instant::now();
    let listed = client.list("anna".parse().unwrap(), None).await;
    assert!(matches!(listed, Err(ClientError::Refused(Refusal::NoSession))), "{listed:?}");
    assert!(began.elapsed() < 3 * HEDGE, "{:?}", began.elapsed());

    let registered = client.register("anna".parse().unwrap(), PublicKey::from_bytes([1; 32]), None).await;
    assert!(matches!(registered, Err(ClientError::OutcomeUnknown { .. })), "{registered:?}");
}

#[tokio::test(start_paused = true)]
async fn what_was_asked_before_is_not_said_to_be_refused_by_a_node_alone() {
    let network = Pipes::default();
    begin(&network, "n1", Declines(Duration::ZERO)).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
    let register = async |client: Client| {
        let (user, key) = ("anna".parse().unwrap(), PublicKey::from_bytes([1; 32]));
        client.register(user, key, None).request(RequestId(1)).deadline(Instant::now() + ATTEMPT).await
    };
    assert_eq!(register(client.clone()).await, Err(ClientError::Refused(Refusal::NoSession)));
    let again = register(client.again()).await;
    assert!(matches!(again, Err(ClientError::OutcomeUnknown { .. })), "{again:?}");
    // If the node is not a member, it counts as removed, whoever has removed it.
    assert_eq!(client.again().operator().remove_member(4).deadline(Instant::now() + ATTEMPT).await, Ok(()));
}
