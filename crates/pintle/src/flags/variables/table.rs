//! What the servers do with each environment variable of upstream's libraries.
//!
//! For a new release of Kubernetes or etcd, search the libraries that it vendors for `Getenv` and `LookupEnv`.

use crate::span_export::TLS_VARIABLES;
use Support::{Except, Honoured, NoEffect, Unread, Unsupported};

/// What a server does with a variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Support {
    /// The program that the server replaces does not read it either.
    Unread,
    /// It has this effect.
    Honoured(&'static str),
    /// It is honoured with this exception.
    Except(&'static str),
    /// It is ignored for this reason.
    NoEffect(&'static str),
    /// To ignore it would be less secure, so it has this consequence.
    Unsupported(&'static str),
}

/// Variables with the same support.
pub(super) struct Variables {
    /// A name that ends with `*` stands for all that begin like it, and that no earlier row has.
    pub(super) names: &'static [&'static str],
    pub(super) apiserver: Support,
    pub(super) member: Support,
}

pub(super) const VARIABLES: &[Variables] = &[
    // OpenTelemetry.
    Variables {
        names: &["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"],
        apiserver: Honoured("the collector, if the TracingConfiguration has no endpoint"),
        member: NoEffect("--distributed-tracing-address names the collector, as in etcd"),
    },
    both(&["OTEL_RESOURCE_ATTRIBUTES"], Honoured("further attributes of the resource that sends the spans")),
    Variables {
        names: &["OTEL_SERVICE_NAME"],
        apiserver: NoEffect("the service name is always apiserver, as in kube-apiserver"),
        member: NoEffect("--distributed-tracing-service-name sets the name, as in etcd"),
    },
    both(
        &["OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"],
        Honoured("headers of the requests to the collector"),
    ),
    both(
        &TLS_VARIABLES,
        Unsupported(
            "the export of spans has no TLS, so it is off; use a collector without TLS, and unset the variable",
        ),
    ),
    both(
        &["OTEL_BSP_MAX_QUEUE_SIZE", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "OTEL_BSP_SCHEDULE_DELAY"],
        Honoured("the queue and the batches of spans"),
    ),
    both(
        &["OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT", "OTEL_SPAN_EVENT_COUNT_LIMIT", "OTEL_SPAN_LINK_COUNT_LIMIT"],
        Honoured("the limits of a span"),
    ),
    Variables {
        names: &["OTEL_TRACES_SAMPLER", "OTEL_TRACES_SAMPLER_ARG"],
        apiserver: NoEffect("samplingRatePerMillion decides, as in kube-apiserver"),
        member: NoEffect("--distributed-tracing-sampling-rate decides, as in etcd"),
    },
    both(&["OTEL_*"], NoEffect("the export of spans has no such setting")),
    // net/http and crypto/x509.
    Variables {
        names: &["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"],
        apiserver: Except("connections to storage and to the collector of spans are direct"),
        member: NoEffect("connections to other members and to the collector of spans are direct"),
    },
    Variables {
        names: &["NO_PROXY", "no_proxy"],
        apiserver: Honoured("the hosts that are reached without a proxy"),
        member: NoEffect("a member uses no proxy"),
    },
    both(
        &["SSL_CERT_FILE", "SSL_CERT_DIR"],
        Honoured(
            "the CAs in place of the system's. Either one replaces them all, whereas Go keeps the default of the other",
        ),
    ),
    // The runtime and the standard library of Go.
    Variables {
        names: &["GOMEMLIMIT"],
        apiserver: NoEffect(
            "the server has no garbage collector; --memory-limit-bytes limits the memory of requests",
        ),
        member: NoEffect("the server has no garbage collector"),
    },
    both(&["GOGC"], NoEffect("the server has no garbage collector")),
    both(&["GOMAXPROCS"], NoEffect("TOKIO_WORKER_THREADS sets the number of threads")),
    both(
        &["GODEBUG", "GOTRACEBACK", "GOPROTODEBUG", "GOLANG_PROTOBUF_REGISTRATION_CONFLICT"],
        NoEffect("the server is not written in Go"),
    ),
    both(&["TZ"], Honoured("the zone of the times in messages. Log lines begin with the time in UTC")),
    Variables {
        names: &["ZONEINFO"],
        apiserver: NoEffect("the time zones of CronJobs and of CEL are built in"),
        member: Unread,
    },
    both(&["TMPDIR"], Honoured("the directory for temporary files")),
    // gRPC.
    both(
        &[
            "GRPC_GO_*",
            "GRPC_EXPERIMENTAL_*",
            "GRPC_ALTS_*",
            "GRPC_XDS_*",
            "GRPC_BINARY_LOG_FILTER",
            "GRPC_ENABLE_TXT_SERVICE_CONFIG",
            "GRPC_ENFORCE_ALPN_ENABLED",
            "GRPC_RING_HASH_CAP",
        ],
        NoEffect("the server does not use Go's gRPC library"),
    ),
    // apimachinery, apiserver and client-go.
    Variables {
        names: &["DISABLE_HTTP2"],
        apiserver: Honoured("turns HTTP/2 off for outgoing requests"),
        member: Unread,
    },
    Variables {
        names: &["HTTP2_READ_IDLE_TIMEOUT_SECONDS", "HTTP2_PING_TIMEOUT_SECONDS"],
        apiserver: NoEffect("the health checks of outgoing connections can't be configured"),
        member: Unread,
    },
    Variables {
        names: &["KUBE_FEATURE_*", "KUBE_CLIENT_BACKOFF_BASE", "KUBE_CLIENT_BACKOFF_DURATION"],
        apiserver: NoEffect("the server does not use client-go"),
        member: Unread,
    },
    Variables {
        names: &["KUBE_APISERVER_AVOID_NOOP_SSA_TIMESTAMP_UPDATES"],
        apiserver: NoEffect("the handling of the times in managedFields can't be configured"),
        member: Unread,
    },
    Variables {
        names: &[
            "KUBE_APISERVER_SERVE_REMOVED_APIS_FOR_ONE_RELEASE",
            "KUBE_APISERVER_STRICT_REMOVED_API_HANDLING_IN_ALPHA",
        ],
        apiserver: NoEffect("the Kubernetes version and --runtime-config decide which APIs are served"),
        member: Unread,
    },
    Variables {
        names: &[
            "KUBE_CACHE_MUTATION_DETECTOR",
            "KUBE_PANIC_WATCH_DECODE_ERROR",
            "KUBE_PATCH_CONVERSION_DETECTOR",
            "KUBE_WATCHCACHE_CONSISTENCY_CHECKER",
            "KUBE_WATCHLIST_INCONSISTENCY_DETECTOR",
        ],
        apiserver: NoEffect("it turns on a check for the tests of kube-apiserver"),
        member: Unread,
    },
    // Other libraries. A member reads ETCD_* as flags, and names the unknown ones there.
    Variables {
        names: &["DEBUG", "SWAGGER_DEBUG", "ETCD_CLIENT_DEBUG", "ETCD_VERIFY"],
        apiserver: NoEffect("it is for the debugging of a Go library; --v sets the level of the log"),
        member: Unread,
    },
    both(&["DEBUG_HTTP2_GOROUTINES", "BBOLT_VERIFY"], NoEffect("it turns on a check in a Go library")),
    both(&["NOTIFY_SOCKET"], Honoured("the server tells systemd when it is ready")),
];

const fn both(names: &'static [&'static str], support: Support) -> Variables {
    Variables { names, apiserver: support, member: support }
}
