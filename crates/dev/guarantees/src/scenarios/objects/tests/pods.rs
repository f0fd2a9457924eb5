//! Bindings, selectors by node, and the two steps of a deletion.

use super::*;
use Guarantee::{CompleteWatches, ConsistentLists, LinearizableWrites, WritesApplyOnce};

impl Object {
    fn on(self, node: &str) -> Object {
        Object { node: node.to_owned(), ..self }
    }

    fn marked_at(self, version: u64) -> Object {
        Object { version, is_ending: true, ..self }
    }
}

impl Script {
    fn try_bind(&self, pod: Object, outcome: Outcome) -> &Script {
        self.call(pod.draft_of(Kind::Pod).bind(&pod.uid, &pod.node), outcome)
    }

    fn bind(&self, pod: Object) -> &Script {
        self.try_bind(pod, response(201, json!({"kind": "Status"})))
    }
}

fn pods() -> Script {
    Script::of(Kind::Pod)
}

fn node(name: &str) -> Selector {
    Selector { node: Some(Requirement::Is(name.to_owned())), ..Selector::default() }
}

/// The Pod is bound to `n` at 2, marked at 3, and removed at 4.
fn life() -> (Script, [Value; 3]) {
    let bound = at(2).on("n");
    let events = [
        event("MODIFIED", bound.clone()),
        event("MODIFIED", bound.clone().marked_at(3)),
        event("DELETED", bound.clone().marked_at(4)),
    ];

    let script = pods();
    script.bind(bound.clone()).try_delete(json!({"resourceVersion": "2"}), stored(&bound.marked_at(4)));
    script.watch(&Selector::default(), 1, &events);
    (script, events)
}

#[test]
fn a_binding_moves_a_pod_from_the_scheduler_to_its_kubelet() {
    let (script, [_, marked, removed]) = life();
    script.watch(&node("n"), 1, &[event("ADDED", at(2).on("n")), marked, removed]);
    script.watch(&node(""), 1, &[event("DELETED", at(1).again_at(2)), bookmark(5)]);
    script.watch(&node("other"), 1, &[bookmark(5)]).is_correct();

    assert_eq!([script.count("bindings"), script.count("events by node")], [1, 4]);
}

#[test]
fn a_watch_by_node_with_a_wrong_event() {
    let (_, [modified, marked, removed]) = life();

    life().0.watch(&node("n"), 1, &[marked]).violates(CompleteWatches, "skipped");
    life().0.watch(&node("n"), 2, &[removed]).violates(CompleteWatches, "skipped");
    life().0.watch(&node(""), 1, &[bookmark(2)]).violates(CompleteWatches, "skipped");
    life().0.watch(&node("n"), 1, std::slice::from_ref(&modified)).violates(CompleteWatches, "not the event");
    life().0.watch(&node("other"), 1, &[modified]).violates(CompleteWatches, "don't match");
}

#[test]
fn a_list_by_node_has_its_pods() {
    let query = "resourceVersion=0&fieldSelector=spec.nodeName%3Dn";

    life().0.list(query, 1, &[]).list(query, 2, &[at(2).on("n")]).is_correct();
    life().0.list(query, 2, &[]).violates(ConsistentLists, "lacks");
    life().0.list(query, 1, &[at(1)]).violates(ConsistentLists, "don't match");
}

#[test]
fn a_pod_is_bound_once() {
    pods().bind(at(2).on("n")).merge(at(3).on("n")).is_correct();
    pods().try_bind(at(2).on("n"), lost()).get(at(1)).merge(at(3).on("n")).is_correct();

    pods().bind(at(2).on("n")).get(at(1)).violates(LinearizableWrites, "after its binding");
    pods().bind(at(2).on("n")).bind(at(3).on("m")).violates(LinearizableWrites, "Two bindings");
    pods().merge(at(2).on("n")).violates(LinearizableWrites, "without a binding");
    pods().bind(at(2).on("n")).get(at(2).on("m")).violates(LinearizableWrites, "No request wrote");
    pods()
        .merge(at(2).blue())
        .bind(at(3).on("n"))
        .get(at(3).on("n"))
        .violates(LinearizableWrites, "outdated");
    pods()
        .try_bind(at(2).on("n"), lost())
        .get(at(2).on("n"))
        .merge(at(3))
        .violates(LinearizableWrites, "lost its node");
    pods()
        .try_bind(at(2).on("n"), failure(409, "Conflict"))
        .get(at(2).on("n"))
        .violates(WritesApplyOnce, "must not change");
}

#[test]
fn any_request_may_finish_a_deletion() {
    let script = pods();
    let first = script.begin(at(1).draft_of(Kind::Pod).delete(Value::Null));
    let second = script.begin(at(1).draft_of(Kind::Pod).delete(Value::Null));

    // The patch removes the marked Pod, and gets its own content with the version of the mark.
    script.get(at(1).marked_at(2)).merge(at(9).marked_at(2));
    script.end(first, stored(&at(1).marked_at(2))).end(second, stored(&at(1).marked_at(2))).is_correct();

    script.get(at(1).marked_at(2)).violates(LinearizableWrites, "after it was gone");
}

#[test]
fn the_garbage_collector_may_fail_and_delete_a_pod() {
    let mut failed = event("MODIFIED", at(1).again_at(2));
    failed["object"]["status"]["phase"] = "Failed".into();
    pods().watch(&Selector::default(), 1, &[failed]).list("", 3, &[]).is_correct();

    pods().get(at(1).again_at(2)).violates(WritesApplyOnce, "twice");
}
