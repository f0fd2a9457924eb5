//! A list after the removal of a namespace must not have an object that was stored in time.
//!
//! A server admits a create by its cached copy of the namespace, and may store it any time later. For that
//! the namespace controller waits five seconds after the delete. A slower create can outlive its namespace,
//! also on kube-apiserver.

use crate::history::{Call, Recording};
use crate::metadata::name_of;
use crate::scenarios::Scenario;
use crate::scenarios::support::{Findings, listed, uid_of};
use crate::violation::Guarantee;
use http::Method;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time after the start of the first delete within which a create must be acknowledged to count. It is well
/// below the controller's wait, which another clock measures.
const IN_TIME: Duration = Duration::from_secs(2);

/// The calls for one namespace.
#[derive(Default)]
struct Life<'a> {
    first_delete: Option<&'a Call>,
    /// The last get that did not find it.
    missing: Option<&'a Call>,
    /// The first acknowledged write of each object in it, by UID.
    writes: BTreeMap<String, &'a Call>,
}

pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings =
        Findings::default().counting(Guarantee::EmptyNamespaces, "lists in removed namespaces");
    let mut lives: BTreeMap<&str, Life<'_>> = BTreeMap::new();

    for call in recording.calls_of(Scenario::Namespaces) {
        let Some((_, rest)) = call.path().split_once("/namespaces/") else { continue };
        let Some((namespace, _)) = rest.split_once('/') else {
            lives.entry(rest).or_default().add_own(call);
            continue;
        };

        let life = lives.entry(namespace).or_default();
        if let Some(objects) = listed(call) {
            life.check(namespace, call, &objects, &mut findings);
        } else if matches!(call.method, Method::POST | Method::PATCH) && call.is_acknowledged() {
            life.writes.entry(uid_of(&call.response()).to_owned()).or_insert(call);
        }
    }
    findings
}

impl<'a> Life<'a> {
    /// Adds a call for the namespace itself.
    fn add_own(&mut self, call: &'a Call) {
        if call.method == Method::DELETE {
            self.first_delete.get_or_insert(call);
        } else if call.method == Method::GET && call.code() == Some(404) {
            self.missing = Some(call);
        }
    }

    fn check(&self, namespace: &str, list: &Call, objects: &[Value], findings: &mut Findings) {
        let Some(delete) = self.first_delete else { return };
        let Some(missing) = self.missing else { return };
        // The namespace is also missing before it is created.
        if missing.begun < delete.begun || list.begun < missing.ended {
            return;
        }
        findings.count(Guarantee::EmptyNamespaces);

        for object in objects {
            let Some(write) = self.writes.get(uid_of(object)) else { continue };
            if write.ended.elapsed < delete.begun.elapsed + IN_TIME {
                let message = format!("The namespace {namespace} is gone, but {} is in it.", name_of(object));
                findings.report(Guarantee::EmptyNamespaces, message, &[write, delete, missing, list]);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Request;
    use crate::scenarios::support::{Collection, Recorder};
    use serde_json::json;

    const NAMESPACE: &str = "/api/v1/namespaces/n";

    fn object(uid: &str) -> Value {
        json!({"metadata": {"name": "a", "uid": uid}})
    }

    #[test]
    fn content_that_outlives_its_namespace_is_reported() {
        let leases = Collection::leases("n");
        let mut recorder = Recorder::new(Scenario::Namespaces);

        let delete = recorder.lose(Request::delete(NAMESPACE, Value::Null));
        let create = recorder.respond(leases.create("a", json!({})), 201, object("1"));
        recorder.sleep(6);
        let get = recorder.respond(Request::get(NAMESPACE), 404, json!({}));
        let list = recorder.list(leases.list(), &[object("1")]);

        assert_eq!(recorder.violations(), [(Guarantee::EmptyNamespaces, vec![delete, create, get, list])]);
    }

    #[test]
    fn slow_and_unknown_creates_may_outlive_their_namespace() {
        let leases = Collection::leases("n");
        let mut recorder = Recorder::new(Scenario::Namespaces);

        recorder.respond(Request::get(NAMESPACE), 404, json!({}));
        recorder.lose(leases.create("a", json!({})));
        recorder.respond(leases.create("a", json!({})), 201, object("in time"));
        recorder.respond(Request::delete(NAMESPACE, Value::Null), 200, json!({}));
        recorder.list(leases.list(), &[object("in time")]);
        recorder.sleep(5);
        recorder.respond(leases.create("b", json!({})), 201, object("slow"));
        recorder.respond(Request::get(NAMESPACE), 404, json!({}));
        recorder.list(leases.list(), &[object("unknown"), object("slow")]);

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 1);
    }
}
