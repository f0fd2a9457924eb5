//! EgressSelectorConfiguration: the file of `--egress-selector-config-file`. The server never starts without
//! its proxies, because it would send requests for the cluster's addresses into its own network.

use super::{Egress, EgressSelector, Network, TcpProxy};
use crate::settings::{ConfigurationKind, check_single_document};
use http::uri::Authority;
use pintle_meta::field::aggregate;
use pintle_meta::url::Url;
use pintle_meta::{FieldError, Value};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem};
use std::path::PathBuf;

const KIND: ConfigurationKind = ConfigurationKind {
    group: "apiserver.k8s.io",
    versions: &["v1alpha1", "v1beta1"],
    kind: "EgressSelectorConfiguration",
};

/// Reads the text of a file, and loads the certificates that it names.
///
/// Upstream: egressselector.ValidateEgressSelectorConfiguration, egressselector.NewEgressSelector
///
/// # Errors
/// Text with the first error of each entry.
pub fn read_egress_selector(text: &[u8]) -> Result<EgressSelector, String> {
    check_single_document(text)?;
    let document = KIND.decode(text)?;

    let mut selector = EgressSelector::default();
    let mut errors = Vec::new();
    for (index, selection) in document.items_at(&["egressSelections"]).iter().enumerate() {
        if let Err(error) = add_selection(&mut selector, selection, &format!("egressSelections[{index}]")) {
            errors.push(error);
        }
    }
    if errors.is_empty() { Ok(selector) } else { Err(aggregate(errors)) }
}

fn add_selection(selector: &mut EgressSelector, selection: &Value, path: &str) -> Result<(), FieldError> {
    let name = match selection.text_at(&["name"]) {
        "master" => Network::ControlPlane.name().to_owned(),
        name => name.to_lowercase(),
    };

    let name_path = format!("{path}.name");
    let Some(network) = Network::parse(&name) else {
        let names = ["cluster", "controlplane", "etcd"];
        return Err(FieldError::not_supported(name_path, &name.into(), &names));
    };

    let entry = selector.entry_mut(network);
    if entry.is_some() {
        return Err(FieldError::duplicate(name_path, &name.into()));
    }

    let egress = connection(&selection["connection"], &format!("{path}.connection"))?;
    if matches!(network, Network::Etcd) && !matches!(egress, Egress::Direct) {
        let detail = "connections to storage can't use a proxy; write Direct, or remove the entry";
        return Err(FieldError::forbidden(format!("{path}.connection.proxyProtocol"), detail));
    }

    *entry = Some(egress);
    Ok(())
}

fn connection(connection: &Value, path: &str) -> Result<Egress, FieldError> {
    let protocol = connection.text_at(&["proxyProtocol"]);
    let transport = &connection["transport"];
    let uds = &transport["uds"];

    let transport_path = format!("{path}.transport");
    match protocol {
        "Direct" if transport.is_null() => Ok(Egress::Direct),
        "Direct" => Err(FieldError::forbidden(transport_path, "config must be absent for direct connect")),
        "GRPC" if uds.is_null() => Err(FieldError::required(transport_path, "UDS must be set with GRPC")),
        "GRPC" => socket(uds, &transport_path).map(Egress::Grpc),
        "HTTPConnect" => http_connect(transport, transport_path),
        _ => {
            let protocols = ["Direct", "HTTPConnect", "GRPC"];
            Err(FieldError::not_supported(format!("{path}.proxyProtocol"), &protocol.into(), &protocols))
        }
    }
}

fn http_connect(transport: &Value, path: String) -> Result<Egress, FieldError> {
    match (&transport["tcp"], &transport["uds"]) {
        (Value::Null, Value::Null) => Err(FieldError::required(path, "One of TCP or UDS must be set")),
        (tcp, Value::Null) => tcp_proxy(tcp, &format!("{path}.tcp")).map(Egress::ConnectOverTcp),
        (Value::Null, uds) => socket(uds, &path).map(Egress::ConnectOverUnix),
        _ => Err(FieldError::forbidden(path, "TCP and UDS cannot both be set")),
    }
}

fn socket(uds: &Value, transport_path: &str) -> Result<PathBuf, FieldError> {
    match uds.text_at(&["udsName"]) {
        "" => Err(FieldError::required(format!("{transport_path}.uds.udsName"), "")),
        name => Ok(name.into()),
    }
}

fn tcp_proxy(tcp: &Value, path: &str) -> Result<TcpProxy, FieldError> {
    // The URL may have a password.
    let invalid_url = |detail: &str| FieldError::invalid(format!("{path}.url"), &"<omitted>".into(), detail);
    let url = Url::parse(tcp.text_at(&["url"])).map_err(|_| invalid_url("must be a URL"))?;

    let config = &tcp["tlsConfig"];
    let config_path = format!("{path}.tlsConfig");
    let tls = match url.scheme.as_str() {
        "https" => Some(client_tls(config, &config_path)?),
        "http" if config.is_null() => None,
        "http" => {
            return Err(FieldError::forbidden(config_path, "config must not be present when using HTTP"));
        }
        _ => return Err(invalid_url("supported connection protocols are http:// and https://")),
    };

    let default_port = if tls.is_some() { 443 } else { 80 };
    let (host, port) = host_and_port(&url.host, default_port)
        .ok_or_else(|| invalid_url("must have a host, and no port above 65535"))?;
    let server_name = config.text_at(&["tlsServerName"]);

    Ok(TcpProxy {
        host,
        port,
        tls,
        server_name: if server_name.is_empty() { None } else { Some(server_name.to_owned()) },
    })
}

fn host_and_port(authority: &str, default_port: u16) -> Option<(String, u16)> {
    let authority: Authority = authority.parse().ok()?;
    let host = authority.host();
    if host.is_empty() {
        return None;
    }

    let port = if authority.as_str() == host { default_port } else { authority.port_u16()? };
    Some((host.trim_matches(['[', ']']).to_owned(), port))
}

fn client_tls(config: &Value, path: &str) -> Result<ClientTls, FieldError> {
    let file = |field: &str| match config.text_at(&[field]) {
        "" => None,
        name => Some(Pem::from(PathBuf::from(name))),
    };
    let files = ClientFiles { ca: file("caBundle"), certificate: file("clientCert"), key: file("clientKey") };

    if files.certificate.is_none() || files.key.is_none() {
        return Err(FieldError::required(path, "Using TLS requires clientCert and clientKey"));
    }

    let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
    tls.map_err(|error| FieldError::invalid(path, &"<omitted>".into(), error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(selections: &str) -> Result<EgressSelector, String> {
        let head = "apiVersion: apiserver.k8s.io/v1beta1\nkind: EgressSelectorConfiguration";
        read_egress_selector(format!("{head}\negressSelections: [{selections}]").as_bytes())
    }

    #[test]
    fn each_network_has_its_own_entry() {
        let selector = read(
            "{name: Cluster, connection: {proxyProtocol: GRPC, transport: {uds: {udsName: /a}}}},
             {name: master, connection: {proxyProtocol: HTTPConnect, transport: {tcp: {url: 'http://[::1]:8'}}}}",
        )
        .unwrap();

        assert!(matches!(selector.to(Network::Cluster), Egress::Grpc(socket) if socket.as_os_str() == "/a"));
        let Egress::ConnectOverTcp(proxy) = selector.to(Network::ControlPlane) else {
            panic!("{selector:?}")
        };
        assert_eq!(proxy.host.as_str(), "::1");
        assert_eq!(proxy.port, 8);
        assert!(selector.configured(Network::Etcd).is_none());
    }

    #[test]
    fn invalid_connections_are_rejected() {
        let tls = "tlsConfig: {clientCert: /absent.crt, clientKey: /absent.key}";

        for (protocol, transport, error) in [
            ("direct", "null", "proxyProtocol: Unsupported value: \"direct\""),
            ("Direct", "{}", "transport: Forbidden: config must be absent for direct connect"),
            ("GRPC", "{tcp: {url: 'http://a'}}", "transport: Required value: UDS must be set with GRPC"),
            ("GRPC", "{uds: {}}", "transport.uds.udsName: Required value"),
            ("HTTPConnect", "null", "One of TCP or UDS must be set"),
            ("HTTPConnect", "{tcp: {}, uds: {}}", "TCP and UDS cannot both be set"),
            ("HTTPConnect", "{tcp: {url: 'ftp://a'}}", "supported connection protocols are"),
            ("HTTPConnect", "{tcp: {url: 'http://a:81310'}}", "must have a host, and no port above 65535"),
            ("HTTPConnect", "{tcp: {url: 'http://:8131'}}", "must have a host, and no port above 65535"),
            ("HTTPConnect", "{tcp: {url: 'https://a'}}", "Using TLS requires clientCert and clientKey"),
            (
                "HTTPConnect",
                &format!("{{tcp: {{url: 'http://a', {tls}}}}}"),
                "must not be present when using HTTP",
            ),
            ("HTTPConnect", &format!("{{tcp: {{url: 'https://a', {tls}}}}}"), "/absent.crt"),
            ("HTTPConnect", "{unix: {}}", "unknown field \"egressSelections[0].connection.transport.unix\""),
        ] {
            let connection = format!("{{proxyProtocol: {protocol}, transport: {transport}}}");
            let found = read(&format!("{{name: cluster, connection: {connection}}}")).unwrap_err();
            assert!(found.contains(error), "{found}");
        }
    }

    #[test]
    fn proxy_that_would_not_be_used_is_refused() {
        let proxy = "connection: {proxyProtocol: GRPC, transport: {uds: {udsName: /a}}}";
        assert!(read(&format!("{{name: etcd, {proxy}}}")).unwrap_err().contains("can't use a proxy"));
        assert!(read("{name: etcd, connection: {proxyProtocol: Direct}}").is_ok());

        let in_second_document = format!("]\n---\negressSelections: [{{name: cluster, {proxy}}}");
        assert!(read(&in_second_document).unwrap_err().contains("a second document"));
    }

    #[test]
    fn names_are_known_and_unique() {
        let direct = |name: &str| format!("{{name: {name}, connection: {{proxyProtocol: Direct}}}}");

        let twice = read(&format!("{}, {}", direct("master"), direct("ControlPlane"))).unwrap_err();
        assert_eq!(twice, "egressSelections[1].name: Duplicate value: \"controlplane\"");

        assert!(read(&direct("nodes")).unwrap_err().contains("name: Unsupported value: \"nodes\""));
    }
}
