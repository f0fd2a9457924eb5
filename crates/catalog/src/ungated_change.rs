//! Changes of behavior that a Kubernetes release made without a feature gate. Handlers, admission plugins and
//! authorizers ask for them by name, so that they never compare versions.

use crate::feature_gates::FeatureGates;
use pintle_meta::KubernetesVersion;

/// Change of behavior that only the Kubernetes version of a server selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UngatedChange {
    /// The audit annotation of ValidatingAdmissionPolicies lists several failures, not only the first.
    AuditOfAllPolicyFailures,
    /// A create by an update or an apply removes the system fields of metadata, also those that admission has set.
    CreateByUpdateWipesSystemFields,
    /// The Node authorizer knows the subresource `status` of CSINodes.
    CsiNodeStatus,
    /// NodeDeclaredFeatureValidator also checks the nodes of ResourceSlices.
    DeclaredFeaturesOfResourceSlices,
    /// A malformed patch is rejected before the object is looked up, and errors call a YAML body a patch.
    MalformedPatchFailsEarly,
    /// NamespaceLifecycle allows updates in a namespace that does not exist.
    MissingNamespaceAllowsUpdates,
    /// A parameter that a binding names is looked up again if the cache lacks it, even if it is optional.
    NamedPolicyParamsAreCurrent,
    /// NodeRestriction checks the signer of a PodCertificateRequest, and protects the node-allocatable claims of pods.
    /// Its message about the audience of a token is shorter.
    NodeRestrictionOfSignersAndClaims,
    /// The proxy of a Service ignores its Endpoints.
    ServiceProxyUsesOnlySlices,
    /// A TokenRequest has attestations, and can name a webhook configuration.
    TokenAttestations,
    /// An unsafe delete can be a dry run. It gets 409 for a readable object, and 404 for a missing one.
    UnsafeDeleteInOneStep,
}

impl UngatedChange {
    /// Whether a server with these gates has the change.
    pub fn applies(self, gates: FeatureGates) -> bool {
        gates.version() >= self.since()
    }

    /// First version that has the change.
    fn since(self) -> KubernetesVersion {
        match self {
            UngatedChange::AuditOfAllPolicyFailures
            | UngatedChange::CreateByUpdateWipesSystemFields
            | UngatedChange::CsiNodeStatus
            | UngatedChange::DeclaredFeaturesOfResourceSlices
            | UngatedChange::MalformedPatchFailsEarly
            | UngatedChange::MissingNamespaceAllowsUpdates
            | UngatedChange::NamedPolicyParamsAreCurrent
            | UngatedChange::NodeRestrictionOfSignersAndClaims
            | UngatedChange::ServiceProxyUsesOnlySlices
            | UngatedChange::TokenAttestations
            | UngatedChange::UnsafeDeleteInOneStep => KubernetesVersion::new(37),
        }
    }
}
