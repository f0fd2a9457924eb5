//! Help texts of the flags that have an effect. `support` has the other flags.

/// Name without dashes, and help text.
pub(super) const IMPLEMENTED: &[(&str, &str)] = &[
    ("advertise-address", "IP address on which the API server is advertised to members of the cluster"),
    ("advertise-port", "Port on which the API server is advertised, as in k3s; --secure-port if not set"),
    (
        "external-hostname",
        "Host, with or without a port, in the URLs of discovery documents; --advertise-address if not set",
    ),
    (
        "cors-allowed-origins",
        r"Regular expressions for the origins of web pages that may call the API, such as //example\.com(:|$)",
    ),
    (
        "strict-transport-security-directives",
        "Directives of the response header Strict-Transport-Security: max-age=SECONDS, includeSubDomains, preload",
    ),
    (
        "coordinated-leadership-lease-duration",
        "Time without a renewal after which another API server takes over the coordinated leader elections",
    ),
    (
        "coordinated-leadership-renew-deadline",
        "Time after which an API server that can't renew its Lease stops the coordinated leader elections",
    ),
    (
        "coordinated-leadership-retry-period",
        "Interval at which the API server that holds the coordinated leader elections renews its Lease",
    ),
    (
        "endpoint-reconciler-type",
        "How the endpoints of the Service `kubernetes` are kept: lease, none, or master-count (deprecated)",
    ),
    (
        "apiserver-count",
        "Number of API servers in the cluster, for --endpoint-reconciler-type=master-count; deprecated",
    ),
    (
        "kubernetes-service-node-port",
        "Node port of the Service `kubernetes`; its type is ClusterIP if not set. Only used when the Service is created",
    ),
    (
        "peer-advertise-ip",
        "IP address at which other API servers reach this one; --advertise-address if not set",
    ),
    (
        "peer-advertise-port",
        "Port at which other API servers reach this one; that of --secure-port if not set",
    ),
    (
        "peer-ca-file",
        "CA bundle that verifies other API servers; requests for resources that only they have are proxied",
    ),
    (
        "encryption-provider-config",
        "File with an EncryptionConfiguration: the resources that are encrypted in storage, and their keys",
    ),
    (
        "encryption-provider-config-automatic-reload",
        "Load --encryption-provider-config again when it changes, unless it drops a key that is in use",
    ),
    ("event-ttl", "Time after their last write at which Events are deleted; 0 keeps them"),
    (
        "lease-reuse-duration-seconds",
        "Number of seconds in which new Events share one storage lease; at most 5 % of --event-ttl",
    ),
    (
        "enable-garbage-collector",
        "Add the finalizers of foreground and orphan deletion; must match the flag of the controller manager",
    ),
    ("delete-collection-workers", "Number of objects that a DELETE of a collection deletes at the same time"),
    ("allow-privileged", "Allow privileged containers"),
    (
        "enable-priority-and-fairness",
        "Share the server by FlowSchemas and priority levels; if false, the two in-flight limits are plain limits",
    ),
    (
        "max-requests-inflight",
        "Seats of all priority levels, added to --max-mutating-requests-inflight. Without priority and fairness: \
         maximum number of read-only requests in flight; 0 for no limit",
    ),
    (
        "max-mutating-requests-inflight",
        "Seats of all priority levels, added to --max-requests-inflight. Without priority and fairness: maximum \
         number of mutating requests in flight; 0 for no limit",
    ),
    (
        "runtime-config",
        "Built-in APIs to turn on or off, as KEY=true or KEY=false; a key is GROUP/VERSION, GROUP/VERSION/RESOURCE, \
         v1 for the core group, api/all, api/ga, api/beta or api/alpha",
    ),
    (
        "emulated-version",
        "Kubernetes version of the server, such as 1.35 or kube=1.35; without it, \
         PINTLE_KUBERNETES_VERSION, or else the version that storage records. A new cluster gets 1.36",
    ),
    (
        "min-compatibility-version",
        "Oldest Kubernetes version that must be able to use the stored objects and expressions; by \
         default the one before --emulated-version",
    ),
    (
        "emulation-forward-compatible",
        "For each beta or stable API that is served, also serve its successors from later Kubernetes versions",
    ),
    (
        "runtime-config-emulation-forward-compatible",
        "Serve the APIs that --runtime-config names, even if they are from later Kubernetes versions",
    ),
    (
        "min-request-timeout",
        "Minimum number of seconds that a watch stays open if its client sets no timeout",
    ),
    (
        "request-timeout",
        "Timeout of requests that are not long-running, such as watch, exec and port-forward",
    ),
    (
        "goaway-chance",
        "Probability (0 to 0.02) that a request makes an HTTP/2 client reconnect (GOAWAY), to spread clients over API servers",
    ),
    (
        "plain-git-version",
        "Omit +pintle from the gitVersion in /version, for charts that make an image tag of it",
    ),
    (
        "balance-connections",
        "Make HTTP/2 clients reconnect while other API servers have fewer connections, so that a new server \
         behind a load balancer gets its share",
    ),
    (
        "batch-node-heartbeats",
        "In a large cluster, hold the Lease renewals of kubelets for up to 200 ms, so that storage writes them together",
    ),
    (
        "connection-max-age",
        "Maximum age of a client connection, after which it is closed gracefully, to spread clients over API servers; \
         0 disables it",
    ),
    (
        "memory-limit-bytes",
        "Memory limit of the process, below which requests get their budget; 0 means the limit of its cgroup, or else \
         the memory of the machine",
    ),
    (
        "http2-max-streams-per-connection",
        "Maximum number of concurrent streams per HTTP/2 connection; 0 means 1000",
    ),
    (
        "livez-grace-period",
        "Time after the start in which /livez does not fail because the start is not complete; for starts that take long",
    ),
    (
        "shutdown-delay-duration",
        "Time to delay termination after a shutdown signal; requests are served normally until then, and /readyz fails",
    ),
    (
        "shutdown-send-retry-after",
        "Keep the port open while open requests finish on shutdown, and reject new ones with status 429 and Retry-After",
    ),
    (
        "shutdown-watch-termination-grace-period",
        "Time over which watches end on shutdown, so that their clients do not all reconnect at once",
    ),
    (
        "embedded-storage",
        "Store objects in this process instead of --etcd-servers: in this data directory, or in `memory` until the process ends",
    ),
    (
        "embedded-storage-listen-client-urls",
        "List of URLs on which the embedded storage serves the etcd API: https://, or http:// on a loopback address",
    ),
    (
        "embedded-storage-cert-file",
        "TLS certificate of the embedded storage, followed by intermediate certificates (PEM)",
    ),
    ("embedded-storage-key-file", "TLS private key of --embedded-storage-cert-file (PEM)"),
    (
        "embedded-storage-trusted-ca-file",
        "CA bundle that verifies client certificates, which the embedded storage requires (PEM)",
    ),
    (
        "embedded-storage-client-crl-file",
        "Revocation lists for the client certificates of the embedded storage (PEM or DER)",
    ),
    (
        "embedded-storage-max-cluster-version",
        "Limit of the embedded storage's cluster version, which keeps a downgrade possible; 0 means no limit",
    ),
    (
        "embedded-storage-state-cache-bytes",
        "Size of the disk cache of the embedded storage, in bytes; it may be exceeded by this size or by 32 MiB, whichever is more",
    ),
    (
        "embedded-storage-history-retention",
        "Time for which the embedded storage keeps all changes for `pintle history`, `undelete` and `revert`, such as 24h; 0 deletes \
         its history; if not set, it records nothing, and an existing history expires",
    ),
    (
        "embedded-storage-history-max-bytes",
        "Size at which the embedded storage drops its oldest history early, in bytes; 0 means that only the free disk space limits it",
    ),
    (
        "archive-url",
        "Archive of the storage for `pintle history` and `pintle undelete`: a directory or s3://BUCKET/PREFIX; it is \
         only read",
    ),
    ("archive-key-file", "File with the keys of --archive-url, one per line"),
    (
        "watch-history-bytes",
        "Fixed memory for past events in the watch cache, from which watches resume at an older resourceVersion, in \
         bytes. Without it: 64 MiB, and up to a quarter of the memory budget for the events of the last minute",
    ),
    (
        "watch-cache-sizes",
        "Custom resources whose objects are read from storage and not cached, comma separated: PLURAL.GROUP#0; other \
         entries have no effect",
    ),
    ("etcd-servers", "List of etcd servers to connect with (scheme://host:port), comma separated"),
    (
        "etcd-servers-overrides",
        "Other etcd servers for single built-in or custom resources, comma separated: group/resource#URL;URL, such as \
         /events#https://10.0.0.4:2379",
    ),
    ("etcd-cafile", "CA bundle that verifies the certificates of --etcd-servers (PEM)"),
    ("etcd-certfile", "TLS client certificate for --etcd-servers (PEM)"),
    ("etcd-keyfile", "TLS private key of --etcd-certfile (PEM)"),
    ("etcd-prefix", "Prefix of all resource paths in etcd"),
    ("etcd-compaction-interval", "Interval of compaction requests; 0 disables compaction by the API server"),
    ("etcd-db-metric-poll-interval", "Interval at which metrics read the size of storage; 0 disables them"),
    (
        "etcd-count-metric-poll-period",
        "Interval at which metrics count stored objects that the watch cache does not contain; 0 disables them",
    ),
    ("etcd-healthcheck-timeout", "Timeout of the etcd health check in /healthz and /livez"),
    ("etcd-readycheck-timeout", "Timeout of the etcd readiness check in /readyz"),
    ("storage-backend", "Storage backend for persistence; only etcd3"),
    (
        "storage-media-type",
        "Media type in which objects are stored; resources without a protobuf encoding are stored as JSON",
    ),
    ("bind-address", "IP address on which to listen for --secure-port; 0.0.0.0 or :: for all interfaces"),
    ("cert-dir", "Directory of the self-signed certificate that is generated if --tls-cert-file is not set"),
    (
        "secure-port",
        "Port on which to serve HTTPS with authentication and authorization; 0 for any free port",
    ),
    ("tls-cert-file", "Certificate for HTTPS, followed by intermediate certificates (PEM)"),
    ("tls-private-key-file", "Private key of --tls-cert-file (PEM)"),
    (
        "tls-sni-cert-key",
        "Certificate and key for single names of the server (SNI): certificate,key or certificate,key:*.example.com,example.com; \
         may be repeated",
    ),
    (
        "tls-curve-preferences",
        "Key exchanges by number, in any order: 23 (P-256), 24 (P-384), 29 (X25519), 4587 (SecP256r1MLKEM768), \
         4588 (X25519MLKEM768)",
    ),
    ("disable-http2-serving", "Serve only HTTP/1.1"),
    ("permit-port-sharing", "Let several servers listen on the same address and port (SO_REUSEPORT)"),
    (
        "permit-address-sharing",
        "Listen with SO_REUSEADDR; as in kube-apiserver on Linux, the server does that without this flag, too",
    ),
    ("tls-min-version", "Minimum TLS version: VersionTLS12 or VersionTLS13"),
    ("tls-cipher-suites", "List of cipher suites for TLS 1.2, comma separated; all secure ones if not set"),
    (
        "anonymous-auth",
        "Accept requests without credentials as user system:anonymous; off with --authorization-mode=AlwaysAllow",
    ),
    (
        "client-ca-file",
        "CA bundle that verifies client certificates (PEM); the common name is the user, each organization a group",
    ),
    (
        "client-crl-file",
        "Revocation lists for clients and the front proxy (PEM or DER); see `pintle ctl revoke`",
    ),
    ("token-auth-file", "File with static bearer tokens (CSV): token,user,uid,\"group1,group2\""),
    (
        "authorization-mode",
        "Ordered list of authorization modes: AlwaysAllow, AlwaysDeny, ABAC, Webhook, RBAC, Node. \
         Required without --authorization-config",
    ),
    (
        "authorization-policy-file",
        "File with the policies of --authorization-mode=ABAC, one JSON object per line",
    ),
    (
        "authorization-config",
        "File with an AuthorizationConfiguration: authorizers in order; reloaded when it changes. Replaces --authorization-mode",
    ),
    (
        "authorization-webhook-config-file",
        "Kubeconfig file that names the server of --authorization-mode=Webhook",
    ),
    (
        "authorization-webhook-version",
        "Version of the SubjectAccessReview for the authorization webhook: v1 or v1beta1",
    ),
    ("authorization-webhook-cache-authorized-ttl", "How long an allowed request is cached"),
    ("authorization-webhook-cache-unauthorized-ttl", "How long a request that is not allowed is cached"),
    (
        "authentication-config",
        "File with an AuthenticationConfiguration: JWT issuers and anonymous access; reloaded when it changes",
    ),
    (
        "authentication-token-webhook-config-file",
        "Kubeconfig file that names the server which reviews bearer tokens",
    ),
    (
        "authentication-token-webhook-version",
        "Version of the TokenReview for the token webhook: v1 or v1beta1",
    ),
    ("authentication-token-webhook-cache-ttl", "How long responses of the token webhook are cached"),
    (
        "enable-bootstrap-token-auth",
        "Accept the tokens of Secrets of the type bootstrap.kubernetes.io/token in kube-system",
    ),
    (
        "api-audiences",
        "Audiences of the API server, of which tokens must have one; the service account issuers if not set",
    ),
    (
        "service-account-issuer",
        "Issuer of service account tokens, usually an https URL. If repeated, the first one issues tokens and all are accepted",
    ),
    (
        "service-account-jwks-uri",
        "URL of the JSON Web Key Set in the discovery document; by default that of this server",
    ),
    (
        "service-account-key-file",
        "PEM file with keys that verify service account tokens; may be repeated. --tls-private-key-file if not set",
    ),
    ("service-account-signing-key-file", "PEM file with the private key that signs service account tokens"),
    (
        "service-account-signing-endpoint",
        "Unix socket of a process that signs service account tokens and has their public keys; replaces the key files",
    ),
    ("service-account-lookup", "Accept legacy service account tokens only while their Secret exists"),
    (
        "service-account-extend-token-expiration",
        "Keep the tokens of pods valid for a year, for clients that do not read renewed tokens",
    ),
    ("service-account-max-token-expiration", "Longest lifetime of a service account token; 0 for no limit"),
    (
        "requestheader-client-ca-file",
        "CA bundle that verifies the client certificate of an authenticating proxy (PEM); without it, its headers are ignored",
    ),
    ("requestheader-allowed-names", "Common names of the proxy's client certificate; any if empty"),
    ("requestheader-username-headers", "Request headers with the user name, such as X-Remote-User"),
    ("requestheader-uid-headers", "Request headers with the UID of the user, such as X-Remote-Uid"),
    ("requestheader-group-headers", "Request headers with the groups of the user, such as X-Remote-Group"),
    (
        "requestheader-extra-headers-prefix",
        "Prefixes of request headers with extra attributes, such as X-Remote-Extra-",
    ),
    ("oidc-issuer-url", "URL of the OpenID Connect issuer, https only; its tokens are accepted"),
    ("oidc-client-id", "Client ID that tokens must have as an audience"),
    (
        "oidc-ca-file",
        "CA bundle that verifies the issuer's server (PEM); the system's certificates if not set",
    ),
    ("oidc-username-claim", "Claim with the user name"),
    ("oidc-username-prefix", "Prefix of user names; - for none"),
    ("oidc-groups-claim", "Claim with the groups"),
    ("oidc-groups-prefix", "Prefix of groups"),
    ("oidc-required-claim", "key=value pair that tokens must have as a claim; may be repeated"),
    ("oidc-signing-algs", "Accepted signature algorithms of tokens"),
    ("audit-policy-file", "File with the audit policy: which requests are recorded, and how much of them"),
    ("audit-log-path", "Log file of audit events; - for standard output"),
    ("audit-log-format", "Format of audit events: json or legacy"),
    ("audit-log-maxsize", "Maximum size of the audit log in megabytes before it is rotated"),
    ("audit-log-maxbackup", "Maximum number of rotated audit logs; 0 for no limit"),
    ("audit-log-maxage", "Maximum age of rotated audit logs in days; 0 for no limit"),
    ("audit-log-compress", "Compress rotated audit logs with gzip"),
    ("audit-webhook-config-file", "Kubeconfig file that names the server to which audit events are sent"),
    ("audit-webhook-initial-backoff", "Wait before the first retry of a failed request to the audit webhook"),
    ("audit-log-mode", "How events reach the audit log: batch, blocking or blocking-strict"),
    ("audit-log-version", "API version of the events for the audit log: audit.k8s.io/v1"),
    (
        "audit-log-batch-buffer-size",
        "Number of queued events at which the audit log in batch mode drops more",
    ),
    ("audit-log-batch-max-size", "Maximum number of events in a batch for the audit log"),
    ("audit-log-batch-max-wait", "Maximum wait before a batch that is not full is sent to the audit log"),
    ("audit-log-batch-throttle-enable", "Limit the rate of batches for the audit log"),
    ("audit-log-batch-throttle-qps", "Maximum average number of batches per second for the audit log"),
    ("audit-log-batch-throttle-burst", "Maximum number of batches at once for the audit log, after a pause"),
    ("audit-log-truncate-enabled", "Truncate events and batches for the audit log that are too large"),
    ("audit-log-truncate-max-batch-size", "Maximum size of a batch for the audit log in bytes"),
    (
        "audit-log-truncate-max-event-size",
        "Maximum size of an event for the audit log in bytes; larger ones lose their objects",
    ),
    ("audit-webhook-mode", "How events reach the audit webhook: batch, blocking or blocking-strict"),
    ("audit-webhook-version", "API version of the events for the audit webhook: audit.k8s.io/v1"),
    (
        "audit-webhook-batch-buffer-size",
        "Number of queued events at which the audit webhook in batch mode drops more",
    ),
    ("audit-webhook-batch-max-size", "Maximum number of events in a batch for the audit webhook"),
    (
        "audit-webhook-batch-max-wait",
        "Maximum wait before a batch that is not full is sent to the audit webhook",
    ),
    ("audit-webhook-batch-throttle-enable", "Limit the rate of batches for the audit webhook"),
    (
        "audit-webhook-batch-throttle-qps",
        "Maximum average number of batches per second for the audit webhook",
    ),
    (
        "audit-webhook-batch-throttle-burst",
        "Maximum number of batches at once for the audit webhook, after a pause",
    ),
    (
        "audit-webhook-truncate-enabled",
        "Truncate events and batches for the audit webhook that are too large",
    ),
    ("audit-webhook-truncate-max-batch-size", "Maximum size of a batch for the audit webhook in bytes"),
    (
        "audit-webhook-truncate-max-event-size",
        "Maximum size of an event for the audit webhook in bytes; larger ones lose their objects",
    ),
    ("enable-admission-plugins", "Admission plugins to enable in addition to the default ones"),
    ("admission-control", "All admission plugins that run; deprecated, use --enable-admission-plugins"),
    (
        "admission-control-config-file",
        "AdmissionConfiguration file with the settings of single admission plugins",
    ),
    (
        "webhook-circuit-breaker",
        "Reject requests at once while an admission webhook with the failure policy Fail is unreachable, instead of \
         waiting for its timeout",
    ),
    (
        "enable-aggregator-routing",
        "Connect to the endpoints of the Services of webhooks and extension servers, instead of their ClusterIPs",
    ),
    (
        "proxy-client-cert-file",
        "Client certificate for extension API servers, which must be signed by a CA of --requestheader-client-ca-file",
    ),
    ("proxy-client-key-file", "Private key of --proxy-client-cert-file"),
    (
        "aggregator-reject-forwarding-redirect",
        "Respond with 502 instead of passing on a redirect of an extension API server",
    ),
    (
        "controllers",
        "Delete namespaces, collect garbage, count quotas and do other work of a controller manager, while there is \
         none; without this flag, PINTLE_CONTROLLERS=true turns it on",
    ),
    (
        "root-ca-file",
        "CA bundle that --controllers publishes as kube-root-ca.crt; by default the serving certificate",
    ),
    (
        "aggregated-cluster-roles",
        "Fill the rules of ClusterRoles with an aggregationRule, for clusters without a controller manager",
    ),
    (
        "default-service-accounts",
        "Create the ServiceAccount `default` in each namespace, for clusters without a controller manager",
    ),
    ("disable-admission-plugins", "Admission plugins to disable although they are enabled by default"),
    (
        "default-not-ready-toleration-seconds",
        "tolerationSeconds of the toleration for node.kubernetes.io/not-ready:NoExecute that pods get by default",
    ),
    (
        "default-unreachable-toleration-seconds",
        "tolerationSeconds of the toleration for node.kubernetes.io/unreachable:NoExecute that pods get by default",
    ),
    (
        "kubelet-certificate-authority",
        "CA bundle that verifies kubelet serving certificates (PEM); not verified if not set",
    ),
    ("kubelet-client-certificate", "Client certificate for connections to kubelets (PEM)"),
    ("kubelet-client-key", "Private key of --kubelet-client-certificate (PEM)"),
    ("kubelet-port", "Kubelet port of nodes whose status has none"),
    ("kubelet-preferred-address-types", "List of preferred NodeAddressTypes for kubelet connections"),
    (
        "feature-gates",
        "Feature gates to enable or disable, such as `MaxUnavailableStatefulSet=true,AllAlpha=false`; one that \
         can not be switched causes a warning",
    ),
    ("kubelet-timeout", "Timeout for connecting to kubelets"),
    (
        "egress-selector-config-file",
        "File with an EgressSelectorConfiguration: proxies, such as Konnectivity, to kubelets, webhooks and other servers",
    ),
    ("disabled-metrics", "Names of metrics that are not recorded"),
    (
        "allow-metric-labels",
        "Allowed values of a label, as metric,label=value,value; other values count as `unexpected`. May be repeated",
    ),
    (
        "allow-metric-labels-manifest",
        "YAML file with a line `metric,label: value,value` for each label; replaces --allow-metric-labels",
    ),
    ("logging-format", "Log format: text or json"),
    (
        "log-json-split-stream",
        "With the format json, write errors to standard error and all other lines to standard output",
    ),
    (
        "log-text-split-stream",
        "With the format text, write errors to standard error and all other lines to standard output",
    ),
    (
        "log-json-info-buffer-size",
        "Size of the buffer for standard output with --log-json-split-stream; 0 for none",
    ),
    (
        "log-text-info-buffer-size",
        "Size of the buffer for standard output with --log-text-split-stream; 0 for none",
    ),
    ("log-flush-frequency", "Interval at which the buffer for standard output is written"),
    (
        "profiling",
        "Serve profiles at /debug/pprof, and let administrators change the log verbosity with PUT /debug/flags/v",
    ),
    ("vmodule", "Log verbosity of single modules of this program, such as `authentication=6,etcd*=4`"),
    (
        "tracing-config-file",
        "File with a TracingConfiguration: the OpenTelemetry collector to which spans are exported, and the sampling rate",
    ),
    ("v", "Log level verbosity: up to 2 for operators, 3 to 5 for debugging, 6 and more for traces"),
    (
        "service-cluster-ip-range",
        "CIDR range for the cluster IPs of Services; two ranges of different IP families for dual-stack",
    ),
    ("service-node-port-range", "Port range for Services with NodePort visibility, inclusive: 30000-32767"),
    ("version", "Print the version and exit"),
];
