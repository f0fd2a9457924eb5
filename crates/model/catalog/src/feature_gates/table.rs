//! All feature gates of the served Kubernetes versions: what setting the gate does here, and the gates that it depends
//! on. A dependency is left out if each version that has both gates has locked it. `history.rs` has stage, default and
//! lock.
//!
//! A gate is `Switchable` only if every place where kube-apiserver reads it has a counterpart here.
//! `CRDObservedGenerationTracking` needs none: kube-apiserver drops its fields only from a status that it has reset.
//! `DeclarativeValidation` only compares the results of two validations.

use super::Definition;
use super::Support::{AlwaysOn, Elsewhere, Internal, Locked, Missing, MissingSince, Switchable};
use pintle_meta::KubernetesVersion;

const V1_37: KubernetesVersion = KubernetesVersion::new(37);

macro_rules! gates {
    ($($name:ident: $support:expr $(, needs $($dependency:ident)+)?;)+) => {
        /// A feature gate, by its name in `--feature-gates`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u16)]
        pub enum Gate {
            $(#[doc = concat!("`", stringify!($name), "`")] $name,)+
        }

        impl Gate {
            /// All gates, in alphabetical order.
            pub const ALL: &[Gate] = &[$(Gate::$name,)+];
        }

        /// Definitions in the order of [`Gate::ALL`].
        pub(super) static DEFINITIONS: &[Definition] = &[$(
            Definition {
                name: stringify!($name),
                support: $support,
                dependencies: &[$($(Gate::$dependency,)+)?],
            },
        )+];
    };
}

gates! {
    AggregatedDiscoveryRemoveBetaType: Switchable;
    AllAlpha: Switchable;
    AllBeta: Switchable;
    AllowDNSOnlyNodeCSR: Elsewhere;
    AllowInsecureKubeletCertificateSigningRequests: Switchable;
    AllowOverwriteTerminationGracePeriodSeconds: Elsewhere;
    AllowParsingUserUIDFromCertAuth: Switchable;
    AllowServiceExternalIPs: Elsewhere;
    AllowServiceLBStatusOnNonLB: Locked;
    AllowUnsafeMalformedObjectDeletion: Switchable;
    AnonymousAuthConfigurableEndpoints: Locked;
    AnyVolumeDataSource: Locked;
    APIResponseCompression: Switchable;
    APIServerIdentity: AlwaysOn;
    APIServerTracing: Locked;
    APIServerWebhookAuthenticationToken: Missing;
    APIServingWithRoutine: Internal;
    AtomicFIFO: Elsewhere;
    AtomicWriteVolumeUserFields: Switchable;
    AuthorizeNodeWithSelectors: Locked;
    AuthorizePodWebsocketUpgradeCreatePermission: Switchable;
    AuthorizeWithSelectors: Locked;
    BtreeWatchCache: Locked;
    CBORServingAndStorage: Missing;
    ChangeContainerStatusOnKubeletRestart: Elsewhere;
    ClearingNominatedNodeNameAfterBinding: Switchable;
    ClientsAllowCARotation: Elsewhere;
    ClientsAllowCBOR: Elsewhere;
    ClientsAllowTLSCacheGC: Elsewhere;
    ClientsPreferCBOR: Elsewhere;
    CloudControllerManagerWatchBasedRoutesReconciliation: Elsewhere;
    CloudControllerManagerWebhook: Elsewhere;
    ClusterTrustBundle: Switchable;
    ClusterTrustBundleProjection: Switchable, needs ClusterTrustBundle;
    ComponentFlagz: Switchable;
    ComponentSLIs: Locked;
    ComponentStatusz: Switchable;
    CompositePodGroup: Missing, needs GenericWorkload TopologyAwareWorkloadScheduling;
    ConcurrentWatchObjectDecode: Internal;
    ConsistentListFromCache: Locked;
    ConsistentListFromCacheSkipTimeoutFallback: Missing;
    ConstrainedImpersonation: Switchable;
    ContainerCheckpoint: Elsewhere;
    ContainerRestartRules: Switchable;
    ContainerStopSignals: Switchable;
    ContextualLogging: Internal;
    ControllerManagerReleaseLeaderElectionLockOnExit: Elsewhere;
    CoordinatedLeaderElection: Switchable;
    CPUManagerPolicyAlphaOptions: Elsewhere;
    CPUManagerPolicyBetaOptions: Elsewhere;
    CPUManagerPolicyOptions: Locked;
    CRDObservedGenerationTracking: Switchable;
    CRDValidationRatcheting: Locked;
    CRIListStreaming: Elsewhere;
    CronJobsScheduledAnnotation: Locked;
    CrossNamespaceVolumeDataSource: Switchable;
    CSIMigrationPortworx: Locked;
    CSIServiceAccountTokenSecrets: Switchable;
    CSIVolumeHealth: Switchable;
    CustomCPUCFSQuotaPeriod: Elsewhere;
    CustomResourceFieldSelectors: Locked;
    DeclarativeValidation: Switchable;
    DeclarativeValidationBeta: Switchable;
    DeclarativeValidationTakeover: Internal;
    DefaultPodSysctls: Elsewhere;
    DeploymentReplicaSetTerminatingReplicas: Switchable;
    DetectCacheInconsistency: Internal;
    DisableAllocatorDualWrite: AlwaysOn;
    DisableCPUQuotaWithExclusiveCPUs: Elsewhere;
    DisableNodeKubeProxyVersion: Elsewhere;
    DRAAdminAccess: Switchable, needs DynamicResourceAllocation;
    DRAConsumableCapacity: Switchable, needs DynamicResourceAllocation;
    DRADerivedAttributes: Missing;
    DRADeviceBindingConditions: Switchable, needs DynamicResourceAllocation DRAResourceClaimDeviceStatus;
    DRADeviceCompatibilityGroups: Switchable, needs DRAPartitionableDevices;
    DRADeviceTaintRules: Switchable, needs DRADeviceTaints;
    DRADeviceTaints: Switchable, needs DynamicResourceAllocation;
    DRAExtendedResource: Switchable, needs DynamicResourceAllocation;
    DRAFractionalCapacityRange: Switchable, needs DRAConsumableCapacity;
    DRAListTypeAttributes: Switchable;
    DRANodeAllocatableResources: Switchable;
    DRAOptionalNodeOperations: Switchable;
    DRAPartitionableDevices: Switchable, needs DynamicResourceAllocation;
    DRAPartitionableDevicesType: Missing, needs DRAPartitionableDevices DRAResourcePoolStatus;
    DRAPrioritizedList: Switchable, needs DynamicResourceAllocation;
    DRAResourceClaimDeviceStatus: Switchable;
    DRAResourceClaimGranularStatusAuthorization: Switchable, needs DRAResourceClaimDeviceStatus;
    DRAResourcePoolStatus: Switchable;
    DRASchedulerFilterTimeout: Elsewhere, needs DynamicResourceAllocation;
    DRAWorkloadResourceClaims: MissingSince(V1_37), needs GenericWorkload;
    DynamicResourceAllocation: Switchable;
    EmptyDirVolumeMode: Switchable;
    EnvFiles: Switchable;
    EtcdRangeStream: Internal;
    EventedPLEG: Elsewhere;
    EvictionRequestAPI: Missing;
    ExcludeAdmissionWebhookVirtualResources: Switchable;
    ExecProbeTimeout: Elsewhere;
    ExtendWebSocketsToKubelet: Switchable, needs NodeDeclaredFeatures;
    ExternalServiceAccountTokenSigner: AlwaysOn;
    GangScheduling: Elsewhere, needs GenericWorkload;
    GenericWorkload: MissingSince(V1_37);
    GitRepoVolumeDriver: Elsewhere;
    GracefulNodeShutdown: Elsewhere;
    GracefulNodeShutdownBasedOnPodPriority: Elsewhere, needs GracefulNodeShutdown;
    GRPCContainerProbeTLS: Switchable;
    H2CContainerProbe: Missing;
    HonorPVReclaimPolicy: Locked;
    HostnameOverride: Switchable;
    HPAConfigurableTolerance: Switchable;
    HPAGeneration: Switchable;
    HPAOptimizedSelectorStore: Elsewhere;
    HPAScaleToZero: Switchable;
    HugepageAwareEviction: Elsewhere;
    ImageMaximumGCAge: Elsewhere;
    ImageVolume: Switchable;
    ImageVolumeWithDigest: Switchable, needs ImageVolume;
    InformerResourceVersion: Elsewhere;
    InOrderInformers: Elsewhere;
    InOrderInformersBatchProcess: Elsewhere;
    InPlacePodLevelResourcesVerticalScaling: Switchable, needs PodLevelResources NodeDeclaredFeatures;
    InPlacePodVerticalScaling: Switchable;
    InPlacePodVerticalScalingAllocatedStatus: Elsewhere;
    InPlacePodVerticalScalingExclusiveCPUs: Elsewhere, needs InPlacePodVerticalScaling;
    InPlacePodVerticalScalingExclusiveMemory: Elsewhere, needs InPlacePodVerticalScaling;
    InPlacePodVerticalScalingInitContainers: Switchable, needs NodeDeclaredFeatures;
    InPlacePodVerticalScalingMemoryBackedVolumes: Missing;
    InPlacePodVerticalScalingSchedulerPreemption: Missing;
    InterPodAffinityHostnameFastPath: Elsewhere;
    InTreePluginPortworxUnregister: Elsewhere;
    JobBackoffLimitPerIndex: Locked;
    JobManagedBy: Switchable;
    JobPodReplacementPolicy: Locked;
    JobSuccessPolicy: Locked;
    KMSv1: Missing;
    KubeletAllocatedPodsEndpoint: Elsewhere;
    KubeletCgroupDriverFromCRI: Locked;
    KubeletCrashLoopBackOffMax: Elsewhere;
    KubeletEnsureSecretPulledImages: Elsewhere;
    KubeletFineGrainedAuthz: Switchable;
    KubeletInUserNamespace: Switchable;
    KubeletPodResourcesDynamicResources: Elsewhere;
    KubeletPodResourcesGet: Elsewhere;
    KubeletPodResourcesListUseActivePods: Elsewhere;
    KubeletPSI: Elsewhere;
    KubeletRegistrationGetOnExistsOnly: Elsewhere;
    KubeletSeparateDiskGC: Elsewhere;
    KubeletServiceAccountTokenForCredentialProviders: Switchable;
    KubeletTracing: Locked;
    KubeProxyIPVS: Elsewhere;
    KubeProxyNFTablesLocalhostNodePorts: Elsewhere;
    ListFromCacheSnapshot: AlwaysOn;
    LoadBalancerIPMode: Locked;
    LocalStorageCapacityIsolationFSQuotaMonitoring: Elsewhere;
    LogarithmicScaleDown: Locked;
    LoggingAlphaOptions: AlwaysOn;
    LoggingBetaOptions: AlwaysOn;
    ManifestBasedAdmissionControlConfig: Switchable;
    MatchLabelKeysInPodAffinity: Locked;
    MatchLabelKeysInPodTopologySpread: Switchable;
    MatchLabelKeysInPodTopologySpreadSelectorMerge: Switchable, needs MatchLabelKeysInPodTopologySpread;
    MaxUnavailableStatefulSet: Switchable;
    MemoryManager: Locked;
    MemoryQoS: Elsewhere;
    MultiCIDRServiceAllocator: Locked;
    MutableCSINodeAllocatableCount: Switchable;
    MutablePodResourcesForSuspendedJobs: Switchable;
    MutablePVNodeAffinity: Switchable;
    MutableSchedulingDirectivesForSuspendedJobs: Switchable;
    MutatingAdmissionPolicy: Switchable;
    NativeHistograms: Missing;
    NFTablesNetlink: Elsewhere;
    NFTablesProxyMode: Locked;
    NodeControllerLeaseCircuitBreaker: Elsewhere, needs AtomicFIFO;
    NodeDeclaredFeatures: Switchable;
    NodeInclusionPolicyInPodTopologySpread: Locked;
    NodeLifecycleConditions: Elsewhere;
    NodeLogQuery: Elsewhere;
    NodeSwap: Locked;
    NominatedNodeNameForExpectation: Elsewhere;
    OpenAPIEnums: AlwaysOn;
    OpportunisticBatching: Elsewhere;
    OrderedNamespaceDeletion: Locked;
    PersistentVolumeClaimUnusedSinceTime: Elsewhere;
    PLEGOnDemandRelist: Elsewhere;
    PodAndContainerStatsFromCRI: Elsewhere;
    PodCertificateRequest: Switchable;
    PodDeletionCost: Switchable;
    PodGroupPreemptionPolicy: Missing, needs GenericWorkload;
    PodIndexLabel: Locked;
    PodLevelResourceManagers: Elsewhere, needs PodLevelResources;
    PodLevelResources: Switchable;
    PodLevelResourcesFixDefaulting: Switchable, needs PodLevelResources;
    PodLevelResourcesFixKubeletQOSClass: Switchable, needs PodLevelResources;
    PodLifecycleSleepAction: Locked;
    PodLifecycleSleepActionAllowZero: Locked;
    PodLogsQuerySplitStreams: Switchable;
    PodObservedGenerationTracking: Switchable;
    PodReadyToStartContainersCondition: Elsewhere;
    PodsAPI: Elsewhere;
    PodSchedulingReadiness: Locked;
    PodTopologyLabelsAdmission: Switchable;
    PortForwardWebsockets: AlwaysOn;
    PreferSameTrafficDistribution: Switchable;
    PreventStaticPodAPIReferences: Elsewhere;
    ProbeHostPodSecurityStandards: Locked;
    ProcMountType: Switchable, needs UserNamespacesSupport;
    QOSReserved: Elsewhere;
    RecoverVolumeExpansionFailure: Locked;
    RecursiveReadOnlyMounts: Locked;
    ReduceDefaultCrashLoopBackOffDecay: Elsewhere;
    RelaxedDNSSearchValidation: Locked;
    RelaxedEnvironmentVariableValidation: Locked;
    RelaxedServiceNameValidation: Switchable;
    ReloadKubeletClientCAFile: Elsewhere;
    ReloadKubeletServerCertificateFile: Elsewhere;
    RemoteRequestHeaderUID: AlwaysOn;
    ResilientWatchCacheInitialization: Locked;
    ResourceHealthStatus: Switchable, needs DynamicResourceAllocation;
    ResourceHealthStatusMessage: Switchable, needs ResourceHealthStatus;
    RestartAllContainersOnContainerExits: Switchable, needs ContainerRestartRules NodeDeclaredFeatures;
    RetryGenerateName: Locked;
    RotateKubeletServerCertificate: Elsewhere;
    RuntimeClassInImageCriApi: Elsewhere;
    SchedulerAsyncAPICalls: Elsewhere;
    SchedulerAsyncPreemption: Elsewhere;
    SchedulerPopFromBackoffQ: Elsewhere;
    SchedulerPreQueueingHints: Elsewhere;
    SchedulerQueueingHints: Locked;
    SELinuxChangePolicy: Switchable;
    SELinuxMount: Switchable;
    SELinuxMountReadWriteOncePod: Switchable;
    SeparateCacheWatchRPC: Internal;
    SeparateTaintEvictionController: Locked;
    ServiceAccountNodeAudienceRestriction: Switchable;
    ServiceAccountTokenJTI: Locked;
    ServiceAccountTokenNodeBinding: Locked;
    ServiceAccountTokenNodeBindingValidation: Locked;
    ServiceAccountTokenPodNodeInfo: Locked;
    ServiceCIDRStatusFieldWiping: Switchable;
    ServiceTrafficDistribution: Locked;
    ShardedListAndWatch: Switchable;
    SidecarContainers: Locked;
    SizeBasedListCostEstimate: Internal;
    SizeMemoryBackedVolumes: Locked;
    StaleControllerConsistencyDaemonSet: Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyHPA: Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyJob: Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyReplicaSet: Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyStatefulSet: Elsewhere, needs AtomicFIFO;
    StatefulSetAutoDeletePVC: Locked;
    StatefulSetRecreateStrategy: Switchable;
    StatefulSetSemanticRevisionComparison: Elsewhere;
    StorageCapacityScoring: Elsewhere;
    StorageNamespaceIndex: Internal;
    StorageVersionAPI: Missing, needs APIServerIdentity;
    StorageVersionHash: AlwaysOn;
    StorageVersionMigrator: Switchable;
    StreamingCollectionEncodingToJSON: Locked;
    StreamingCollectionEncodingToProtobuf: Locked;
    StrictCostEnforcementForVAP: Locked;
    StrictCostEnforcementForWebhooks: Locked;
    StrictIPCIDRValidation: Switchable;
    StructuredAuthenticationConfiguration: Locked;
    StructuredAuthenticationConfigurationEgressSelector: AlwaysOn;
    StructuredAuthenticationConfigurationJWKSMetrics: Missing;
    StructuredAuthorizationConfiguration: Locked;
    SupplementalGroupsPolicy: Switchable;
    SystemdWatchdog: Elsewhere;
    TaintTolerationComparisonOperators: Switchable;
    TokenRequestServiceAccountUIDValidation: Switchable;
    TopologyAwareHints: Locked;
    TopologyAwareWorkloadScheduling: MissingSince(V1_37), needs GenericWorkload;
    TopologyManagerPolicyAlphaOptions: Elsewhere;
    TopologyManagerPolicyBetaOptions: Elsewhere;
    TopologyManagerPolicyOptions: Locked;
    TranslateStreamCloseWebsocketRequests: AlwaysOn;
    UnauthenticatedHTTP2DOSMitigation: Switchable;
    UnknownVersionInteroperabilityProxy: Switchable, needs APIServerIdentity;
    UnlockWhileProcessingFIFO: Elsewhere;
    UserNamespacesHostNetworkSupport: Switchable, needs UserNamespacesSupport NodeDeclaredFeatures;
    UserNamespacesPodSecurityStandards: Missing;
    UserNamespacesSupport: Switchable;
    VolumeAttributesClass: Switchable;
    VolumeBindMountOptions: Switchable;
    VolumeLimitScaling: Switchable;
    WatchCacheInitializationPostStartHook: AlwaysOn;
    WatchFromStorageWithoutResourceVersion: Locked;
    WatchList: Switchable;
    WatchListClient: Elsewhere;
    WatchListCompression: Switchable;
    WebhookRoundTripLoadBalancing: Switchable;
    WindowsCPUAndMemoryAffinity: Elsewhere;
    WindowsGracefulNodeShutdown: Elsewhere, needs GracefulNodeShutdown;
    WindowsHostNetwork: Elsewhere;
    WinDSR: Locked;
    WinOverlay: Locked;
    WorkloadAwarePreemption: Switchable, needs GangScheduling;
    WorkloadWithJob: MissingSince(V1_37), needs GenericWorkload;
}
