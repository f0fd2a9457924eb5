//! Tokens of service accounts: a kubelet gets them for the pods of its node, and for the audiences that these
//! pods use.

use super::NodeRequest;
use crate::{Rejection, WatchedResource};
use pintle_auth::Decision;
use pintle_config::Gate;
use pintle_meta::field::{aggregate, go_quote};
use pintle_meta::{GroupResource, Object, Status, Value};

struct Migration {
    volume_type: &'static str,
    driver: &'static str,
}

/// Volume types that were replaced by CSI drivers.
///
/// Upstream: csitranslation.CSITranslator
const MIGRATED: [Migration; 7] = [
    Migration { volume_type: "awsElasticBlockStore", driver: "ebs.csi.aws.com" },
    Migration { volume_type: "azureDisk", driver: "disk.csi.azure.com" },
    Migration { volume_type: "azureFile", driver: "file.csi.azure.com" },
    Migration { volume_type: "cinder", driver: "cinder.csi.openstack.org" },
    Migration { volume_type: "gcePersistentDisk", driver: "pd.csi.storage.gke.io" },
    Migration { volume_type: "portworxVolume", driver: "pxd.portworx.com" },
    Migration { volume_type: "vsphereVolume", driver: "csi.vsphere.vmware.com" },
];

/// Why the CSI driver of a volume is unknown.
enum LookupError {
    /// An object does not exist. Another volume may still allow the audience.
    NotFound(String),
    /// The lister has failed.
    Lister(Rejection),
}

impl LookupError {
    fn not_found(group: &str, kind: &str, name: &str) -> LookupError {
        LookupError::NotFound(Status::not_found(&GroupResource::new(group, kind), name).message)
    }
}

impl From<Rejection> for LookupError {
    fn from(rejection: Rejection) -> LookupError {
        LookupError::Lister(rejection)
    }
}

impl NodeRequest<'_> {
    /// Upstream: noderestriction.Plugin.admitServiceAccount
    pub(super) fn admit_token(&self) -> Result<(), Rejection> {
        let bound = |field: &str| self.object.text_at(&["spec", "boundObjectRef", field]);
        let name = bound("name");
        if bound("apiVersion") != "v1" || bound("kind") != "Pod" || name.is_empty() {
            return self.forbid("node requested token not bound to a pod");
        }
        let uid = bound("uid");
        if uid.is_empty() {
            return self.forbid("node requested token with a pod binding without a uid");
        }

        let pod = self.existing_pod(name)?;
        if uid != pod.uid() {
            return self.forbid(format!(
                "the UID in the bound object reference ({uid}) does not match the UID in record. The object \
                 might have been deleted and then recreated"
            ));
        }
        if pod.text_at(&["spec", "nodeName"]) != self.node {
            return self.forbid("node requested token bound to a pod scheduled on a different node");
        }

        if !self.attributes.gates.is_enabled(Gate::ServiceAccountNodeAudienceRestriction) {
            return Ok(());
        }
        let audience = match self.object.items_at(&["spec", "audiences"]) {
            [] => "",
            [audience] => audience.as_str().unwrap_or_default(),
            _ => return self.forbid("node may only request 0 or 1 audiences"),
        };
        self.check_audience(&pod, audience)
    }

    /// Checks that the pod uses the audience, or that the kubelet may request it for any pod.
    ///
    /// Upstream: noderestriction.Plugin.validateNodeServiceAccountAudience
    fn check_audience(&self, pod: &Value, audience: &str) -> Result<(), Rejection> {
        let quoted = go_quote(audience);

        let mut errors: Vec<String> = Vec::new();
        for volume in pod.items_at(&["spec", "volumes"]) {
            match self.volume_uses(pod, volume, audience) {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(LookupError::NotFound(message)) => errors.push(message),
                Err(LookupError::Lister(rejection)) => return Err(rejection),
            }
        }
        if !errors.is_empty() {
            return self.forbid(format!("error validating audience {quoted}: {}", aggregate(errors)));
        }

        let verb = "request-serviceaccounts-token-audience";
        let evaluation = self.evaluate(verb, audience.to_owned(), self.name())?;
        if evaluation.decision == Decision::Allow {
            return Ok(());
        }

        let user = &self.attributes.user.name;
        let (prefix, named) = if self.restricts_signers_and_claims() {
            (String::new(), format!("audience {quoted}"))
        } else {
            (format!("audience {quoted} not found in pod spec volume, "), "this audience".to_owned())
        };
        self.forbid(match evaluation.error {
            Some(error) => format!("{prefix}error authorizing {user} to request tokens for {named}: {error}"),
            None => format!("{prefix}{user} is not authorized to request tokens for {named}"),
        })
    }

    /// Whether a volume of the pod uses tokens for the audience: it projects one, or its CSI driver gets one.
    ///
    /// Upstream: noderestriction.Plugin.podReferencesAudience
    fn volume_uses(&self, pod: &Value, volume: &Value, audience: &str) -> Result<bool, LookupError> {
        let is_token = |source: &Value| {
            let token = source.get("serviceAccountToken").filter(|token| !token.is_null());
            token.is_some_and(|token| token.text_at(&["audience"]) == audience)
        };
        if volume.items_at(&["projected", "sources"]).iter().any(is_token) {
            return Ok(true);
        }

        let has = |path: &[&str]| volume.at(path).is_some_and(|value| !value.is_null());
        let driver_name = if has(&["ephemeral", "volumeClaimTemplate"]) {
            self.driver_of_claim(&format!("{}-{}", pod.name(), volume.text_at(&["name"])))?
        } else if has(&["persistentVolumeClaim"]) {
            self.driver_of_claim(volume.text_at(&["persistentVolumeClaim", "claimName"]))?
        } else {
            driver(volume)
        };
        if driver_name.is_empty() {
            return Ok(false);
        }

        let Some(driver) = self.lister.get(WatchedResource::CsiDrivers, &driver_name)? else {
            return Err(LookupError::not_found("storage.k8s.io", "csidriver", &driver_name));
        };
        let token_requests = driver.items_at(&["spec", "tokenRequests"]);
        Ok(token_requests.iter().any(|token| token.text_at(&["audience"]) == audience))
    }

    /// CSI driver of the volume of a claim.
    ///
    /// Upstream: noderestriction.Plugin.getCSIFromPVC
    fn driver_of_claim(&self, name: &str) -> Result<String, LookupError> {
        let Some(claim) = self.lister.get(WatchedResource::PersistentVolumeClaims, name)? else {
            return Err(LookupError::not_found("", "persistentvolumeclaim", name));
        };

        let name = claim.text_at(&["spec", "volumeName"]);
        let volume =
            if name.is_empty() { None } else { self.lister.get(WatchedResource::PersistentVolumes, name)? };
        match volume {
            Some(volume) => Ok(driver(&volume["spec"])),
            None => Err(LookupError::not_found("", "persistentvolume", name)),
        }
    }
}

/// CSI driver of a volume source, or "".
fn driver(source: &Value) -> String {
    let named = source.text_at(&["csi", "driver"]);
    if !named.is_empty() {
        return named.to_owned();
    }

    let migration = MIGRATED.iter().find(|migration| !source[migration.volume_type].is_null());
    migration.map_or("", |migration| migration.driver).to_owned()
}
