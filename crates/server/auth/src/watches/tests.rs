//! When checks run, and what their results do. The tests of whole servers have the real authenticators and authorizers.

use super::*;
use crate::authorization::{Attributes, Authorizer, Decision, Evaluation, UserRules};
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

/// Returns each evaluation in turn, and then repeats the last one.
#[derive(Debug, Default)]
struct Planned {
    evaluations: Vec<Evaluation>,
    asked: Mutex<Vec<Instant>>,
}

impl Authorizer for Planned {
    fn authorize<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        let mut asked = self.asked.lock();
        let evaluation = self.evaluations.get(asked.len()).or(self.evaluations.last());
        asked.push(Instant::now());
        Box::pin(std::future::ready(evaluation.unwrap().clone()))
    }

    fn record(&self, _: Decision) {
        assert_eq!(self.evaluations, [Evaluation::allow("request")], "only requests are counted");
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(std::future::ready(UserRules::default()))
    }
}

struct Server {
    authorization: Arc<Authorization>,
    first: Arc<Planned>,
    _checking: JoinSet<()>,
}

impl Server {
    fn start() -> Server {
        let first =
            Arc::new(Planned { evaluations: vec![Evaluation::allow("request")], ..Planned::default() });
        let authorization = Arc::new(Authorization::new(vec![Arc::<Planned>::clone(&first)]));
        let mut checking = JoinSet::new();
        checking.spawn(Arc::clone(&authorization).check_watches());
        Server { authorization, first, _checking: checking }
    }

    async fn watch(&self) -> WatchAccess {
        let info = RequestInfo { is_resource: true, verb: "watch".into(), ..RequestInfo::default() };
        let grant = Grant::new(Arc::default(), None);
        let request =
            Attributes { inputs: Some(&grant.inputs), ..Attributes::of_request(&grant.client, &info) };

        assert_eq!(self.authorization.evaluate_for_user(&request).await.decision, Decision::Allow);
        self.authorization.watches.open(&grant, &info)
    }

    fn reload(&self, evaluations: &[Evaluation]) -> Arc<Planned> {
        let planned = Arc::new(Planned { evaluations: evaluations.to_vec(), ..Planned::default() });
        self.authorization.replace(vec![Arc::<Planned>::clone(&planned)]);
        planned
    }
}

#[tokio::test(start_paused = true)]
async fn watches_are_checked_once_after_a_change_and_not_in_a_burst() {
    const WATCHES: usize = 2000;
    let server = Server::start();
    let mut watches = Vec::new();
    for _ in 0..WATCHES {
        watches.push(server.watch().await);
    }

    sleep(60 * SECOND).await;
    assert_eq!(server.first.asked.lock().len(), WATCHES, "only the requests");

    let reloaded = server.reload(&[Evaluation::allow("")]);
    sleep(60 * SECOND).await;
    let asked = reloaded.asked.lock().clone();
    assert_eq!(asked.len(), WATCHES);
    let largest_burst = asked.chunk_by(|one, other| one == other).map(<[Instant]>::len).max();
    assert!(largest_burst <= Some(WATCHES / 7), "{largest_burst:?}");

    assert!(!watches.iter().any(WatchAccess::has_ended));
    drop(watches);
    assert_eq!(server.authorization.watches.table.lock().size(), 0);
}

#[tokio::test(start_paused = true)]
async fn second_denial_after_five_seconds_ends_a_watch() {
    let server = Server::start();
    let watch = server.watch().await;

    let reloaded = server.reload(&[Evaluation::no_opinion("")]);
    timeout(15 * SECOND, watch.ended()).await.unwrap();

    let asked = reloaded.asked.lock().clone();
    assert_eq!(asked, [Instant::now() - 5 * SECOND, Instant::now()]);
}

#[tokio::test(start_paused = true)]
async fn single_denials_and_errors_end_nothing() {
    let denied = Evaluation::no_opinion("");
    let failed = Evaluation::failed("down");
    let denied_by_policy = Evaluation { decision: Decision::Deny, ..failed.clone() };

    for plan in [
        vec![denied.clone(), Evaluation::allow("")],
        vec![denied.clone(), failed.clone(), denied.clone(), failed.clone()],
        vec![Evaluation::loading("roles")],
        vec![denied_by_policy],
    ] {
        let server = Server::start();
        let watch = server.watch().await;
        let reloaded = server.reload(&plan);

        assert!(timeout(HOUR, watch.ended()).await.is_err(), "{plan:?}");
        assert!(reloaded.asked.lock().len() >= plan.len());
    }
}

#[tokio::test(start_paused = true)]
async fn check_is_repeated_after_an_error() {
    let server = Server::start();
    let watch = server.watch().await;

    server.reload(&[Evaluation::failed("down"), Evaluation::no_opinion("")]);
    timeout(25 * SECOND, watch.ended()).await.unwrap();
}
