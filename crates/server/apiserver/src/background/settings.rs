//! Bootstrap objects that depend on the server's settings: the Service `kubernetes`, the default ServiceCIDR,
//! and the ConfigMap with which extension API servers authenticate requests.

use super::bootstrap::BootstrapObject;
use pintle_config::{Cidr, Config};
use pintle_meta::time::Time;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Str, Value};
use pintle_x509::CertificateFile;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

/// Port of the Service `kubernetes`.
const API_PORT: i64 = 443;

/// Name of the ConfigMap with which extension API servers authenticate requests.
pub(super) const AUTHENTICATION: &str = "extension-apiserver-authentication";

/// The two ConfigMaps; with `--service-cluster-ip-range`, also the ServiceCIDR and the Service.
pub(super) fn objects(config: &Config, now: SystemTime) -> Vec<BootstrapObject> {
    let seconds = now.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let now = Time::from_unix(i64::try_from(seconds).unwrap_or_default()).to_string();

    let mut wanted =
        vec![core("configmaps", authentication(config)), core("configmaps", token_tracking(&now))];
    if !config.service_cidrs.is_empty() {
        wanted.push(in_group("networking.k8s.io", "servicecidrs", service_cidr(&config.service_cidrs, &now)));
        wanted.push(core("services", api_service(config)));
    }
    wanted
}

fn core(resource: &str, object: Value) -> BootstrapObject {
    in_group("", resource, object)
}

fn in_group(group: &str, resource: &str, object: Value) -> BootstrapObject {
    BootstrapObject { group: Str::from(group), resource: Str::from(resource), object }
}

fn metadata(namespace: &str, name: &str) -> Value {
    Value::from([("name", name.into()), ("namespace", namespace.into())])
}

/// Service `default/kubernetes`. Its ClusterIP is the first address of the primary range.
fn api_service(config: &Config) -> Value {
    let address = Value::from(config.service_cidrs[0].address(1).to_string());
    let family = if config.service_cidrs[0].network.is_ipv4() { "IPv4" } else { "IPv6" };
    let node_port = config.membership.service_node_port;
    let service_type = if node_port.is_some() { "NodePort" } else { "ClusterIP" };

    let mut port = Value::from([
        ("name", "https".into()),
        ("protocol", "TCP".into()),
        ("port", API_PORT.into()),
        ("targetPort", i64::from(config.advertised_port(config.bind_address.port())).into()),
    ]);
    if let Some(slot) = port.entry_at(&["nodePort"])
        && let Some(number) = node_port
    {
        *slot = i64::from(number).into();
    }

    let mut meta = metadata("default", "kubernetes");
    if let Some(slot) = meta.entry_at(&["labels"]) {
        *slot = Value::from([("component", "apiserver".into()), ("provider", "kubernetes".into())]);
    }

    let list = |value: Value| [value].into_iter().collect::<Value>();
    let spec = Value::from([
        ("ports", list(port)),
        ("clusterIP", address.clone()),
        ("clusterIPs", list(address)),
        ("type", service_type.into()),
        ("sessionAffinity", "None".into()),
        ("ipFamilies", list(family.into())),
        ("ipFamilyPolicy", "SingleStack".into()),
        ("internalTrafficPolicy", "Cluster".into()),
    ]);
    Value::from([("metadata", meta), ("spec", spec)])
}

fn service_cidr(ranges: &[Cidr], now: &str) -> Value {
    let ranges: Value = ranges.iter().map(|range| Value::from(range.to_string())).collect();
    let ready = Value::from([
        ("type", "Ready".into()),
        ("status", "True".into()),
        ("lastTransitionTime", now.into()),
        ("reason", "".into()),
        ("message", "Kubernetes default Service CIDR is ready".into()),
    ]);

    Value::from([
        ("metadata", Value::from([("name", "kubernetes".into())])),
        ("spec", Value::from([("cidrs", ranges)])),
        ("status", Value::from([("conditions", [ready].into_iter().collect())])),
    ])
}

/// ConfigMap `kube-system/extension-apiserver-authentication`: CA bundles and header names with which
/// extension API servers authenticate requests.
pub(super) fn authentication(config: &Config) -> Value {
    let proxy = &config.authentication.front_proxy;
    let mut data = Map::new();

    for (key, file) in
        [("client-ca-file", &config.tls.client_ca), ("requestheader-client-ca-file", &proxy.client_ca)]
    {
        if let Some(bundle) = file.as_deref().and_then(read_bundle) {
            data.insert(key, bundle);
        }
    }

    if proxy.client_ca.is_some() {
        for (key, names) in [
            ("requestheader-allowed-names", &proxy.allowed_names),
            ("requestheader-extra-headers-prefix", &proxy.extra_prefixes),
            ("requestheader-group-headers", &proxy.group_headers),
            ("requestheader-uid-headers", &proxy.uid_headers),
            ("requestheader-username-headers", &proxy.username_headers),
        ] {
            if !names.is_empty() || key != "requestheader-uid-headers" {
                let list: Value = names.iter().map(|name| Value::from(name.as_str())).collect();
                data.insert(key, String::from_utf8_lossy(&to_json(&list)).into_owned());
            }
        }
    }

    let mut object = Value::from([("metadata", metadata("kube-system", AUTHENTICATION))]);
    if let Some(slot) = object.entry_at(&["data"])
        && !data.is_empty()
    {
        *slot = Value::Map(data);
    }
    object
}

/// Certificates of a CA bundle, without a private key that its file may have; `None` if it can't be read any
/// more.
fn read_bundle(path: &Path) -> Option<String> {
    let read = || -> Result<String, Box<dyn std::error::Error>> {
        let text = pintle_input::file::read_text_or_bytes(path)?;
        Ok(CertificateFile::bundle(&text)?.to_pem())
    };

    match read() {
        Ok(bundle) => Some(bundle),
        Err(error) => {
            tracing::warn!(
                path = %path.display(), %error,
                "CA bundle unreadable; omitting it from extension-apiserver-authentication"
            );
            None
        }
    }
}

/// ConfigMap with the date since which the use of legacy service account tokens is tracked.
fn token_tracking(now: &str) -> Value {
    let date = now.split('T').next().unwrap_or_default();
    Value::from([
        ("metadata", metadata("kube-system", "kube-apiserver-legacy-service-account-token-tracking")),
        ("data", Value::from([("since", date.into())])),
    ])
}
