//! PodCertificateRequests: a kubelet requests certificates for the pods of its node, with their true
//! identities. Signers trust these fields without looking them up.

use super::NodeRequest;
use super::pods::MIRROR;
use crate::{Rejection, WatchedResource};
use pintle_auth::Decision;
use pintle_config::Gate;
use pintle_meta::field::go_quote;
use pintle_meta::{Object, Status, Value};
use std::sync::Arc;

impl NodeRequest<'_> {
    /// Upstream: noderestriction.Plugin.admitPodCertificateRequest
    pub(super) fn admit_pod_certificate_request(&self) -> Result<(), Rejection> {
        if !self.attributes.gates.is_enabled(Gate::PodCertificateRequest) {
            return self.forbid("PodCertificateRequest feature gate is disabled");
        }
        if !self.attributes.is_create() {
            return self.forbid(format!("unexpected operation {}", self.attributes.operation.name()));
        }
        if !self.attributes.subresource.is_empty() {
            return self.forbid(format!("unexpected subresource {}", self.attributes.subresource));
        }

        let quoted_pod = go_quote(&format!("{}/{}", self.attributes.namespace, self.requested("podName")));
        self.check_requested_node(&quoted_pod)?;

        let described = format!("pod {quoted_pod}");
        let pod = self.get_named(WatchedResource::Pods, self.requested("podName"), &described, "pod")?;
        self.check_requested_pod(&pod, &quoted_pod)?;
        self.check_requested_service_account(&quoted_pod)?;

        if self.restricts_signers_and_claims() {
            self.check_requested_signer(&pod, &quoted_pod)?;
        }
        Ok(())
    }

    /// `quoted_pod` is the namespace and name of the pod, for errors.
    fn check_requested_node(&self, quoted_pod: &str) -> Result<(), Rejection> {
        let name = self.requested("nodeName");
        if name != self.node {
            return self.forbid(format!(
                "PodCertificateRequest.Spec.NodeName={}, which is not the requesting node {}",
                go_quote(name),
                go_quote(self.node)
            ));
        }

        let node =
            self.get_named(WatchedResource::Nodes, name, &format!("node {}", go_quote(name)), "node")?;
        let uid = self.requested("nodeUID");
        if uid != node.uid() {
            return Err(retryable(format!(
                "PodCertificateRequest for pod {quoted_pod} names node UID {}, inconsistent with the running node ({})",
                go_quote(uid),
                go_quote(node.uid())
            )));
        }
        Ok(())
    }

    fn check_requested_pod(&self, pod: &Value, quoted_pod: &str) -> Result<(), Rejection> {
        let uid = self.requested("podUID");
        if uid != pod.uid() {
            return Err(retryable(format!(
                "PodCertificateRequest for pod {quoted_pod} contains pod UID ({}) which differs from running pod {}",
                go_quote(uid),
                go_quote(pod.uid())
            )));
        }

        if pod.text_at(&["spec", "nodeName"]) != self.node {
            let node = go_quote(self.node);
            return self.forbid(format!(
                "pod {quoted_pod} is not running on node {node} named in the PodCertificateRequest"
            ));
        }
        if pod.annotations().is_some_and(|annotations| annotations.contains_key(MIRROR)) {
            return self.forbid(format!("pod {quoted_pod} is a mirror pod"));
        }

        let account = self.requested("serviceAccountName");
        let account_of_pod = pod.text_at(&["spec", "serviceAccountName"]);
        if account != account_of_pod {
            return self.forbid(format!(
                "PodCertificateRequest for pod {quoted_pod} contains serviceAccountName ({}) that differs from \
                 running pod ({})",
                go_quote(account),
                go_quote(account_of_pod)
            ));
        }
        Ok(())
    }

    fn check_requested_service_account(&self, quoted_pod: &str) -> Result<(), Rejection> {
        let name = self.requested("serviceAccountName");
        let described =
            format!("service account {}", go_quote(&format!("{}/{name}", self.attributes.namespace)));
        let account = self.get_named(WatchedResource::ServiceAccounts, name, &described, "serviceaccount")?;

        let uid = self.requested("serviceAccountUID");
        if uid != account.uid() {
            return Err(retryable(format!(
                "PodCertificateRequest for pod {quoted_pod} names service account UID {}, which differs from the \
                 running service account ({})",
                go_quote(uid),
                go_quote(account.uid())
            )));
        }
        Ok(())
    }

    /// Checks that the pod mounts a certificate of the signer, or that the kubelet may request one anyway.
    ///
    /// Upstream: noderestriction.Plugin.validateNodePodCertificateSigner
    fn check_requested_signer(&self, pod: &Value, quoted_pod: &str) -> Result<(), Rejection> {
        let signer = self.requested("signerName");
        let volumes = pod.items_at(&["spec", "volumes"]).iter();
        let mut sources = volumes.flat_map(|volume| volume.items_at(&["projected", "sources"]));
        if sources.any(|source| source["podCertificate"]["signerName"].as_str() == Some(signer)) {
            return Ok(());
        }

        // In a rule, a slash would begin a subresource.
        let resource = signer.replace('/', ":");
        let verb = "request-serviceaccounts-podcertificate-signer";
        let evaluation = self.evaluate(verb, resource, self.requested("serviceAccountName"))?;
        if evaluation.decision == Decision::Allow {
            return Ok(());
        }

        let user = &self.attributes.user.name;
        let signer = go_quote(signer);
        self.forbid(match evaluation.error {
            Some(error) => {
                format!(
                    "error authorizing {user} to request podcertificaterequests for signer {signer}: {error}"
                )
            }
            None => format!(
                "pod {quoted_pod} does not mount a podCertificate projected volume for signer {signer}"
            ),
        })
    }

    fn requested(&self, field: &str) -> &str {
        self.object.text_at(&["spec", field])
    }

    /// An object that the request names. `described` and `singular` are its words in the error.
    fn get_named(
        &self,
        kind: WatchedResource,
        name: &str,
        described: &str,
        singular: &str,
    ) -> Result<Arc<Value>, Rejection> {
        self.lister.get(kind, name)?.ok_or_else(|| {
            let name = go_quote(name);
            retryable(format!(
                "while retrieving {described} named in the PodCertificateRequest: {singular} {name} not found"
            ))
        })
    }
}

/// 500 instead of 403, so that the kubelet tries again: its own view may be ahead or behind.
fn retryable(message: String) -> Rejection {
    Status::unclassified(message).into()
}
