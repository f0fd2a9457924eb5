//! The configurations of `kubeadm init` and `kubeadm join` for one machine: the operator's documents, with the addresses.

use crate::setup::cluster::Cluster;
use crate::setup::host::Host;
use crate::setup::layout::{JOIN_KUBECONFIG, PATCHES};
use pintle_meta::Value;
use pintle_schema::yaml;

const API_VERSION: &str = "kubeadm.k8s.io/v1beta4";
const CLUSTER: &str = "ClusterConfiguration";
const INIT: &str = "InitConfiguration";
const JOIN: &str = "JoinConfiguration";

/// Fields of the ClusterConfiguration that would have no effect, or would contradict the bundles.
const RESERVED: [(&[&str], &str); 3] = [
    (&["apiServer", "extraArgs"], "put the flags into apiserver.flags"),
    (&["etcd", "external"], "each machine runs a member"),
    (&["certificatesDir"], "`pintle install` writes the CAs to kubeadm's usual directory"),
];

/// The texts for `init` and for `join`. The error follows the name of the file.
pub(super) fn configurations(text: &str, cluster: &Cluster, host: &Host) -> Result<[String; 2], String> {
    let parsed = yaml::documents(text.as_bytes());
    if let Some(error) = parsed.error {
        return Err(format!("is not valid YAML: {}", error.without_content()));
    }
    let mut others: Vec<Value> = parsed.valid.into_iter().map(|document| document.parsed.value).collect();
    others.retain(|document| !document.is_null());
    if others.iter().any(|document| document.text_at(&["kind"]).is_empty()) {
        return Err("has a document without a kind".to_owned());
    }

    let mut shared = take(&mut others, CLUSTER);
    if let Some((path, advice)) = RESERVED.iter().find(|(path, _)| shared.at(path).is_some()) {
        return Err(format!("must not set {}: {advice}", path.join(".")));
    }
    set(&mut shared, &["controlPlaneEndpoint"], cluster.server().into())?;
    set(&mut shared, &["networking", "serviceSubnet"], cluster.service_range.as_str().into())?;
    let mut names = shared.items_at(&["apiServer", "certSANs"]).to_vec();
    names.extend(cluster.extra_names.iter().map(|name| Value::from(name.to_string())));
    set(&mut shared, &["apiServer", "certSANs"], Value::from_iter(names))?;

    let mut init = take(&mut others, INIT);
    set(&mut init, &["localAPIEndpoint", "advertiseAddress"], host.to_string().into())?;
    set(&mut init, &["patches", "directory"], PATCHES.into())?;

    // With a kubeconfig and the CAs on the machine, a join needs neither a token nor uploaded certificates.
    let mut join = take(&mut others, JOIN);
    set(&mut join, &["controlPlane", "localAPIEndpoint", "advertiseAddress"], host.to_string().into())?;
    set(
        &mut join,
        &["discovery", "file", "kubeConfigPath"],
        format!("/etc/pintle/{JOIN_KUBECONFIG}").into(),
    )?;
    set(&mut join, &["patches", "directory"], PATCHES.into())?;

    // `pintle install` puts the version of its kubeadm before the first document.
    let emit = |document: &Value| String::from_utf8_lossy(&yaml::emit(document)).into_owned();
    shared.take_at(&["kubernetesVersion"]);
    Ok([Vec::from_iter([&shared, &init].into_iter().chain(&others).map(emit)).join("---\n"), emit(&join)])
}

/// Removes the document of this kind, or makes an empty one.
fn take(documents: &mut Vec<Value>, kind: &str) -> Value {
    match documents.iter().position(|document| document.text_at(&["kind"]) == kind) {
        Some(position) => documents.remove(position),
        None => Value::from([("apiVersion", API_VERSION.into()), ("kind", kind.into())]),
    }
}

fn set(document: &mut Value, path: &[&str], value: Value) -> Result<(), String> {
    *document.entry_at(path).ok_or_else(|| format!("has no mapping where {} belongs", path.join(".")))? =
        value;
    Ok(())
}
