//! Responses and events with the code 410.

use super::*;
use Guarantee::NoNeedlessExpiry;
use tokio::time::advance;

fn with_history(kind: Kind) -> Script {
    Script { watch_history: Some(Options::WATCH_HISTORY), ..Script::of(kind) }
}

fn expired() -> Value {
    json!({"type": "ERROR", "object": {"metadata": {}, "code": 410}})
}

#[tokio::test(start_paused = true)]
async fn an_open_watch_expires_only_after_the_history() {
    let events = [event("MODIFIED", at(2)), expired()];
    with_history(Kind::ConfigMap)
        .merge(at(2))
        .watch(&red(), 1, &events)
        .violates(NoNeedlessExpiry, "at resourceVersion 2");

    let script = with_history(Kind::ConfigMap);
    script.merge(at(2));
    advance(Options::WATCH_HISTORY).await;
    script.watch(&red(), 1, &events).is_correct();
}

/// A watch on server 0 delivers the change at 2. Then comes `expire`, and a change at 3.
fn beside_an_open_watch(kind: Kind, expire: impl Fn(&Script), is_delivered: bool) -> Script {
    let script = with_history(kind);
    script.merge(at(2)).watch(&red(), 1, &[event("MODIFIED", at(2))]);

    expire(&script);
    script.merge(at(3));
    if is_delivered {
        script.history.add_event(0, event("MODIFIED", at(3)).to_string().into());
    }
    script
}

fn resume(start: u64, server: usize) -> impl Fn(&Script) {
    move |script| {
        script.stream(script.watch_from(start).to_server(server), &[expired()]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_resumes_on_a_server_that_has_not_restarted() {
    beside_an_open_watch(Kind::ConfigMap, resume(2, 0), true).violates(NoNeedlessExpiry, "had not restarted");

    let reject = |script: &Script| {
        script.call(script.watch_from(2).with_parameter("watch", "true"), failure(410, "Expired"));
    };
    beside_an_open_watch(Kind::Pod, reject, true).violates(NoNeedlessExpiry, "had not restarted");
}

#[tokio::test(start_paused = true)]
async fn a_restart_or_a_change_of_the_crd_may_expire_a_watch() {
    // The server may have restarted after the event, before it, or be another one.
    beside_an_open_watch(Kind::ConfigMap, resume(2, 0), false).is_correct();
    beside_an_open_watch(Kind::ConfigMap, resume(1, 0), true).is_correct();
    beside_an_open_watch(Kind::ConfigMap, resume(2, 1), true).is_correct();

    beside_an_open_watch(Kind::Custom, resume(2, 0), true).is_correct();
}

#[tokio::test(start_paused = true)]
async fn a_list_expires_only_after_the_history() {
    let exact = || Request::get(format!("{COLLECTION}?resourceVersion=1&resourceVersionMatch=Exact"));
    let next_page = || Request::get(format!("{COLLECTION}?continue=next"));

    for request in [exact(), next_page()] {
        let script = with_history(Kind::ConfigMap);
        script.call(Request::get(COLLECTION), page(1, &[], "next"));
        script.call(request.clone(), failure(410, "Expired")).violates(NoNeedlessExpiry, "A list");
        assert_eq!(script.count("watches and pages"), 1);

        let script = with_history(Kind::ConfigMap);
        script.call(Request::get(COLLECTION), page(1, &[], "next"));
        advance(Options::WATCH_HISTORY).await;
        script.call(request, failure(410, "Expired")).is_correct();
        assert_eq!(script.count("watches and pages"), 0);
    }
}

#[test]
fn without_the_setting_any_watch_may_expire() {
    Script::new().merge(at(2)).watch(&red(), 1, &[event("MODIFIED", at(2)), expired()]).is_correct();
}
