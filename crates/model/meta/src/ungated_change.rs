//! The table of all differences between Kubernetes versions that no feature gate and no data file selects. Code asks
//! for a difference by its name, and never compares versions itself.

use crate::KubernetesVersion;

/// Defines [`UngatedChange`]. A row has a name, and the range of minor versions that have this behavior.
macro_rules! ungated_changes {
    ($($(#[$doc:meta])+ $name:ident: $minors:expr;)+) => {
        /// Change of behavior that only the Kubernetes version of a server selects.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum UngatedChange {
            $($(#[$doc])+ $name,)+
        }

        impl UngatedChange {
            #[cfg(test)]
            const ALL: &[UngatedChange] = &[$(UngatedChange::$name),+];

            /// Whether a server has the change. `server` is its version, or its feature gates.
            pub fn applies(self, server: impl Into<KubernetesVersion>) -> bool {
                let minor = server.into().minor();
                match self {
                    $(UngatedChange::$name => ($minors).contains(&minor),)+
                }
            }
        }
    };
}

ungated_changes! {
    // Kubernetes 1.34

    /// CRDs have the formats `k8s-long-name` and `k8s-short-name`.
    NameFormats: 34..;

    // Kubernetes 1.35

    /// A ResourceClaim keeps its `allocationTimestamp` while DRADeviceBindingConditions is off.
    AllocationTimestampIsUngated: 35..;
    /// A ResourceClaim loses its `tolerations` and `distinctAttribute` while their gates are off.
    ClaimsDropAllDisabledFields: 35..;
    /// A ResourceSlice has either counter sets or devices, and each list has its own limit. Before, devices consume the
    /// counters of their own slice, and the limits are those of totals.
    CountersAreInOwnSlices: 35..;
    /// An init container can't leave the terminated state against its own restart policy, even if that of the Pod
    /// allows it.
    InitContainerPolicyForbidsRestart: 35..;
    /// An init container with `restartPolicyRules` needs a `restartPolicy`.
    InitContainerRulesNeedPolicy: 35..;
    /// A quota counts the requests of Pods for `deviceclass.resource.kubernetes.io/NAME`.
    QuotaCountsImplicitDeviceResources: 35..;
    /// A ResourceSlice gets a warning about upper case in the name of its driver.
    WarningOfUpperCaseDriver: 35..;

    // Kubernetes 1.36

    /// A map or list stays empty when an apply removes its last member, unless the apply sets it to `null`. In other
    /// versions it always becomes `null`.
    ApplyKeepsEmptiedCollections: 36..37;
    /// An init container that is no sidecar can't have the resize policy `RestartContainer`.
    InitContainerResizeCannotRestart: 36..;
    /// A number in a custom object must be in the range of its type and its format, such as `int32`.
    NumbersHaveRangeOfFormat: 36..;
    /// A DeviceTaintRule whose effect changes gets a new `timeAdded`, unless the client sets one.
    TaintEffectRenewsTimeAdded: 36..;
    /// An update of a VolumeAttachment validates the names of its attacher and its volume, as a create does.
    VolumeAttachmentUpdateValidatesNames: 36..;

    // Kubernetes 1.37

    /// An access review with both kinds of attributes, or with neither, has its error at `spec`.
    AccessReviewReportsAttributesAtSpec: 37..;
    /// The tolerations in the allocation of a ResourceClaim are validated.
    AllocatedTolerationsAreValidated: 37..;
    /// The audit annotation of ValidatingAdmissionPolicies lists several failures, not only the first.
    AuditOfAllPolicyFailures: 37..;
    /// The target of a Binding must be a valid name of a node.
    BindingTargetIsNodeName: 37..;
    /// A default outside of the `validRange` of a capacity is reported at `default`, not at the bound.
    CapacityDefaultHasOwnErrors: 37..;
    /// The amounts of a `validRange` with a step must fit into 64 bits.
    CapacityRangeFitsInt64: 37..;
    /// CEL has other estimates for the costs of several functions.
    CelCostEstimatesAreRevised: 37..;
    /// The estimated cost of a rule of a CRD takes into account that `metadata.name` has at most 253 bytes.
    CelCostOfNamesIsBounded: 37..;
    /// A new CEL expression can't call `duration` with an integer.
    CelLacksDurationOfInt: 37..;
    /// CEL reads field names in backticks.
    CelReadsBackticks: 37..;
    /// In CEL, a set or a map list differs from a list that repeats one of its items in place of another.
    CelSetEqualityCountsDuplicates: 37..;
    /// The error about an unknown claim in `allocatedResourcesStatus` says when the name has a request.
    ClaimHealthErrorExplainsRequests: 37..;
    /// An empty type or status of a condition is reported as required, and a duplicate at the item.
    ConditionErrorsAreDeclarative: 37..;
    /// The status of a container can have user IDs up to 2^32 - 1.
    ContainerStatusHasAnyLinuxUid: 37..;
    /// A table of CRDs has their served versions, their short names, and whether they are established.
    CrdColumns: 37..;
    /// A create by an update or an apply removes the system fields of metadata, also those that admission has set.
    CreateByUpdateWipesSystemFields: 37..;
    /// The Node authorizer knows the subresource `status` of CSINodes.
    CsiNodeStatus: 37..;
    /// The errors of declarative rules that are beta replace the handwritten ones.
    DeclarativeBetaRules: 37..;
    /// NodeDeclaredFeatureValidator also checks the nodes of ResourceSlices.
    DeclaredFeaturesOfResourceSlices: 37..;
    /// The error about an `endPort` of a NetworkPolicy shows that value, not `port`.
    EndPortErrorShowsEndPort: 37..;
    /// An update whose managed fields can't be computed keeps the stored ones, instead of removing them.
    FailedTrackingKeepsManagedFields: 37..;
    /// The status of a container can report the health of the claim for its extended resources.
    HealthOfExtendedResourceClaims: 37..;
    /// Errors treat `shareProcessNamespace` and the host namespaces as fields of the pod spec, not of its security
    /// context. That changes their paths and their order.
    HostNamespacesAreFieldsOfPodSpec: 37..;
    /// An update of a Job no longer repeats the validation of a create.
    JobUpdateSkipsValidationOfCreate: 37..;
    /// A malformed patch is rejected before the object is looked up, and errors call a YAML body a patch.
    MalformedPatchFailsEarly: 37..;
    /// Empty fields of owner references and managed fields are reported as required, with the index of their item.
    MetadataErrorsAreDeclarative: 37..;
    /// NamespaceLifecycle allows updates in a namespace that does not exist.
    MissingNamespaceAllowsUpdates: 37..;
    /// A parameter that a binding names is looked up again if the cache lacks it, even if it is optional.
    NamedPolicyParamsAreCurrent: 37..;
    /// What a device takes from its node is a mapping and an overhead, in ResourceSlices and in the status of Pods.
    NodeAllocatableResourcesHaveOverhead: 37..;
    /// NodeRestriction checks the signer of a PodCertificateRequest, and protects the node-allocatable claims of pods.
    /// Its message about the audience of a token is shorter.
    NodeRestrictionOfSignersAndClaims: 37..;
    /// A table of StorageClasses marks only the default class that claims get.
    OnlyEffectiveDefaultClassIsMarked: 37..;
    /// An update of the status of a Pod keeps the fields about claims that an old client omits.
    PodStatusKeepsUnsentClaims: 37..;
    /// The status of a ResourcePoolStatusRequest has summaries of partitions and of shareable devices.
    PoolStatusHasSummaries: 37..;
    /// A duplicate condition of a ResourcePoolStatusRequest has one error, not two.
    PoolStatusReportsDuplicateConditionsOnce: 37..;
    /// The error about the `providerID` of a Node says whether it was cleared or modified.
    ProviderIdErrorNamesTheChange: 37..;
    /// The quality of service class of a Pod follows from that of each container, not from the sums of their resources.
    QosClassComparesEachContainer: 37..;
    /// A new Pod gets its computed `qosClass`, also if the request has another.
    QosClassOfRequestIsIgnored: 37..;
    /// During a resize, a quota counts the highest total of a Pod, not the total of the highest amounts of its
    /// containers.
    QuotaOfResizeIsHighestTotal: 37..;
    /// A container with `resources.claims` can be resized.
    ResizeWithContainerClaims: 37..;
    /// A Pod with node-allocatable claims can be resized.
    ResizeWithNodeAllocatableClaims: 37..;
    /// A changed `roleRef` gets the error "field is immutable".
    RoleRefIsCalledImmutable: 37..;
    /// Of the metadata of a Scale, only the managed fields are validated.
    ScaleMetadataIsIgnored: 37..;
    /// The proxy of a Service ignores its Endpoints.
    ServiceProxyUsesOnlySlices: 37..;
    /// Each changed immutable field of a StatefulSet has its own error.
    StatefulSetNamesImmutableFields: 37..;
    /// Metrics measure the lists from storage, and the initialization of the watch cache.
    StorageListsAreMeasured: 37..;
    /// An update can keep CAP_SYS_ADMIN beside `allowPrivilegeEscalation: false`.
    SysAdminWithoutEscalationIsRatcheted: 37..;
    /// An image volume needs its `reference` also in a new pod template.
    TemplateNeedsImageVolumeReference: 37..;
    /// A TokenRequest has attestations, and can name a webhook configuration.
    TokenAttestations: 37..;
    /// An update of a ResourceSlice can keep the invalid capacities of a device.
    UnchangedCapacitiesAreRatcheted: 37..;
    /// An update of a DeviceClass does not compile unchanged selectors.
    UnchangedDeviceSelectorsAreNotCompiled: 37..;
    /// An unsafe delete can be a dry run. It gets 409 for a readable object, and 404 for a missing one.
    UnsafeDeleteInOneStep: 37..;
    /// A CRD gets a warning about sets whose items are no scalars.
    WarningOfNonScalarSets: 37..;
    /// The latency of watch events is measured for each resource, the histogram of initial events has more buckets, and
    /// the counts of events are beta.
    WatchMetricsAreRevised: 37..;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_separates_two_versions_that_are_in_use() {
        // `--min-compatibility-version` can name the version before the oldest.
        let versions = || KubernetesVersion::served().chain([KubernetesVersion::OLDEST.previous()]);

        for change in UngatedChange::ALL {
            assert!(versions().any(|version| change.applies(version)), "no version has {change:?}");
            assert!(!versions().all(|version| change.applies(version)), "all versions have {change:?}");
        }
    }
}
