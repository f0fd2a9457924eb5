//! Deletes of namespaces, which race with creates in them. In every second namespace a finalizer keeps an
//! object for a while.

use super::collection::{Collection, listed};
use super::rounds::{Rounds, Wait, race};
use crate::client::{Client, DOMAIN, Request};
use crate::error::Error;
use crate::history::{Call, Recording};
use crate::metadata::{is_terminating, name_of, uid_of};
use crate::options::{Options, Scenario};
use crate::violation::{Findings, Guarantee};
use futures_util::future::try_join;
use http::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const REQUESTS_PER_ROUND: usize = 20;

/// Name of the ConfigMap that exists before the delete.
const EARLY: &str = "early";

/// Time for which a finalizer keeps an object after the namespace controller has deleted it.
const HOLD: Duration = Duration::from_secs(1);

/// A namespace that lives for one round.
struct Namespace {
    path: String,
    config_maps: Collection,
    leases: Collection,
}

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    // A round takes more than five seconds, so both kinds run at the same time.
    let finalizer = format!("{DOMAIN}hold");
    let plain = run_rounds(client.fork(), "plain", None);
    let held = run_rounds(client, "held", Some(&finalizer));

    try_join(plain, held).await.map(drop)
}

async fn run_rounds(mut client: Client, kind: &str, finalizer: Option<&str>) -> Result<(), Error> {
    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, 0);

    while let Some(round) = rounds.next(&mut client).await {
        let name = client.create_namespace(&format!("{kind}-{round}")).await?;
        let namespace = Namespace {
            path: format!("/api/v1/namespaces/{name}"),
            config_maps: Collection::core(&name, "configmaps"),
            leases: Collection::leases(&name),
        };

        namespace.config_maps.ensure(&mut client, EARLY, json!({})).await?;
        if let Some(finalizer) = finalizer {
            // Unlike a create, a patch that lands late can't leave a finalizer in a namespace that is gone.
            client.require(namespace.config_maps.add_finalizer(EARLY, finalizer), &[]).await?;
        }

        namespace.race_delete(&mut client).await;
        namespace.wait_until_gone(&mut client, finalizer).await?;

        // The lists show the check what is left. `clean_up` would not find it without its namespace.
        namespace.config_maps.sweep(&mut client).await?;
        namespace.leases.sweep(&mut client).await?;
    }
    Ok(())
}

impl Namespace {
    fn delete(&self) -> Request {
        Request::delete(&self.path, Value::Null)
    }

    async fn race_delete(&self, client: &mut Client) {
        let racing = [&self.config_maps, &self.leases].map(|content| content.create("racing", json!({})));
        let mut requests = Vec::from(racing);
        requests.push(self.delete());
        race(client, requests).await;

        client.send(self.leases.create("late", json!({}))).await;
        self.write_again(client).await;
    }

    /// A delete or an update removes a terminating object without `metadata.finalizers`, unless it is a
    /// namespace.
    async fn write_again(&self, client: &mut Client) {
        let annotation = json!({"metadata": {"annotations": {format!("{DOMAIN}touched"): "true"}}});

        race(client, vec![self.delete(), Request::merge_patch(&self.path, annotation)]).await;
    }

    async fn wait_until_gone(&self, client: &mut Client, mut finalizer: Option<&str>) -> Result<(), Error> {
        let mut wait = Wait::new(format!(
            "the removal of {}; if the cluster has no namespace controller, leave out the scenario namespaces",
            self.path
        ));

        loop {
            let namespace = client.require(Request::get(&self.path), &[404]).await?;
            if !namespace.is_acknowledged() {
                return Ok(());
            }

            if !is_terminating(&namespace.response()) {
                client.require(self.delete(), &[404, 409]).await?;
            } else if let Some(name) = finalizer
                && is_terminating(&client.require(self.config_maps.get(EARLY), &[404]).await?.response())
            {
                self.write_again(client).await;
                tokio::time::sleep(HOLD).await;

                // This fails if the namespace has gone too early, and the object stays for the check.
                client.require(self.config_maps.remove_finalizers(EARLY, &[name]), &[404]).await?;
                finalizer = None;
            }
            wait.next(client).await?;
        }
    }
}

/// Time after the start of the first delete within which a create must be acknowledged not to be slow. It is well
/// below the controller's wait, which another clock measures.
const IN_TIME: Duration = Duration::from_secs(2);

/// The calls for one namespace.
#[derive(Default)]
struct Life<'a> {
    /// A create of it has an unknown outcome, so it may come back after its removal.
    may_return: bool,
    first_delete: Option<&'a Call>,
    /// The last get that did not find it.
    missing: Option<&'a Call>,
    /// The first acknowledged write of each object in it, by UID.
    writes: BTreeMap<String, &'a Call>,
}

/// A list after the removal of a namespace must be empty.
///
/// kube-apiserver admits a create by its cached copy of the namespace, and may store it any time later. For that
/// the namespace controller waits five seconds after the delete. Only Pintle also stops a slower create.
pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default()
        .counting(Guarantee::EmptyNamespaces, "lists in removed namespaces")
        .counting(Guarantee::SlowCreates, "lists in removed namespaces");
    let mut lives: BTreeMap<String, Life<'_>> = BTreeMap::new();

    for call in recording.calls_of(Scenario::Namespaces) {
        if call.method == Method::POST && call.path().ends_with("/namespaces") && call.is_unknown() {
            lives.entry(name_of(&call.request()).to_owned()).or_default().may_return = true;
        }

        let Some((_, rest)) = call.path().split_once("/namespaces/") else { continue };
        let Some((namespace, _)) = rest.split_once('/') else {
            lives.entry(rest.to_owned()).or_default().add_own(call);
            continue;
        };

        let life = lives.entry(namespace.to_owned()).or_default();
        if let Some(objects) = listed(call) {
            life.check(namespace, call, &objects, &recording.options, &mut findings);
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

    fn check(
        &self,
        namespace: &str,
        list: &Call,
        objects: &[Value],
        options: &Options,
        findings: &mut Findings,
    ) {
        let Some(delete) = self.first_delete else { return };
        let Some(missing) = self.missing else { return };
        // The namespace is also missing before it is created.
        if missing.begun < delete.begun || list.begun < missing.ended {
            return;
        }
        findings.count(Guarantee::EmptyNamespaces);

        let is_in_other_cluster = options.has_separate_leases && list.path().ends_with("/leases");
        let forbids_slow_creates = !(is_in_other_cluster || options.has_older_servers || self.may_return);
        if forbids_slow_creates {
            findings.count(Guarantee::SlowCreates);
        }

        for object in objects {
            let write = self.writes.get(uid_of(object)).copied();
            let guarantee = match write {
                Some(write) if write.ended.elapsed < delete.begun.elapsed + IN_TIME => {
                    Guarantee::EmptyNamespaces
                }
                _ if forbids_slow_creates => Guarantee::SlowCreates,
                _ => continue,
            };

            let message = format!("The namespace {namespace} is gone, but {} is in it.", name_of(object));
            let proof: Vec<&Call> = write.into_iter().chain([delete, missing, list]).collect();
            findings.report(guarantee, message, &proof);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenarios::recorder::Recorder;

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

    /// A slow create and one with an unknown outcome have outlived their namespace.
    fn slow_creates() -> Recorder {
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
        recorder
    }

    #[test]
    fn slow_and_unknown_creates_only_break_the_guarantee_of_pintle() {
        let recorder = slow_creates();

        let broken: Vec<Guarantee> = recorder.violations().into_iter().map(|(broken, _)| broken).collect();
        assert_eq!(broken, [Guarantee::SlowCreates; 2]);
        assert!(examine(&recorder.recording).evidence.iter().all(|evidence| evidence.count == 1));
    }

    #[test]
    fn slow_creates_are_allowed_in_a_second_cluster_and_beside_older_servers() {
        for (has_separate_leases, has_older_servers) in [(true, false), (false, true)] {
            let mut recorder = slow_creates();
            recorder.recording.options.has_separate_leases = has_separate_leases;
            recorder.recording.options.has_older_servers = has_older_servers;

            assert_eq!(recorder.violations(), []);
        }
    }
}
