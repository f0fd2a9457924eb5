//! Deletes objects whose time is over: finished Jobs with a time to live, old CertificateSigningRequests, and
//! expired bootstrap tokens. Objects of a resource that is turned off stay.

use super::lister::{Key, Lister};
use super::queue::{Queue, Synced};
use futures_util::future::join_all;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::time::Time;
use pintle_meta::{Object, Value, base64};
use pintle_resources::cache_status;
use pintle_watchcache::{Entry, Freshness};
use pintle_x509::{Certificate, pem};
use std::sync::Arc;
use std::time::Duration;

/// In seconds.
const HOUR: i64 = 60 * 60;
/// Interval between two scans of the CertificateSigningRequests.
const CLEANER_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// A controller that deletes the expired objects of one resource.
struct Rule {
    /// Name of the controller.
    name: &'static str,
    group: &'static str,
    plural: &'static str,
    /// The only namespace in which objects expire; `None` for all.
    namespace: Option<&'static str>,
    /// `propagationPolicy` of the deletions.
    propagation: Option<&'static str>,
    /// When an object expires, in seconds since 1970.
    expiry: fn(&Value) -> Option<i64>,
}

const RULES: [Rule; 2] = [
    Rule {
        name: "ttl-after-finished-controller",
        group: "batch",
        plural: "jobs",
        namespace: None,
        propagation: Some("Foreground"),
        expiry: job_expiry,
    },
    Rule {
        name: "token-cleaner",
        group: "",
        plural: "secrets",
        namespace: Some("kube-system"),
        propagation: None,
        expiry: bootstrap_token_expiry,
    },
];

pub(super) async fn run(server: Arc<Server>) {
    let rules = join_all(RULES.iter().map(|rule| run_rule(&server, rule)).collect::<Vec<_>>());
    tokio::join!(rules, clean_signing_requests(&server));
}

/// Scans all requests once an hour, so a client can still read one that has just expired.
///
/// Upstream: cleaner.CSRCleanerController
async fn clean_signing_requests(server: &Arc<Server>) {
    let client = ControllerClient { server, name: "certificate-controller" };
    let Some(requests) = &Lister::find(server, "certificates.k8s.io", "certificatesigningrequests") else {
        return;
    };

    let queue = Queue::new(client.name);
    queue.add(());
    queue.run(|()| delete_expired_requests(client, requests)).await;
}

/// A request that can't be decoded or deleted does not hold up the others.
async fn delete_expired_requests(client: ControllerClient<'_>, requests: &Lister) -> Synced {
    let mut entries = requests.list(None, Freshness::Any).await?;

    let mut outcome = Ok(Some(CLEANER_INTERVAL));
    while let Some(entry) = entries.next().await.map_err(cache_status)? {
        let request = match requests.decode(&entry) {
            Ok(request) => request,
            Err(status) => {
                outcome = Err(status);
                continue;
            }
        };

        let is_expired =
            signing_request_expiry(&request).is_some_and(|end| end < client.server.sources.unix_seconds());
        if is_expired && let Err(status) = client.delete(&requests.endpoint, &request, None).await {
            outcome = Err(status);
        }
    }
    outcome
}

async fn run_rule(server: &Arc<Server>, rule: &Rule) {
    let client = ControllerClient { server, name: rule.name };
    let Some(lister) = Lister::find(server, rule.group, rule.plural) else { return };

    let is_wanted = |entry: &Entry| rule.namespace.is_none_or(|only| only == entry.namespace());
    lister.sync_each(rule.name, is_wanted, |key| sync(client, rule, &lister, key)).await;
}

async fn sync(client: ControllerClient<'_>, rule: &Rule, lister: &Lister, key: Key) -> Synced {
    let Some(object) = lister.get(&key.namespace, &key.name, Freshness::Any).await? else { return Ok(None) };
    if object.deletion_timestamp().is_some() {
        return Ok(None);
    }
    let Some(expiry) = (rule.expiry)(&object) else { return Ok(None) };

    let seconds_left = expiry - client.server.sources.unix_seconds();
    if seconds_left > 0 {
        return Ok(Some(Duration::from_secs(seconds_left.unsigned_abs())));
    }

    // The resourceVersion is a precondition, so an object whose time was extended stays.
    client.delete(&lister.endpoint, &object, rule.propagation).await?;
    Ok(None)
}

fn unix_seconds(time: &str) -> Option<i64> {
    Time::parse(time).ok().map(Time::unix)
}

/// Upstream: ttlafterfinished.timeLeft
fn job_expiry(job: &Value) -> Option<i64> {
    let is_final = |condition: &&Value| {
        matches!(condition.text_at(&["type"]), "Complete" | "Failed")
            && condition.text_at(&["status"]) == "True"
    };
    let finished = job.items_at(&["status", "conditions"]).iter().find(is_final)?;

    let finished_at = unix_seconds(finished.text_at(&["lastTransitionTime"]))?;
    let ttl = job["spec"]["ttlSecondsAfterFinished"].as_int()?;
    Some(finished_at + ttl)
}

/// An hour after it was issued, denied or has failed; else a day after its creation or approval. At the
/// latest when its certificate expires.
///
/// Upstream: cleaner.CSRCleanerController.handle
fn signing_request_expiry(request: &Value) -> Option<i64> {
    match request.items_at(&["status", "conditions"]) {
        [] => {
            let created_at = unix_seconds(request.meta_text("creationTimestamp"))?;
            Some(created_at + 24 * HOUR)
        }
        conditions => conditions.iter().filter_map(|condition| expiry_by_condition(request, condition)).min(),
    }
}

fn expiry_by_condition(request: &Value, condition: &Value) -> Option<i64> {
    let is_issued = !request.text_at(&["status", "certificate"]).is_empty();
    let condition_type = condition.text_at(&["type"]);
    let retention = match condition_type {
        "Approved" if !is_issued => 24 * HOUR,
        "Approved" | "Denied" | "Failed" => HOUR,
        _ => return None,
    };

    let retention_end =
        unix_seconds(condition.text_at(&["lastUpdateTime"])).map(|updated| updated + retention);
    let not_after = if condition_type == "Approved" { certificate_expiry(request) } else { None };
    retention_end.into_iter().chain(not_after).min()
}

fn certificate_expiry(request: &Value) -> Option<i64> {
    let text = base64::decode(request.text_at(&["status", "certificate"]).as_bytes()).ok()?;
    let (block, _) = pem::decode(&text)?;
    let certificates = Certificate::parse_all(&block.bytes).ok()?;
    Some(certificates.first()?.not_after)
}

/// A token with an invalid expiration has expired. Upstream: bootstrap.TokenCleaner
fn bootstrap_token_expiry(secret: &Value) -> Option<i64> {
    let expiration = base64::decode(secret.text_at(&["data", "expiration"]).as_bytes()).ok()?;
    if secret.text_at(&["type"]) != "bootstrap.kubernetes.io/token" || expiration.is_empty() {
        return None;
    }

    Some(unix_seconds(&String::from_utf8_lossy(&expiration)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::pki::Subject;

    #[test]
    fn signing_request_expires_with_its_certificate() {
        let expired = Subject::default().not_after(2000, 1, 1).self_signed();
        let certificate = base64::encode(pem::encode("CERTIFICATE", &expired.der).as_bytes());

        let conditions = "[{type: Approved, lastUpdateTime: '2020-01-01T00:00:00Z'}]";
        let text = format!("{{status: {{certificate: '{certificate}', conditions: {conditions}}}}}");
        let request = pintle_schema::yaml::parse(text.as_bytes()).unwrap().value;
        assert_eq!(signing_request_expiry(&request), unix_seconds("2000-01-01T00:00:00Z"));
    }

    #[test]
    fn signing_requests_stay_for_an_hour_after_a_decision_and_else_for_a_day() {
        let condition =
            |kind: &str| format!("conditions: [{{type: {kind}, lastUpdateTime: '1970-01-01T00:00:10Z'}}]");
        for (status, expected) in [
            (String::new(), 24 * HOUR + 1),
            (condition("Approved"), 24 * HOUR + 10),
            (format!("certificate: AAAA, {}", condition("Approved")), HOUR + 10),
            (condition("Denied"), HOUR + 10),
        ] {
            let text =
                format!("{{metadata: {{creationTimestamp: '1970-01-01T00:00:01Z'}}, status: {{{status}}}}}");
            let request = pintle_schema::yaml::parse(text.as_bytes()).unwrap().value;
            assert_eq!(signing_request_expiry(&request), Some(expected), "{status}");
        }
    }
}
