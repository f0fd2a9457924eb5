//! RoleBindings that come and go. Each has a user of its own, whom the client impersonates on every server
//! until it is denied.

use super::collection::{Collection, target_name};
use super::rounds::{Rounds, Wait, race};
use crate::client::{Client, Request};
use crate::error::Error;
use crate::history::{Call, Recording};
use crate::options::Scenario;
use crate::violation::{Findings, Guarantee};
use futures_util::future::join_all;
use http::Method;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use tokio::time::Instant;

const RBAC: &str = "rbac.authorization.k8s.io";
const ROLE: &str = "reader";
const READYZ: &str = "/readyz";
const REQUESTS_PER_ROUND: usize = 8;

/// Most deleted bindings that are remembered for a server that does not deny them.
const MAX_PENDING: usize = 32;

/// The requests of the scenario. A binding, its user and the probes of that user have the same name in them.
struct Access {
    namespace: String,
    bindings: Collection,
}

/// The deleted bindings that one server has not denied yet, each with a time after its delete. The oldest is
/// first.
struct Pending {
    client: Client,
    server: usize,
    bindings: VecDeque<(String, Instant)>,
}

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let access = Access::new(client.create_namespace("access").await?);
    access.set_up(&mut client).await.map_err(|error| match error {
        Error::Rejected { .. } => unsupported(&error.to_string()),
        _ => error,
    })?;

    let mut servers = Vec::new();
    for server in 0..client.servers() {
        servers.push(Pending { client: client.fork(), server, bindings: VecDeque::new() });
    }

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, 1);
    let mut granted = None;
    while let Some(round) = rounds.next(&mut client).await {
        access.revoke(&mut client, granted, &mut servers).await?;

        // It stays until the next round, so a server that stops following the changes has a binding to keep.
        granted = access.grant(&mut client, format!("r{round}")).await;
        probe_all(&access, &mut servers).await;
    }
    access.revoke(&mut client, granted, &mut servers).await?;

    let mut wait = Wait::new("all servers to deny the users of deleted RoleBindings".to_owned());
    while probe_all(&access, &mut servers).await {
        wait.next(&client).await?;
    }
    Ok(())
}

fn unsupported(reason: &str) -> Error {
    Error::Unsupported(format!("{reason}; without RBAC and impersonation, leave out the scenario access"))
}

/// Returns whether a server still grants by a deleted binding.
async fn probe_all(access: &Access, servers: &mut [Pending]) -> bool {
    let grants = join_all(servers.iter_mut().map(|pending| pending.probe(access))).await;

    grants.contains(&true)
}

impl Access {
    fn new(namespace: String) -> Access {
        Access { bindings: Collection::of_group(RBAC, &namespace, "rolebindings"), namespace }
    }

    /// Creates the role, and makes sure that it is a binding that decides.
    async fn set_up(&self, client: &mut Client) -> Result<(), Error> {
        let role = json!({"rules": [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list"]}]});
        Collection::of_group(RBAC, &self.namespace, "roles").ensure(client, ROLE, role).await?;

        if client.require(self.probe("unbound"), &[403]).await?.is_acknowledged() {
            return Err(unsupported("a user without a RoleBinding may list ConfigMaps"));
        }

        // The first round deletes it. It is not among those that are probed later, as its create may be
        // repeated.
        self.bindings.ensure(client, "bound", self.binding("bound")).await?;
        client.require(self.probe("bound"), &[]).await.map(drop)
    }

    /// Creates a binding. Returns its name if it was certainly created.
    async fn grant(&self, client: &mut Client, name: String) -> Option<String> {
        let create = client.send(self.bindings.create(&name, self.binding(&name))).await;
        if !create.is_acknowledged() {
            return None;
        }

        // A server that caches decisions gets one to cache.
        let probes = (0..client.servers()).map(|server| self.probe(&name).to_server(server)).collect();
        race(client, probes).await;
        Some(name)
    }

    /// Deletes all bindings. From then on, each server must deny the user of the `granted` one.
    async fn revoke(
        &self,
        client: &mut Client,
        granted: Option<String>,
        servers: &mut [Pending],
    ) -> Result<(), Error> {
        self.bindings.sweep(client).await?;

        let Some(name) = granted else { return Ok(()) };
        for pending in servers.iter_mut().filter(|pending| pending.bindings.len() < MAX_PENDING) {
            pending.bindings.push_back((name.clone(), Instant::now()));
        }
        Ok(())
    }

    fn user(&self, name: &str) -> String {
        format!("{}-{name}", self.namespace)
    }

    fn binding(&self, name: &str) -> Value {
        json!({
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": ROLE},
            "subjects": [{"apiGroup": RBAC, "kind": "User", "name": self.user(name)}],
        })
    }

    /// A request that only the binding with this name allows.
    fn probe(&self, name: &str) -> Request {
        Collection::core(&self.namespace, "configmaps").cached_list(name).as_user(&self.user(name))
    }
}

impl Pending {
    /// Forgets the bindings that the server denies. Returns whether it grants by the next one.
    async fn probe(&mut self, access: &Access) -> bool {
        let bound = self.client.options().revocation_bound;

        while let Some((name, deleted)) = self.bindings.front() {
            let probe = access.probe(name).to_server(self.server);
            let is_overdue = deleted.elapsed() > bound;

            let was_ready = is_overdue && self.is_ready().await;
            let call = self.client.send(probe).await;
            let is_proven = was_ready && call.is_acknowledged() && self.is_ready().await;

            if !is_proven && call.code() != Some(403) {
                return call.is_acknowledged();
            }
            self.bindings.pop_front();
        }
        false
    }

    async fn is_ready(&mut self) -> bool {
        self.client.send(Request::get(READYZ).to_server(self.server)).await.is_acknowledged()
    }
}

/// A probe must not be allowed between two successes of `/readyz` on its server, if its binding was deleted
/// long enough before the first of them.
///
/// Behind a load balancer, the three requests may reach different servers.
pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default().counting(Guarantee::Revocation, "denials after a grant");
    // For each binding, the first delete after which it was certainly gone.
    let mut deletes: BTreeMap<String, &Call> = BTreeMap::new();
    // The probes and health checks of each server.
    let mut servers: BTreeMap<usize, Vec<&Call>> = BTreeMap::new();

    for call in recording.calls_of(Scenario::Access) {
        if call.method == Method::DELETE && matches!(call.code(), Some(200 | 404)) {
            deletes.entry(target_name(call)).or_insert(call);
        } else if call.path() == READYZ || is_probe(call) {
            servers.entry(call.server).or_default().push(call);
        }
    }

    for calls in servers.values() {
        count_denials(calls, &mut findings);

        for window in calls.windows(3) {
            let &[before, probe, after] = window else { continue };
            if !(is_ready(before) && is_probe(probe) && probe.is_acknowledged() && is_ready(after)) {
                continue;
            }

            let name = target_name(probe);
            let Some(delete) = deletes.get(&name) else { continue };
            let age = before.begun.elapsed.saturating_sub(delete.ended.elapsed);
            if age > recording.options.revocation_bound {
                let message = format!(
                    "A server that is ready grants by the RoleBinding {name}, {age:.1?} after its delete."
                );
                findings.report(Guarantee::Revocation, message, &[delete, before, probe, after]);
            }
        }
    }
    findings
}

fn count_denials(calls: &[&Call], findings: &mut Findings) {
    let mut granted = BTreeSet::new();

    for probe in calls.iter().filter(|call| is_probe(call)) {
        if probe.is_acknowledged() {
            granted.insert(target_name(probe));
        } else if probe.code() == Some(403) && granted.remove(&target_name(probe)) {
            findings.count(Guarantee::Revocation);
        }
    }
}

fn is_probe(call: &Call) -> bool {
    call.path().ends_with("/configmaps")
}

fn is_ready(call: &Call) -> bool {
    call.path() == READYZ && call.is_acknowledged()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::CallId;
    use crate::scenarios::recorder::Recorder;

    fn delete() -> Request {
        Access::new("n".to_owned()).bindings.delete(&json!({"metadata": {"name": "a"}}), "Background")
    }

    /// Records `/readyz`, a probe and `/readyz` with these status codes.
    fn probe(recorder: &mut Recorder, codes: [u16; 3]) -> Vec<CallId> {
        let requests = [Request::get(READYZ), Access::new("n".to_owned()).probe("a"), Request::get(READYZ)];
        let calls = requests.into_iter().zip(codes);

        calls.map(|(request, code)| recorder.respond(request.to_server(1), code, Value::Null)).collect()
    }

    #[test]
    fn late_grant_of_a_ready_server_is_reported() {
        let mut recorder = Recorder::new(Scenario::Access);

        recorder.lose(delete());
        let mut proof = vec![recorder.respond(delete(), 404, Value::Null)];
        recorder.sleep(recorder.recording.options.revocation_bound.as_secs());
        proof.extend(probe(&mut recorder, [200, 200, 200]));

        assert_eq!(recorder.violations(), [(Guarantee::Revocation, proof)]);
    }

    #[test]
    fn grants_are_allowed_within_the_bound_and_while_not_ready() {
        let mut recorder = Recorder::new(Scenario::Access);
        let bound = recorder.recording.options.revocation_bound.as_secs();

        recorder.lose(delete());
        recorder.sleep(2 * bound);
        probe(&mut recorder, [200, 200, 200]);

        recorder.respond(delete(), 200, Value::Null);
        recorder.sleep(bound - 1);
        probe(&mut recorder, [200, 200, 200]);

        recorder.sleep(2);
        for codes in [[500, 200, 200], [200, 200, 500], [200, 403, 200]] {
            probe(&mut recorder, codes);
        }

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 1);
    }
}
