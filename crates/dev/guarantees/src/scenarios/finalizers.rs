//! Deletes of ConfigMaps with finalizers, which race with writes that add and remove finalizers.

use super::collection::{Collection, REMOVED_FINALIZERS, target_name};
use super::rounds::{Rounds, race};
use crate::client::{Client, DOMAIN, Request};
use crate::error::Error;
use crate::history::{Call, Recording};
use crate::metadata::{finalizers_of, is_terminating, name_of};
use crate::options::Scenario;
use crate::violation::{Findings, Guarantee};
use http::Method;
use rand::Rng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const REQUESTS_PER_ROUND: usize = 8;

/// The finalizers with which the object of a round is created. Without any, a delete removes it at once.
const CASES: [&[&str]; 4] = [&[], &["first"], &[], &["first", "second"]];

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("finalizers").await?;
    let config_maps = Collection::core(&namespace, "configmaps");

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, CASES.len());
    while let Some(round) = rounds.next(&mut client).await {
        let finalizers: Vec<String> = CASES[round % CASES.len()].iter().copied().map(finalizer).collect();
        let object = json!({"metadata": {"finalizers": finalizers}});

        let create = client.send(config_maps.create(&format!("r{round}"), object)).await;
        if create.is_acknowledged() {
            race_deletes(&mut client, &config_maps, &create.response()).await;
        }
        config_maps.sweep(&mut client).await?;
    }
    Ok(())
}

async fn race_deletes(client: &mut Client, config_maps: &Collection, object: &Value) {
    let name = name_of(object);

    let delete = any_delete(client, config_maps, object);
    race(client, vec![delete, config_maps.add_finalizer(name, &finalizer("racing"))]).await;
    if client.send(config_maps.get(name)).await.code() == Some(404) {
        return;
    }

    let undelete = json!({"deletionTimestamp": null, "deletionGracePeriodSeconds": null});
    let requests = vec![
        any_delete(client, config_maps, object),
        config_maps.remove_finalizers(name, &[&finalizer("first")]),
        config_maps.add_finalizer(name, &finalizer("late")),
        config_maps.patch_metadata(name, undelete),
    ];
    race(client, requests).await;
    client.send(config_maps.get(name)).await;
}

fn any_delete(client: &mut Client, config_maps: &Collection, object: &Value) -> Request {
    let name = name_of(object);

    match client.random.random_range(0..4) {
        0 => Request::delete(config_maps.path_of(name), Value::Null),
        1 => Request::delete(config_maps.path_of(name), json!({"gracePeriodSeconds": 0})),
        2 => config_maps.delete(object, "Background"),
        _ => config_maps.delete_selected(name),
    }
}

fn finalizer(name: &str) -> String {
    format!("{DOMAIN}{name}")
}

/// The calls for one object.
#[derive(Default)]
struct Life<'a> {
    states: Vec<State<'a>>,
    /// The first delete that may be applied.
    delete: Option<&'a Call>,
    /// For each finalizer, the first removal that may be applied.
    removals: BTreeMap<String, &'a Call>,
    /// Whether a patch that adds a finalizer got a definite response.
    has_addition: bool,
    /// The first get that did not find it.
    missing: Option<&'a Call>,
}

/// An object in a response.
struct State<'a> {
    call: &'a Call,
    /// Only those of the workload.
    finalizers: BTreeSet<String>,
    is_terminating: bool,
}

/// Compares the states in which each object was seen, and its removal, with the writes that were sent for it.
pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default()
        .counting(Guarantee::Finalizers, "deletes that a finalizer held up")
        .counting(Guarantee::RacingFinalizers, "finalizers that raced with a delete");

    let mut lives: BTreeMap<String, Life<'_>> = BTreeMap::new();
    for call in recording.calls_of(Scenario::Finalizers) {
        // All but lists, and the calls for the namespace.
        if call.path().contains("/configmaps") && (call.is_write() || !call.path().ends_with("/configmaps")) {
            lives.entry(target_name(call)).or_default().add(call);
        }
    }

    for (name, life) in &lives {
        life.check_removal(name, &mut findings);
        life.check_termination(name, &mut findings);

        if life.has_addition && life.delete.is_some() {
            findings.count(Guarantee::RacingFinalizers);
        }
    }
    findings
}

impl<'a> Life<'a> {
    fn add(&mut self, call: &'a Call) {
        let may_be_applied = call.is_acknowledged() || call.is_unknown();

        if call.method == Method::DELETE {
            if may_be_applied {
                self.delete.get_or_insert(call);
            }
            // The response to a delete may have the object as it was before.
            return;
        }
        if call.method == Method::GET && call.code() == Some(404) {
            self.missing.get_or_insert(call);
        }
        if call.method == Method::PATCH {
            self.add_patch(call, may_be_applied);
        }

        if call.is_acknowledged() {
            let object = call.response();
            let own = finalizers_of(&object).filter(|name| name.starts_with(DOMAIN));
            let finalizers = own.map(str::to_owned).collect();
            self.states.push(State { call, finalizers, is_terminating: is_terminating(&object) });
        }
    }

    fn add_patch(&mut self, call: &'a Call, may_be_applied: bool) {
        let patch = call.request();
        if finalizers_of(&patch).next().is_some() && call.code().is_some_and(|code| code < 500) {
            self.has_addition = true;
        }

        if may_be_applied && let Some(removed) = patch["metadata"][REMOVED_FINALIZERS].as_array() {
            for finalizer in removed.iter().filter_map(|name| name.as_str()) {
                self.removals.entry(finalizer.to_owned()).or_insert(call);
            }
        }
    }

    /// The object is gone only after each of its finalizers.
    fn check_removal(&self, name: &str, findings: &mut Findings) {
        let Some(missing) = self.missing else { return };
        let is_kept = |finalizer: &&String| {
            self.removals.get(*finalizer).is_none_or(|removal| removal.begun > missing.ended)
        };

        for state in self.states.iter().filter(|state| state.call.ended < missing.begun) {
            let Some(finalizer) = state.finalizers.iter().find(is_kept) else { continue };

            // kube-apiserver looks for finalizers first, and then deletes without a condition.
            let has_raced = self.delete.is_some_and(|delete| delete.begun < state.call.ended);
            let guarantee = if has_raced { Guarantee::RacingFinalizers } else { Guarantee::Finalizers };

            let mut proof = vec![state.call, missing];
            proof.extend(self.delete);
            let message =
                format!("The ConfigMap {name} is gone, but nobody removed its finalizer {finalizer}.");
            findings.report(guarantee, message, &proof);
            return;
        }
    }

    /// A terminating object stays so, and gets no new finalizer.
    fn check_termination(&self, name: &str, findings: &mut Findings) {
        let terminating = self.states.iter().filter(|state| state.is_terminating);
        let Some(first) = terminating.min_by_key(|state| state.call.ended) else { return };
        findings.count(Guarantee::Finalizers);

        for later in self.states.iter().filter(|state| state.call.begun > first.call.ended) {
            let message = if !later.is_terminating {
                format!("The ConfigMap {name} has lost its deletionTimestamp.")
            } else if let Some(added) = later.finalizers.difference(&first.finalizers).next() {
                format!("The ConfigMap {name} got the finalizer {added} after its deletionTimestamp.")
            } else {
                continue;
            };

            findings.report(Guarantee::Finalizers, message, &[first.call, later.call]);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenarios::recorder::Recorder;

    fn config_maps() -> Collection {
        Collection::core("n", "configmaps")
    }

    fn live(finalizers: &[&str]) -> Value {
        let finalizers: Vec<String> = finalizers.iter().copied().map(finalizer).collect();

        json!({"metadata": {"name": "a", "finalizers": finalizers}})
    }

    fn terminating(finalizers: &[&str]) -> Value {
        let mut object = live(finalizers);
        object["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
        object
    }

    #[test]
    fn removal_with_a_finalizer_left_is_reported() {
        let mut recorder = Recorder::new(Scenario::Finalizers);

        let create = recorder.respond(config_maps().create("a", json!({})), 201, live(&["one", "two"]));
        let delete = recorder.respond(config_maps().delete_selected("a"), 200, json!({}));
        recorder.lose(config_maps().remove_finalizers("a", &[&finalizer("one")]));
        recorder.respond(config_maps().remove_finalizers("a", &[&finalizer("two")]), 429, json!({}));
        let get = recorder.respond(config_maps().get("a"), 404, json!({}));

        assert_eq!(recorder.violations(), [(Guarantee::Finalizers, vec![create, delete, get])]);
    }

    #[test]
    fn finalizer_that_is_added_during_a_delete_is_reported_apart() {
        let mut recorder = Recorder::new(Scenario::Finalizers);

        recorder.respond(config_maps().create("a", json!({})), 201, live(&[]));
        let delete = recorder.lose(config_maps().delete(&live(&[]), "Background"));
        let add = recorder.respond(config_maps().add_finalizer("a", &finalizer("one")), 200, live(&["one"]));
        let get = recorder.respond(config_maps().get("a"), 404, json!({}));

        assert_eq!(recorder.violations(), [(Guarantee::RacingFinalizers, vec![delete, add, get])]);
    }

    #[test]
    fn terminating_object_that_revives_or_gets_a_finalizer_is_reported() {
        for later in [live(&["one"]), terminating(&["one", "two"])] {
            let mut recorder = Recorder::new(Scenario::Finalizers);

            let first = recorder.respond(config_maps().get("a"), 200, terminating(&["one"]));
            let second = recorder.respond(config_maps().get("a"), 200, later);

            assert_eq!(recorder.violations(), [(Guarantee::Finalizers, vec![first, second])]);
        }
    }

    #[test]
    fn unknown_writes_may_land_late() {
        let mut recorder = Recorder::new(Scenario::Finalizers);

        recorder.respond(config_maps().create("a", json!({})), 201, live(&["one"]));
        recorder.lose(config_maps().delete_selected("a"));
        recorder.lose(config_maps().add_finalizer("a", &finalizer("two")));
        recorder.respond(config_maps().get("a"), 200, live(&["one"]));
        recorder.lose(config_maps().remove_finalizers("a", &[&finalizer("one"), &finalizer("two")]));
        recorder.respond(config_maps().get("a"), 200, terminating(&["one", "two"]));
        recorder.respond(config_maps().get("a"), 404, json!({}));

        assert_eq!(recorder.violations(), []);
    }
}
