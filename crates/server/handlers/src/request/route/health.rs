//! `/healthz`, `/livez`, `/readyz`: health checks of the server.
//!
//! Each path runs a list of named checks. `?verbose` lists all of them, `?exclude=` skips some, and a subpath
//! runs one. Everybody may read the lists, so they have no reasons: these are in the log, and in the
//! responses of single checks.

use super::{measure, not_found};
use crate::server::{FailingChecks, Server, record_health_check};
use pintle_auth::Authorized;
use pintle_context::Query;
use pintle_meta::Status;
use pintle_storage::ClusterIndex;
use pintle_transport::{Response, response};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) const PATHS: [&str; 3] = ["/healthz", "/livez", "/readyz"];

/// Health check that was run.
struct Check {
    name: Cow<'static, str>,
    /// Name by which it is excluded together with other checks.
    group: Option<&'static str>,
    /// Whether its failure is only reported, and does not fail the list that has it.
    is_advisory: bool,
    /// An error has the reason.
    outcome: Result<(), String>,
}

impl Check {
    fn new(name: &'static str, holds: bool, reason: &str) -> Check {
        Check::with_outcome(name, if holds { Ok(()) } else { Err(reason.to_owned()) })
    }

    fn with_outcome(name: impl Into<Cow<'static, str>>, outcome: Result<(), String>) -> Check {
        Check { name: name.into(), group: None, is_advisory: false, outcome }
    }

    /// Check of the cluster of an override. If that has only custom resources, its outage must not make a load balancer
    /// drop all servers at once: they respond with 503 for those, and serve everything else.
    fn for_override(self, group: &'static str, server: &Server, cluster: ClusterIndex) -> Check {
        let is_advisory = !server.storage.clusters.has_built_in_resources(cluster);
        Check { group: Some(group), is_advisory, ..self }
    }
}

/// Runs all checks of `path`, in kube-apiserver's order. As there, `livez` includes storage.
fn run(server: &Server, path: &str) -> Vec<Check> {
    let is_readyz = path == "readyz";
    let mut checks = vec![
        Check::new("ping", true, ""),
        Check::new("log", !(server.config.log_is_blocked)(), "logging blocked"),
    ];

    // After a restart, the server would no longer know that its storage has had other data.
    let waits_for_data = path == "livez" && server.storage.data_checks.refusal().is_some();
    for cluster in server.storage.clusters.indexes() {
        let health = storage_health(server, cluster);
        checks.push(if waits_for_data { Check { outcome: Ok(()), ..health } } else { health });
        if is_readyz {
            checks.push(storage_readiness(server, cluster));
        }
    }
    if is_readyz {
        checks.push(informer_sync(server));
    }

    // A restart does not help a KMS plugin.
    if path != "livez"
        && let Some(outcome) = server.storage.encryption.health()
    {
        checks.push(Check::with_outcome("kms-providers", outcome));
    }

    // A restart would only delay a long start. One that waits for a key must stay up, so that it can be repaired.
    let is_in_grace_period = server.lifecycle.started.elapsed() <= server.config.livez_grace_period;
    let is_waiting = waits_for_data || server.storage.key_checks.has_failure();
    let is_starting = path == "livez" && (is_in_grace_period || is_waiting);
    for (hook, has_passed) in server.lifecycle.start_hooks.all() {
        checks.push(Check::new(hook.check_name(), has_passed || is_starting, "not finished"));
    }

    if is_readyz {
        let issuer = server.access.authentication.token_issuer.as_ref();
        if let Some(signer) = issuer.and_then(|issuer| issuer.external_signer()) {
            let reason = "--service-account-signing-endpoint has not sent its keys";
            checks.push(Check::new("external-jwt-signer", signer.is_ready(), reason));
        }

        let is_stopping = server.lifecycle.stopping.announced.is_cancelled();
        checks.push(Check::new("shutdown", !is_stopping, "process is shutting down"));
    }
    checks
}

/// Upstream: options.EtcdOptions.addEtcdHealthEndpoint
fn storage_health(server: &Server, cluster: ClusterIndex) -> Check {
    const NAME: &str = "etcd";

    let outcome = server.storage.health(cluster).health;
    if cluster == ClusterIndex::MAIN {
        return Check::with_outcome(NAME, outcome);
    }
    Check::with_outcome(format!("etcd-override-{}", cluster.get() - 1), outcome)
        .for_override(NAME, server, cluster)
}

/// That of an override also covers its part of the watch cache, so that no other check fails during its
/// outage. It says nothing about encryption keys, because probes exclude it.
fn storage_readiness(server: &Server, cluster: ClusterIndex) -> Check {
    const NAME: &str = "etcd-readiness";

    let mut outcome = server.storage.health(cluster).readiness;
    if cluster == ClusterIndex::MAIN {
        return Check::with_outcome(NAME, outcome);
    }

    if outcome.is_ok()
        && server.storage.clusters.is_used(cluster)
        && !server.storage.cache.cluster(cluster).is_ready()
    {
        outcome = Err("the watch cache is not loaded".to_owned());
    }
    Check::with_outcome(format!("etcd-override-readiness-{}", cluster.get() - 1), outcome)
        .for_override(NAME, server, cluster)
}

/// Unlike in kube-apiserver it can fail again, so that a server that is ready does not grant by a long
/// deleted binding.
fn informer_sync(server: &Server) -> Check {
    const NAME: &str = "informer-sync";

    if !server.storage.cache.is_ready() {
        return Check::new(NAME, false, "the watch cache is not loaded");
    }
    if let Err(reason) = server.storage.key_checks.readiness() {
        return Check::new(NAME, false, &reason);
    }
    if !server.access.admission.has_synced() {
        return Check::new(
            NAME,
            false,
            "an admission policy, binding or webhook configuration can't be read",
        );
    }

    Check::new(NAME, server.access.rbac.is_fresh(), "roles and role bindings are behind the storage")
}

/// Responds to `path`, which is one of [`PATHS`], or to a single check below it.
pub(super) async fn respond(
    server: Arc<Server>,
    request: Authorized,
    path: &'static str,
) -> Result<Response, Status> {
    let checks = run(&server, &path[1..]);
    let Some(name) = request.received.info.path[path.len()..].strip_prefix('/') else {
        // Single checks are not counted, as in kube-apiserver.
        measure::path(&server, &request, path);
        return Ok(all(&path[1..], checks, &request.received.query, &server.monitoring.failing_checks));
    };

    let Some(check) = checks.into_iter().find(|check| check.name == name) else { return Ok(not_found()) };
    Ok(match check.outcome {
        Ok(()) => response::text(200, "ok"),
        Err(reason) => response::text(500, format!("internal server error: {reason}\n")),
    })
}

/// Returns the paths of all checks, for the index.
pub(super) fn paths(server: &Server) -> Vec<String> {
    let mut paths = Vec::from(PATHS.map(str::to_owned));
    for path in PATHS {
        paths.extend(run(server, &path[1..]).iter().map(|check| format!("{path}/{}", check.name)));
    }
    paths
}

/// Responds with the result of all checks. Probes are frequent, so it logs only when a check begins to fail.
///
/// Upstream: healthz.handleRootHealth
fn all(path: &'static str, checks: Vec<Check>, query: &Query, failing: &FailingChecks) -> Response {
    let excluded: BTreeSet<&str> = query.all("exclude").collect();
    let mut unmatched = excluded.clone();
    let mut output = String::new();
    let mut failed = Vec::new();
    let mut has_new_failure = false;

    for Check { name, group, is_advisory, outcome } in checks {
        let line = if excluded.contains(&*name) {
            unmatched.remove(&*name);
            format!("[+]{name} excluded: ok")
        } else if let Some(group) = group.filter(|group| excluded.contains(group)) {
            format!("[+]{name} excluded with {group}: ok")
        } else if let Err(reason) = outcome {
            record_health_check(&name, path, false);
            let is_new = failing.lock().insert((path, name.to_string()));

            if is_advisory {
                if is_new {
                    tracing::warn!(path, %name, reason, "health check failed; only custom resources are affected");
                }
                format!("[+]{name} ignored: only custom resources are unavailable")
            } else {
                has_new_failure |= is_new;
                failed.push(format!("{name}: {reason}"));
                format!("[-]{name} failed: reason withheld")
            }
        } else {
            record_health_check(&name, path, true);
            failing.lock().remove(&(path, name.to_string()));
            format!("[+]{name} ok")
        };
        output.push_str(&line);
        output.push('\n');
    }

    if !unmatched.is_empty() {
        let names: Vec<String> = unmatched.iter().map(|name| pintle_meta::field::go_quote(name)).collect();
        let names = names.join(",");
        output.push_str(&format!("warn: some health checks cannot be excluded: no matches for {names}\n"));
    }
    if has_new_failure {
        tracing::warn!(path, failed = failed.join("; "), "health check failed; responding with 500");
    }

    if !failed.is_empty() {
        response::text(500, format!("{output}{path} check failed\n"))
    } else if query.first("verbose").is_some() {
        response::text(200, format!("{output}{path} check passed\n"))
    } else {
        response::text(200, "ok")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_server::test_server;
    use http_body_util::BodyExt;
    use pintle_storage::StorageClusters;
    use pintle_storage::memory::Memory;
    use std::time::Duration;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    async fn response_for(query: &str, log_is_blocked: bool) -> (u16, String) {
        let checks = vec![
            Check::new("ping", true, ""),
            Check::new("log", !log_is_blocked, "logging blocked"),
            Check::new("poststarthook/rbac/bootstrap-roles", true, ""),
        ];
        let response = all("livez", checks, &Query::parse(query), &FailingChecks::default());
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn server_is_not_ready_while_roles_and_bindings_are_behind() {
        check_readiness_follows_roles(Memory::new()).await;
        check_readiness_follows_roles(Memory::without_progress()).await;
    }

    async fn check_readiness_follows_roles(storage: Memory) {
        let tasks = TaskTracker::new();
        let server = test_server(Arc::new(storage), &tasks, CancellationToken::new());
        let is_synced = || {
            run(&server, "readyz").iter().any(|check| check.name == "informer-sync" && check.outcome.is_ok())
        };
        server.storage.cache.wait_ready().await;
        assert!(is_synced());

        // Without its informers the index does not advance, although storage and the watch cache work.
        tokio::time::sleep(Duration::from_secs(21)).await;
        server.access.rbac.check_freshness().await;
        assert!(!is_synced());

        tasks.spawn(server.access.rbac.clone().run_informers());
        server.access.rbac.check_freshness().await;
        assert!(is_synced());
    }

    #[tokio::test]
    async fn checks_of_overrides_are_excluded_with_those_of_the_main_cluster() {
        let clusters = StorageClusters::from(Arc::new(Memory::new()));
        let clusters = clusters.with_override(Arc::new(Memory::new()), &["events"]);
        let server = test_server(clusters, &TaskTracker::new(), CancellationToken::new());

        let query = Query::parse("verbose&exclude=etcd");
        let response = all("readyz", run(&server, "readyz"), &query, &FailingChecks::default());
        let body = response.into_body().collect().await.unwrap().to_bytes();
        let lines = "[+]etcd excluded: ok\n[-]etcd-readiness failed: reason withheld\n\
                     [+]etcd-override-0 excluded with etcd: ok\n[-]etcd-override-readiness-0 failed: reason withheld\n";
        assert!(String::from_utf8_lossy(&body).contains(lines), "{body:?}");
    }

    #[tokio::test]
    async fn response_lists_checks_as_in_kube_apiserver() {
        assert_eq!(response_for("", false).await, (200, "ok".to_owned()));
        let passed = "[+]ping ok\n[+]log ok\n[+]poststarthook/rbac/bootstrap-roles ok\nlivez check passed\n";
        assert_eq!(response_for("verbose", false).await, (200, passed.to_owned()));

        let failed = "[+]ping ok\n[-]log failed: reason withheld\n[+]poststarthook/rbac/bootstrap-roles ok\n\
                      livez check failed\n";
        assert_eq!(response_for("", true).await, (500, failed.to_owned()));
        assert_eq!(response_for("exclude=log", true).await, (200, "ok".to_owned()));

        let excluded = "[+]ping ok\n[+]log excluded: ok\n[+]poststarthook/rbac/bootstrap-roles ok\n\
                        warn: some health checks cannot be excluded: no matches for \"a\",\"b\"\n\
                        livez check passed\n";
        let query = "verbose&exclude=b&exclude=log&exclude=a";
        assert_eq!(response_for(query, true).await, (200, excluded.to_owned()));
    }
}
