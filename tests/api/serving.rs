//! Flags that change how the API is served: its address in discovery, headers for browsers, protocols, shared
//! ports, deletes and metrics.

use crate::fixtures::{CONFIG_MAPS, named};
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_testkit::pki::private_key;
use pintle_tests::{Apiserver, Cluster, Directory, MEMORY, Protocol, Scrape, TOKEN, request};
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use serde_json::json;
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Connects with one key exchange, offers both versions of HTTP, and returns the one that the server chooses.
async fn handshake(
    server: &Apiserver,
    version: &'static SupportedProtocolVersion,
    key_exchange: &'static dyn SupportedKxGroup,
) -> io::Result<String> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(server.certificate()).unwrap()).unwrap();
    let provider = Arc::new(CryptoProvider { kx_groups: vec![key_exchange], ..default_provider() });
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
    let mut config = builder.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];

    let tcp = TcpStream::connect(server.address()).await?;
    let name = ServerName::from(server.address().ip());
    let tls = TlsConnector::from(Arc::new(config)).connect(name, tcp).await?;
    Ok(String::from_utf8_lossy(tls.get_ref().1.alpn_protocol().unwrap()).into_owned())
}

#[tokio::test]
async fn only_the_configured_protocols_are_offered() {
    let server =
        Apiserver::start(&[MEMORY, "--disable-http2-serving", "--tls-curve-preferences=23,24,29,4587"]);
    for offered in [kx_group::SECP256R1, kx_group::SECP384R1, kx_group::X25519, kx_group::SECP256R1MLKEM768] {
        assert_eq!(handshake(&server, &TLS13, offered).await.unwrap(), "http/1.1");
    }
    assert!(handshake(&server, &TLS13, kx_group::X25519MLKEM768).await.is_err());
}

#[tokio::test]
async fn tls_12_needs_a_classical_key_exchange() {
    let classical = Apiserver::start(&[MEMORY, "--tls-curve-preferences=23,24,29"]);
    let hybrid = Apiserver::start(&[MEMORY, "--tls-curve-preferences=4588"]);

    for offered in [kx_group::SECP256R1, kx_group::SECP384R1, kx_group::X25519] {
        assert_eq!(handshake(&classical, &TLS12, offered).await.unwrap(), "h2");
        assert!(handshake(&hybrid, &TLS12, offered).await.is_err());
    }
    assert_eq!(handshake(&hybrid, &TLS13, kx_group::X25519MLKEM768).await.unwrap(), "h2");
}

#[tokio::test]
async fn clients_are_told_the_external_address_and_browsers_their_rules() {
    let directory = Directory::new();
    let key = directory.write("sa.key", &private_key());
    let mut cluster = Cluster::in_memory(&[
        "--external-hostname=api.example.com",
        "--advertise-port=8443",
        "--service-account-issuer=https://kubernetes.test",
        &format!("--service-account-signing-key-file={}", key.display()),
        "--strict-transport-security-directives=max-age=60,includeSubDomains",
        r"--cors-allowed-origins=//example\.com(:|$)",
    ])
    .await;

    let versions = cluster.ok("GET", "/api", "").await;
    let address = &versions.items_at(&["serverAddressByClientCIDRs"])[0];
    assert_eq!(address.text_at(&["serverAddress"]), "api.example.com:8443");
    let issuer = cluster.ok("GET", "/.well-known/openid-configuration", "").await;
    assert_eq!(issuer.text_at(&["jwks_uri"]), "https://api.example.com:8443/openid/v1/jwks");
    let service = cluster.ok("GET", "/api/v1/namespaces/default/services/kubernetes", "").await;
    assert_eq!(service.items_at(&["spec", "ports"])[0]["targetPort"].as_int(), Some(8443));

    let allowed = "https://example.com:8080";
    for (method, origin, credential, status) in [
        ("OPTIONS", allowed, "", 204),
        ("GET", allowed, TOKEN, 200),
        ("GET", allowed, "Bearer invalid", 401),
        ("OPTIONS", "https://example.com.test", "", 403),
        ("GET", "https://example.com.test", TOKEN, 200),
    ] {
        for protocol in Protocol::ALL {
            let request =
                request(method, CONFIG_MAPS, &[("origin", origin), ("authorization", credential)], "");
            let reply = cluster.server.connect(protocol).await.send(request).await.unwrap();
            assert_eq!(reply.status, status, "{method} {origin}");
            assert_eq!(reply.header("strict-transport-security"), "max-age=60; includeSubDomains");

            let cors = ["access-control-allow-origin", "access-control-allow-credentials"]
                .map(|name| reply.header(name));
            assert_eq!(cors, if origin == allowed { [allowed, "true"] } else { ["", ""] });
        }
    }
}

#[tokio::test]
async fn servers_that_share_a_port_are_different_candidates_in_elections() {
    let holder = async |server: &Apiserver| {
        let path = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/pintle-controllers";
        let lease = server.until(path, 200).await.json();
        assert_eq!(lease["spec"]["leaseDurationSeconds"].as_int(), Some(15));
        lease.text_at(&["spec", "holderIdentity"]).to_owned()
    };
    let flags = [MEMORY, "--permit-port-sharing", "--controllers"];
    let first = Apiserver::start(&flags);
    let first_holder = holder(&first).await;

    let port = format!("--secure-port={}", first.address().port());
    let second = Apiserver::start(&[&flags[..], &[port.as_str()]].concat());
    first.kill();
    assert_ne!(holder(&second).await, first_holder);
}

#[tokio::test]
async fn deletes_follow_their_flags() {
    let mut cluster =
        Cluster::in_memory(&["--enable-garbage-collector=false", "--delete-collection-workers=2"]).await;
    let mut uids = Vec::new();
    for name in ["a", "b", "c", "d", "e", "f"] {
        let created = cluster.ok("POST", CONFIG_MAPS, &named(name)).await;
        uids.push(created.text_at(&["metadata", "uid"]).to_owned());
    }

    // No finalizer waits for a garbage collector.
    cluster.ok("DELETE", &format!("{CONFIG_MAPS}/f"), r#"{"propagationPolicy":"Foreground"}"#).await;
    assert_eq!(cluster.names(CONFIG_MAPS).await, ["a", "b", "c", "d", "e"]);
    cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"name":"n"}}"#).await;
    let namespace = cluster.ok("DELETE", "/api/v1/namespaces/n", r#"{"propagationPolicy":"Orphan"}"#).await;
    assert_eq!(namespace.items_at(&["metadata", "finalizers"]), [Value::from("orphan")]);

    // The precondition fails for all other objects. One failure leaves a worker, and two end both.
    let only = |index: usize| json!({"preconditions": {"uid": uids[index]}});
    cluster.error(409, "DELETE", CONFIG_MAPS, &only(1)).await;
    assert_eq!(cluster.names(CONFIG_MAPS).await, ["a", "c", "d", "e"]);
    cluster.error(409, "DELETE", CONFIG_MAPS, &only(4)).await;
    assert_eq!(cluster.names(CONFIG_MAPS).await, ["a", "c", "d", "e"]);

    assert_eq!(cluster.ok("DELETE", CONFIG_MAPS, "").await.items_at(&["items"]).len(), 4);
    assert!(cluster.names(CONFIG_MAPS).await.is_empty());
}

#[tokio::test]
async fn metrics_and_label_values_are_selected() {
    let mut cluster = Cluster::in_memory(&[
        "--disabled-metrics=apiserver_request_duration_seconds",
        "--allow-metric-labels=apiserver_request_total,resource=pods,secrets",
    ])
    .await;
    for resource in ["pods", "nodes", "configmaps"] {
        cluster.ok("GET", &format!("/api/v1/{resource}"), "").await;
    }

    // A request is counted after its response is sent.
    eventually!({
        let scrape = Scrape::of(&cluster.server).await;
        assert!(!scrape.types.contains_key("apiserver_request_duration_seconds"));

        let lists = ["pods", "nodes", "unexpected"].map(|resource| {
            scrape.sum("apiserver_request_total", &[("verb", "LIST"), ("resource", resource)])
        });
        if lists == [1.0, 0.0, 2.0] { Ok(()) } else { Err(format!("{lists:?}")) }
    })
    .await;
}

#[tokio::test]
async fn plain_git_version_is_a_valid_image_tag() {
    let mut usual = Cluster::start().await;
    let mut plain = Cluster::in_memory(&["--plain-git-version"]).await;

    let usual = usual.ok("GET", "/version", "").await;
    let plain = plain.ok("GET", "/version", "").await;
    assert_eq!(usual.text_at(&["gitVersion"]).strip_suffix("+pintle"), Some(plain.text_at(&["gitVersion"])));
}
