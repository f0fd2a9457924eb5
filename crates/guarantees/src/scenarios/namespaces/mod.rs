//! Deletes of namespaces, which race with creates in them. In every second namespace a finalizer keeps an
//! object for a while.

mod checks;

use super::support::{Collection, Rounds, Wait, is_terminating, race};
use crate::client::{Client, DOMAIN, Request};
use crate::history::Recording;
use crate::violation::{Evidence, Violation};
use crate::workload::Error;
use futures_util::future::try_join;
use serde_json::{Value, json};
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

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    checks::examine(recording).violations
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    checks::examine(recording).evidence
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
