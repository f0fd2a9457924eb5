//! Audit logging: which requests have events, what they contain, and what happens if they can't be stored.

mod backends;
mod contents;
mod paths;
mod secrets;
mod stages;

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN, request};

/// Server with an audit log.
struct Audited {
    server: Apiserver,
    directory: Directory,
}

impl Audited {
    /// Starts a server with these policy rules, as YAML, and waits until it is ready.
    async fn start(rules: &str, flags: &[&str]) -> Audited {
        let directory = Directory::new();
        let policy = policy(&directory, rules);
        let log = directory.flag("--audit-log-path", "audit.log");
        let server = Apiserver::in_memory(&[&[policy.as_str(), &log], flags].concat()).await;
        Audited { server, directory }
    }

    /// Events of the request with this audit ID, in the order of the log.
    fn events(&self, id: &str) -> Vec<Value> {
        let log = std::fs::read(self.directory.path().join("audit.log")).unwrap();
        // The server may be in the middle of the last line.
        let lines = log.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
        let events = lines.map(|line| parse(line).unwrap());
        events.filter(|event| event.text_at(&["auditID"]) == id).collect()
    }

    /// Waits until a request has an event at `stage`, and returns all its events.
    async fn until(&self, id: &str, stage: &str) -> Vec<Value> {
        eventually!({
            let events = self.events(id);
            let has_stage = events.iter().any(|event| event.text_at(&["stage"]) == stage);
            if has_stage { Ok(events) } else { Err(format!("no {stage} of {id}: {events:#?}")) }
        })
        .await
    }

    /// Sends a request as the administrator, with this audit ID.
    async fn send(&self, id: &str, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Reply {
        let headers = [&[("authorization", TOKEN), ("audit-id", id)], headers].concat();
        let mut connection = self.server.connect(Protocol::H2).await;
        connection.send(request(method, path, &headers, body.to_owned())).await.unwrap()
    }
}

/// Writes a policy with these rules, and returns the flag for it.
fn policy(directory: &Directory, rules: &str) -> String {
    let text = format!("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n{rules}\n");
    directory.write_flag("--audit-policy-file", "policy.yaml", &text)
}

fn stages(events: &[Value]) -> Vec<&str> {
    events.iter().map(|event| event.text_at(&["stage"])).collect()
}
