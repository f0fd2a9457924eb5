//! How the decisions of several authorizers are combined.

use super::*;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

/// Returns each evaluation in turn. Was behind if there is another one.
#[derive(Debug)]
struct Planned(Mutex<Vec<Evaluation>>);

impl Authorizer for Planned {
    fn authorize<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        Box::pin(std::future::ready(self.0.lock().remove(0)))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(std::future::ready(UserRules::default()))
    }

    fn catch_up<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(!self.0.lock().is_empty()))
    }
}

async fn evaluate(user: &User, planned: &[&[Evaluation]]) -> Evaluation {
    let authorizer =
        |planned: &&[Evaluation]| -> Arc<dyn Authorizer> { Arc::new(Planned(Mutex::new(planned.to_vec()))) };
    let authorization = Authorization::new(planned.iter().map(authorizer).collect());
    authorization.evaluate(&Attributes::of_resource(user, "get", "", "pods")).await
}

fn once(evaluation: &Evaluation) -> &[Evaluation] {
    std::slice::from_ref(evaluation)
}

fn user(name: &str, group: &str) -> User {
    User { name: name.to_owned(), groups: vec![group.to_owned()], ..User::default() }
}

#[tokio::test]
async fn first_opinion_decides() {
    let alice = user("alice", "dev");
    let allow = Evaluation::allow("a");
    let deny = Evaluation { decision: Decision::Deny, ..Evaluation::default() };
    let failed = Evaluation::failed("e");
    let unsure = Evaluation::no_opinion("r");

    assert_eq!(evaluate(&alice, &[once(&unsure), once(&allow), once(&deny)]).await, allow);
    assert_eq!(evaluate(&alice, &[once(&failed), once(&deny), once(&allow)]).await, deny);

    let neither = evaluate(&alice, &[once(&failed), once(&unsure), once(&unsure)]).await;
    assert_eq!(neither, Evaluation { reason: "r\nr".to_owned(), ..failed });

    assert_eq!(evaluate(&user("root", MASTERS), &[once(&deny)]).await.decision, Decision::Allow);
}

#[tokio::test]
async fn check_of_what_is_known_now_does_not_catch_up() {
    let planned = Planned(Mutex::new(vec![Evaluation::no_opinion(""), Evaluation::allow("now")]));
    let authorization = Authorization::new(vec![Arc::new(planned)]);
    let alice = user("alice", "dev");
    let attributes = Attributes::of_resource(&alice, "get", "", "pods");

    assert!(!authorization.allows_now(&attributes).await);
    assert!(authorization.allows_now(&attributes).await);
}

#[tokio::test]
async fn requests_are_rejected_by_current_state_only() {
    let unsure = Evaluation::no_opinion("");
    let allow = Evaluation::allow("now");
    let planned: [&[Evaluation]; 2] = [&[unsure.clone(), allow.clone()], once(&unsure)];

    assert_eq!(evaluate(&user("alice", "dev"), &planned).await, allow);
    assert_eq!(evaluate(&user(ANONYMOUS, "dev"), &planned).await.decision, Decision::NoOpinion);
}

#[tokio::test]
async fn authorizers_can_be_replaced() {
    let alice = user("alice", "dev");
    let authorization = Authorization::new(vec![Arc::new(AlwaysDeny)]);
    let attributes = Attributes::of_resource(&alice, "get", "", "pods");
    assert_eq!(authorization.evaluate(&attributes).await.reason, "Everything is forbidden.");

    authorization.replace(vec![Arc::new(AlwaysAllow)]);
    assert_eq!(authorization.evaluate(&attributes).await.decision, Decision::Allow);
}
