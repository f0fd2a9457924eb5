//! All feature gates that kube-apiserver 1.36 knows: stage, default, what setting the gate does here, and the gates
//! that it depends on. Dependencies on locked gates always hold, and are left out.
//!
//! A gate is `Switchable` only if every place where kube-apiserver reads it has a counterpart here.
//! `CRDObservedGenerationTracking` needs none: kube-apiserver drops its fields only from a status that it has reset.
//! Nor does `DeclarativeValidationBeta`: no declarative rule of 1.36 is at that stage.

use super::Definition;
use super::Stage::{Alpha, Beta, Deprecated, Stable};
use super::Support::{AlwaysOn, Elsewhere, Internal, Locked, Missing, Switchable, Without};

const ON: bool = true;
const OFF: bool = false;

const NO_ELECTION: &str =
    "Leases keep `strategy` and `preferredHolder`, but this server elects no LeaseCandidate";

macro_rules! gates {
    ($($name:ident: $stage:expr, $default:expr, $support:expr $(, needs $($dependency:ident)+)?;)+) => {
        /// A feature gate, by its name in `--feature-gates`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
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
                stage: $stage,
                default: $default,
                support: $support,
                dependencies: &[$($(Gate::$dependency,)+)?],
            },
        )+];
    };
}

gates! {
    AggregatedDiscoveryRemoveBetaType: Deprecated, ON, Locked;
    AllAlpha: Alpha, OFF, Switchable;
    AllBeta: Beta, OFF, Switchable;
    AllowDNSOnlyNodeCSR: Deprecated, OFF, Elsewhere;
    AllowInsecureKubeletCertificateSigningRequests: Deprecated, OFF, Switchable;
    AllowOverwriteTerminationGracePeriodSeconds: Deprecated, OFF, Locked;
    AllowParsingUserUIDFromCertAuth: Beta, ON, Switchable;
    AllowServiceExternalIPs: Stable, ON, Elsewhere;
    AllowUnsafeMalformedObjectDeletion: Alpha, OFF, Switchable;
    AnonymousAuthConfigurableEndpoints: Stable, ON, Locked;
    AnyVolumeDataSource: Stable, ON, Locked;
    APIResponseCompression: Beta, ON, Switchable;
    APIServerIdentity: Beta, ON, AlwaysOn;
    APIServerTracing: Stable, ON, Locked;
    APIServingWithRoutine: Alpha, OFF, Internal;
    AtomicFIFO: Beta, ON, Elsewhere;
    AuthorizeNodeWithSelectors: Stable, ON, Locked;
    AuthorizePodWebsocketUpgradeCreatePermission: Beta, ON, Switchable;
    AuthorizeWithSelectors: Stable, ON, Locked;
    BtreeWatchCache: Stable, ON, Locked;
    CBORServingAndStorage: Alpha, OFF, Missing;
    ChangeContainerStatusOnKubeletRestart: Deprecated, OFF, Elsewhere;
    ClearingNominatedNodeNameAfterBinding: Beta, ON, Switchable;
    ClientsAllowCARotation: Beta, ON, Elsewhere;
    ClientsAllowCBOR: Alpha, OFF, Elsewhere;
    ClientsAllowTLSCacheGC: Beta, ON, Elsewhere;
    ClientsPreferCBOR: Alpha, OFF, Elsewhere;
    CloudControllerManagerWatchBasedRoutesReconciliation: Alpha, OFF, Elsewhere;
    CloudControllerManagerWebhook: Alpha, OFF, Elsewhere;
    ClusterTrustBundle: Beta, OFF, Switchable;
    ClusterTrustBundleProjection: Beta, OFF, Switchable, needs ClusterTrustBundle;
    ComponentFlagz: Beta, ON, Switchable;
    ComponentStatusz: Beta, ON, Switchable;
    ConcurrentWatchObjectDecode: Beta, OFF, Internal;
    ConsistentListFromCache: Stable, ON, Locked;
    ConstrainedImpersonation: Beta, ON, Switchable;
    ContainerCheckpoint: Beta, ON, Elsewhere;
    ContainerRestartRules: Beta, ON, Switchable;
    ContainerStopSignals: Alpha, OFF, Switchable;
    ContextualLogging: Beta, ON, Internal;
    ControllerManagerReleaseLeaderElectionLockOnExit: Alpha, OFF, Elsewhere;
    CoordinatedLeaderElection: Beta, OFF, Without(NO_ELECTION);
    CPUManagerPolicyAlphaOptions: Alpha, OFF, Elsewhere;
    CPUManagerPolicyBetaOptions: Beta, ON, Elsewhere;
    CPUManagerPolicyOptions: Stable, ON, Locked;
    CRDObservedGenerationTracking: Beta, ON, Switchable;
    CRDValidationRatcheting: Stable, ON, Locked;
    CRIListStreaming: Alpha, OFF, Elsewhere;
    CrossNamespaceVolumeDataSource: Alpha, OFF, Switchable;
    CSIServiceAccountTokenSecrets: Stable, ON, Locked;
    CSIVolumeHealth: Alpha, OFF, Elsewhere;
    CustomCPUCFSQuotaPeriod: Stable, ON, Elsewhere;
    CustomResourceFieldSelectors: Stable, ON, Locked;
    DeclarativeValidation: Stable, ON, Locked;
    DeclarativeValidationBeta: Beta, ON, Switchable;
    DeclarativeValidationTakeover: Deprecated, OFF, Internal;
    DeploymentReplicaSetTerminatingReplicas: Beta, ON, Switchable;
    DetectCacheInconsistency: Beta, ON, Internal;
    DisableAllocatorDualWrite: Stable, ON, Locked;
    DisableCPUQuotaWithExclusiveCPUs: Deprecated, ON, Elsewhere;
    DisableNodeKubeProxyVersion: Deprecated, ON, Locked;
    DRAAdminAccess: Stable, ON, Locked;
    DRAConsumableCapacity: Beta, ON, Switchable;
    DRADeviceBindingConditions: Beta, ON, Switchable, needs DRAResourceClaimDeviceStatus;
    DRADeviceTaintRules: Beta, OFF, Switchable, needs DRADeviceTaints;
    DRADeviceTaints: Beta, ON, Switchable;
    DRAExtendedResource: Beta, ON, Switchable;
    DRAListTypeAttributes: Alpha, OFF, Switchable;
    DRANodeAllocatableResources: Alpha, OFF, Switchable;
    DRAPartitionableDevices: Beta, ON, Switchable;
    DRAPrioritizedList: Stable, ON, Switchable;
    DRAResourceClaimDeviceStatus: Beta, ON, Switchable;
    DRAResourceClaimGranularStatusAuthorization: Beta, ON, Switchable, needs DRAResourceClaimDeviceStatus;
    DRAResourcePoolStatus: Alpha, OFF, Switchable;
    DRASchedulerFilterTimeout: Beta, ON, Elsewhere;
    DRAWorkloadResourceClaims: Alpha, OFF, Switchable, needs GenericWorkload;
    DynamicResourceAllocation: Stable, ON, Locked;
    EnvFiles: Beta, ON, Switchable;
    EventedPLEG: Alpha, OFF, Elsewhere;
    ExecProbeTimeout: Stable, ON, Locked;
    ExtendWebSocketsToKubelet: Beta, ON, Switchable, needs NodeDeclaredFeatures;
    ExternalServiceAccountTokenSigner: Stable, ON, Locked;
    GangScheduling: Alpha, OFF, Elsewhere, needs GenericWorkload;
    GenericWorkload: Alpha, OFF, Switchable;
    GitRepoVolumeDriver: Deprecated, OFF, Locked;
    GracefulNodeShutdown: Beta, ON, Elsewhere;
    GracefulNodeShutdownBasedOnPodPriority: Beta, ON, Elsewhere, needs GracefulNodeShutdown;
    HostnameOverride: Beta, ON, Switchable;
    HPAConfigurableTolerance: Beta, ON, Switchable;
    HPAScaleToZero: Alpha, OFF, Switchable;
    ImageMaximumGCAge: Stable, ON, Locked;
    ImageVolume: Stable, ON, Locked;
    ImageVolumeWithDigest: Alpha, OFF, Switchable;
    InformerResourceVersion: Stable, ON, Elsewhere;
    InOrderInformers: Stable, ON, Locked;
    InOrderInformersBatchProcess: Beta, ON, Elsewhere;
    InPlacePodLevelResourcesVerticalScaling: Beta, ON, Switchable, needs PodLevelResources NodeDeclaredFeatures;
    InPlacePodVerticalScaling: Stable, ON, Locked;
    InPlacePodVerticalScalingExclusiveCPUs: Alpha, OFF, Elsewhere;
    InPlacePodVerticalScalingExclusiveMemory: Alpha, OFF, Elsewhere;
    InPlacePodVerticalScalingInitContainers: Beta, ON, Switchable, needs NodeDeclaredFeatures;
    JobBackoffLimitPerIndex: Stable, ON, Locked;
    JobManagedBy: Stable, ON, Locked;
    JobPodReplacementPolicy: Stable, ON, Locked;
    JobSuccessPolicy: Stable, ON, Locked;
    KMSv1: Deprecated, OFF, Missing;
    KubeletCgroupDriverFromCRI: Stable, ON, Locked;
    KubeletCrashLoopBackOffMax: Beta, ON, Elsewhere;
    KubeletEnsureSecretPulledImages: Beta, ON, Elsewhere;
    KubeletFineGrainedAuthz: Stable, ON, Locked;
    KubeletInUserNamespace: Alpha, OFF, Elsewhere;
    KubeletPodResourcesDynamicResources: Stable, ON, Locked;
    KubeletPodResourcesGet: Stable, ON, Locked;
    KubeletPodResourcesListUseActivePods: Deprecated, ON, Elsewhere;
    KubeletPSI: Stable, ON, Locked;
    KubeletRegistrationGetOnExistsOnly: Deprecated, OFF, Elsewhere;
    KubeletSeparateDiskGC: Beta, ON, Elsewhere;
    KubeletServiceAccountTokenForCredentialProviders: Beta, ON, Switchable;
    KubeletTracing: Stable, ON, Locked;
    ListFromCacheSnapshot: Beta, ON, AlwaysOn;
    LocalStorageCapacityIsolationFSQuotaMonitoring: Beta, OFF, Elsewhere;
    LogarithmicScaleDown: Stable, ON, Locked;
    LoggingAlphaOptions: Alpha, OFF, AlwaysOn;
    LoggingBetaOptions: Beta, ON, AlwaysOn;
    ManifestBasedAdmissionControlConfig: Alpha, OFF, Switchable;
    MatchLabelKeysInPodAffinity: Stable, ON, Locked;
    MatchLabelKeysInPodTopologySpread: Beta, ON, Switchable;
    MatchLabelKeysInPodTopologySpreadSelectorMerge: Beta, ON, Switchable, needs MatchLabelKeysInPodTopologySpread;
    MaxUnavailableStatefulSet: Beta, OFF, Switchable;
    MemoryQoS: Alpha, OFF, Elsewhere;
    MultiCIDRServiceAllocator: Stable, ON, Locked;
    MutableCSINodeAllocatableCount: Stable, ON, Locked;
    MutablePodResourcesForSuspendedJobs: Beta, ON, Switchable;
    MutablePVNodeAffinity: Alpha, OFF, Switchable;
    MutableSchedulingDirectivesForSuspendedJobs: Beta, ON, Switchable;
    MutatingAdmissionPolicy: Stable, ON, Switchable;
    NativeHistograms: Alpha, OFF, Missing;
    NFTablesProxyMode: Stable, ON, Locked;
    NodeDeclaredFeatures: Beta, ON, Switchable;
    NodeInclusionPolicyInPodTopologySpread: Stable, ON, Locked;
    NodeLogQuery: Stable, ON, Locked;
    NodeSwap: Stable, ON, Locked;
    NominatedNodeNameForExpectation: Beta, ON, Elsewhere;
    OpenAPIEnums: Beta, ON, AlwaysOn;
    OpportunisticBatching: Beta, ON, Elsewhere;
    OrderedNamespaceDeletion: Stable, ON, Locked;
    PersistentVolumeClaimUnusedSinceTime: Alpha, OFF, Elsewhere;
    PLEGOnDemandRelist: Beta, ON, Elsewhere;
    PodAndContainerStatsFromCRI: Alpha, OFF, Elsewhere;
    PodCertificateRequest: Beta, OFF, Switchable;
    PodDeletionCost: Beta, ON, Switchable;
    PodLevelResourceManagers: Alpha, OFF, Elsewhere, needs PodLevelResources;
    PodLevelResources: Beta, ON, Switchable;
    PodLifecycleSleepAction: Stable, ON, Locked;
    PodLifecycleSleepActionAllowZero: Stable, ON, Locked;
    PodLogsQuerySplitStreams: Alpha, OFF, Switchable;
    PodObservedGenerationTracking: Stable, ON, Locked;
    PodReadyToStartContainersCondition: Beta, ON, Elsewhere;
    PodsAPI: Alpha, OFF, Elsewhere;
    PodSchedulingReadiness: Stable, ON, Locked;
    PodTopologyLabelsAdmission: Beta, ON, Switchable;
    PortForwardWebsockets: Beta, ON, AlwaysOn;
    PreferSameTrafficDistribution: Stable, ON, Locked;
    PreventStaticPodAPIReferences: Beta, ON, Elsewhere;
    ProcMountType: Stable, ON, Locked;
    QOSReserved: Alpha, OFF, Elsewhere;
    RecoverVolumeExpansionFailure: Stable, ON, Locked;
    RecursiveReadOnlyMounts: Stable, ON, Locked;
    ReduceDefaultCrashLoopBackOffDecay: Alpha, OFF, Elsewhere;
    RelaxedDNSSearchValidation: Stable, ON, Locked;
    RelaxedEnvironmentVariableValidation: Stable, ON, Locked;
    RelaxedServiceNameValidation: Beta, ON, Switchable;
    ReloadKubeletClientCAFile: Beta, ON, Elsewhere;
    ReloadKubeletServerCertificateFile: Beta, ON, Elsewhere;
    RemoteRequestHeaderUID: Beta, ON, AlwaysOn;
    ResilientWatchCacheInitialization: Stable, ON, Locked;
    ResourceHealthStatus: Beta, ON, Switchable;
    ResourceHealthStatusMessage: Beta, ON, Switchable, needs ResourceHealthStatus;
    RestartAllContainersOnContainerExits: Beta, ON, Switchable, needs ContainerRestartRules NodeDeclaredFeatures;
    RetryGenerateName: Stable, ON, Locked;
    RotateKubeletServerCertificate: Beta, ON, Elsewhere;
    RuntimeClassInImageCriApi: Alpha, OFF, Elsewhere;
    SchedulerAsyncAPICalls: Beta, OFF, Elsewhere;
    SchedulerAsyncPreemption: Beta, ON, Elsewhere;
    SchedulerPopFromBackoffQ: Beta, ON, Elsewhere;
    SchedulerQueueingHints: Stable, ON, Locked;
    SELinuxChangePolicy: Stable, ON, Locked;
    SELinuxMount: Beta, OFF, Switchable;
    SELinuxMountReadWriteOncePod: Stable, ON, Locked;
    SeparateCacheWatchRPC: Deprecated, OFF, Locked;
    SeparateTaintEvictionController: Stable, ON, Locked;
    ServiceAccountNodeAudienceRestriction: Beta, ON, Switchable;
    ServiceAccountTokenJTI: Stable, ON, Locked;
    ServiceAccountTokenNodeBinding: Stable, ON, Locked;
    ServiceAccountTokenNodeBindingValidation: Stable, ON, Locked;
    ServiceAccountTokenPodNodeInfo: Stable, ON, Locked;
    ServiceCIDRStatusFieldWiping: Deprecated, ON, Switchable;
    ShardedListAndWatch: Alpha, OFF, Missing;
    SidecarContainers: Stable, ON, Locked;
    SizeBasedListCostEstimate: Beta, ON, Internal;
    StaleControllerConsistencyDaemonSet: Beta, ON, Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyJob: Beta, ON, Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyReplicaSet: Beta, ON, Elsewhere, needs AtomicFIFO;
    StaleControllerConsistencyStatefulSet: Beta, ON, Elsewhere, needs AtomicFIFO;
    StatefulSetSemanticRevisionComparison: Beta, ON, Elsewhere;
    StorageCapacityScoring: Alpha, OFF, Elsewhere;
    StorageNamespaceIndex: Deprecated, ON, Internal;
    StorageVersionAPI: Alpha, OFF, Missing, needs APIServerIdentity;
    StorageVersionHash: Beta, ON, AlwaysOn;
    StorageVersionMigrator: Beta, OFF, Switchable;
    StreamingCollectionEncodingToJSON: Stable, ON, Locked;
    StreamingCollectionEncodingToProtobuf: Stable, ON, Locked;
    StrictIPCIDRValidation: Beta, ON, Switchable;
    StructuredAuthenticationConfiguration: Stable, ON, Locked;
    StructuredAuthenticationConfigurationEgressSelector: Beta, ON, AlwaysOn;
    StructuredAuthenticationConfigurationJWKSMetrics: Beta, ON, Missing;
    SupplementalGroupsPolicy: Stable, ON, Locked;
    SystemdWatchdog: Stable, ON, Locked;
    TaintTolerationComparisonOperators: Alpha, OFF, Switchable;
    TokenRequestServiceAccountUIDValidation: Beta, ON, Switchable;
    TopologyAwareWorkloadScheduling: Alpha, OFF, Switchable, needs GenericWorkload;
    TopologyManagerPolicyAlphaOptions: Alpha, OFF, Elsewhere;
    TopologyManagerPolicyBetaOptions: Beta, ON, Elsewhere;
    TopologyManagerPolicyOptions: Stable, ON, Locked;
    TranslateStreamCloseWebsocketRequests: Beta, ON, AlwaysOn;
    UnauthenticatedHTTP2DOSMitigation: Beta, ON, Switchable;
    UnknownVersionInteroperabilityProxy: Beta, ON, Missing, needs APIServerIdentity;
    UnlockWhileProcessingFIFO: Beta, ON, Elsewhere;
    UserNamespacesHostNetworkSupport: Alpha, OFF, Switchable, needs NodeDeclaredFeatures;
    UserNamespacesSupport: Stable, ON, Locked;
    VolumeAttributesClass: Stable, ON, Locked;
    VolumeLimitScaling: Alpha, OFF, Switchable;
    WatchCacheInitializationPostStartHook: Beta, ON, AlwaysOn;
    WatchList: Beta, ON, Switchable;
    WatchListClient: Beta, ON, Elsewhere;
    WindowsCPUAndMemoryAffinity: Alpha, OFF, Elsewhere;
    WindowsGracefulNodeShutdown: Beta, ON, Elsewhere, needs GracefulNodeShutdown;
    WindowsHostNetwork: Deprecated, OFF, Elsewhere;
    WinDSR: Stable, ON, Locked;
    WinOverlay: Stable, ON, Locked;
    WorkloadAwarePreemption: Alpha, OFF, Switchable, needs GangScheduling;
    WorkloadWithJob: Alpha, OFF, Switchable, needs GenericWorkload;
}
