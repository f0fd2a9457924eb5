//! Creates the CRDs of a workload, and deletes them. It never writes to a CRD that existed before.

use super::{Client, RETRY_PAUSE, Request};
use crate::metadata::name_of;
use crate::workload::Error;
use serde_json::{Value, json};

pub(crate) const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

impl Client {
    /// Creates a CRD through all faults, and registers it for `clean_up`.
    pub(crate) async fn create_crd(&mut self, crd: Value) -> Result<(), Error> {
        let name = name_of(&crd).to_owned();

        self.require_unused(CRDS, &name).await?;
        self.shared.created.lock().crds.insert(name);
        self.create_labeled(CRDS, crd).await
    }

    /// Deletes the CRDs of the workload, and waits until they are gone.
    pub(crate) async fn delete_crds(&mut self) -> Result<(), Error> {
        let created = self.shared.created.lock().crds.clone();
        if created.is_empty() {
            return Ok(());
        }

        loop {
            let mut remaining = self.list_labeled(CRDS).await?;
            remaining.retain(|crd| created.contains(name_of(crd)));
            let Some(crd) = remaining.first() else { return Ok(()) };
            let name = name_of(crd);

            if crd["metadata"]["deletionTimestamp"].is_null() {
                let options = json!({"preconditions": {"uid": crd["metadata"]["uid"]}});
                self.require(Request::delete(format!("{CRDS}/{name}"), options), &[404, 409]).await?;
            }

            if self.is_out_of_time() {
                return Err(Error::Timeout(format!("the removal of the CRD {name}")));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}
