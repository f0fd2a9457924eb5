//! Whom each certificate names.

use crate::setup::host::Host;
use crate::setup::layout::{
    ADMIN, APISERVER, CA, CONTROLLER_MANAGER, KUBELET_CLIENT, MEMBER, MONITORING, PEER, PROXY_CA,
    PROXY_CLIENT, Pair, SCHEDULER, STORAGE_ADMIN, STORAGE_CA, STORAGE_CLIENT,
};
use pintle_command::pki::CertificateSpec;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub(super) const ADMIN_USER: &str = "kubernetes-admin";

/// The CAs, with their common names.
pub(super) const AUTHORITIES: [(Pair, &str); 3] =
    [(CA, "kubernetes"), (STORAGE_CA, "etcd-ca"), (PROXY_CA, "front-proxy-ca")];

/// The certificates that are in no bundle.
pub(super) fn of_clients() -> [(Pair, CertificateSpec); 5] {
    [
        (ADMIN, CertificateSpec::client(ADMIN_USER, "system:masters")),
        (CONTROLLER_MANAGER, CertificateSpec::client("system:kube-controller-manager", None)),
        (SCHEDULER, CertificateSpec::client("system:kube-scheduler", None)),
        (MONITORING, CertificateSpec::client("prometheus", "system:monitoring")),
        (STORAGE_ADMIN, CertificateSpec::client("kube-etcd-healthcheck-client", None)),
    ]
}

/// The certificates of the servers on `hosts`. The API servers also have `further_names`, and the ClusterIP `service`.
pub(super) fn of_servers(
    service: IpAddr,
    further_names: &[Host],
    hosts: &[Host],
) -> [(Pair, CertificateSpec); 6] {
    let server =
        CertificateSpec::server(vec![service, Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]);
    let server = further_names.iter().chain(hosts).fold(server, with_host);

    let member = |name: &str| {
        hosts
            .iter()
            .fold(CertificateSpec { common_name: name.to_owned(), ..CertificateSpec::member() }, with_host)
    };
    [
        (APISERVER, server),
        (KUBELET_CLIENT, CertificateSpec::client("kube-apiserver-kubelet-client", "system:masters")),
        (STORAGE_CLIENT, CertificateSpec::client("kube-apiserver-etcd-client", None)),
        (MEMBER, member("etcd-server")),
        (PEER, member("etcd-peer")),
        (PROXY_CLIENT, CertificateSpec::client("front-proxy-client", None)),
    ]
}

fn with_host(mut spec: CertificateSpec, host: &Host) -> CertificateSpec {
    match host {
        Host::Address(address) => spec.addresses.push(*address),
        Host::Name(name) => spec.names.push(name.clone()),
    }
    spec
}
