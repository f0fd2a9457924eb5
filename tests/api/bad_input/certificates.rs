//! Unusual and damaged PEM, in certificate requests, CA bundles and the files of the server.

use crate::fixtures::{WEBHOOKS, webhook_configuration, webhook_for};
use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::pki::{Subject, private_key};
use pintle_tests::{Apiserver, Directory, MEMORY, Planned, WebhookServer, issue};
use rcgen::{KeyPair, SigningKey};
use serde_json::json;
use std::fs;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests?dryRun=All";
/// Start of a certificate without its end.
const CUT: &str = "-----BEGIN CERTIFICATE-----\nMIIBAAAA\n";

fn request_for(group: &str) -> String {
    Subject::default().user("a", group).request().pem
}

/// Valid request whose subject has an empty set before `O=system:masters`.
fn request_with_empty_set() -> String {
    let element = |tag: u8, content: &[u8]| {
        let long_form: &[u8] = if content.len() < 0x80 { &[] } else { &[0x81] };
        [&[tag], long_form, &[u8::try_from(content.len()).unwrap()], content].concat()
    };
    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    let algorithm = b"\x30\x05\x06\x03\x2b\x65\x70".to_vec();
    let bits = |bytes: &[u8]| element(3, &[&[0], bytes].concat());

    let group = element(0x31, &element(0x30, b"\x06\x03\x55\x04\x0a\x0c\x0esystem:masters"));
    let subject = element(0x30, &[vec![0x31, 0], group].concat());
    let key_info = element(0x30, &[algorithm.clone(), bits(key.public_key_raw())].concat());
    let info = element(0x30, &[vec![2, 1, 0], subject, key_info, vec![0xa0, 0]].concat());
    let signature = bits(&key.sign(&info).unwrap());
    let der = base64::encode(&element(0x30, &[info, algorithm, signature].concat()));
    format!("-----BEGIN CERTIFICATE REQUEST-----\n{der}\n-----END CERTIFICATE REQUEST-----\n")
}

#[tokio::test]
async fn admission_judges_the_subject_that_a_signer_reads() {
    let server = Apiserver::in_memory(&[]).await;
    let harmless = request_for("dev");
    let masters = request_for("system:masters");

    for (request, status) in [
        (harmless.clone(), 201),
        (request_with_empty_set(), 403),
        // Go skips the first block.
        (harmless.replace("REQUEST-----\n", "REQUEST-----\x0c\n") + &masters, 403),
        (harmless.replace("REQUEST-----\n", "REQUEST-----\r\r\n") + &masters, 403),
        (masters.replace("REQUEST-----\n", "REQUEST-----\x0c\n") + &harmless, 201),
    ] {
        let spec = json!({
            "request": base64::encode(request.as_bytes()), "usages": ["client auth"],
            "signerName": "kubernetes.io/kube-apiserver-client",
        });
        let reply = server.post(REQUESTS, json!({"metadata": {"name": "a"}, "spec": spec}).to_string()).await;
        assert_eq!(reply.status, status, "{request:?}: {}", reply.text());
        assert_eq!(reply.text().contains("system:masters group is not allowed"), status == 403);
    }
    server.stop().await;
}

#[tokio::test]
async fn webhook_with_a_cut_certificate_in_its_bundle_is_called() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Body(200, "{}".to_owned()), directory.path()).await;
    let server = Apiserver::in_memory(&[]).await;

    let bundle = CUT.to_owned() + &fs::read_to_string(directory.path().join("ca.crt")).unwrap() + CUT;
    let client = json!({
        "url": format!("https://{}/", webhook.address()), "caBundle": base64::encode(bundle.as_bytes()),
    });
    let entry = webhook_for("secrets", &json!({"failurePolicy": "Ignore", "clientConfig": client}));
    server.create(WEBHOOKS, &webhook_configuration("a", entry)).await;

    eventually!({
        server.post("/api/v1/namespaces/default/secrets?dryRun=All", r#"{"metadata":{"name":"a"}}"#).await;
        !webhook.received().is_empty()
    })
    .await;
    server.stop().await;
}

#[tokio::test]
async fn private_key_in_a_ca_file_is_not_published() {
    let directory = Directory::new();
    issue(directory.path(), &[]);
    let certificate = fs::read_to_string(directory.path().join("ca.crt")).unwrap();
    let key = private_key();
    let bundle = format!("{certificate}{key}{CUT}");
    let server =
        Apiserver::start(&[MEMORY, &directory.write_flag("--client-ca-file", "bundle.pem", &bundle)]);

    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    let published = server.until(path, 200).await.json();
    assert_eq!(published.text_at(&["data", "client-ca-file"]), certificate);
    assert!(server.log().contains("certificate file has PEM blocks that are damaged"));
    server.stop().await;
}

#[tokio::test]
async fn error_of_a_key_file_names_the_cause_and_not_the_key() {
    let directory = Directory::new();
    issue(directory.path(), &["server"]);
    let key = fs::read_to_string(directory.path().join("server.key")).unwrap();
    let certificate = directory.flag("--tls-cert-file", "server.crt");
    let one_line = directory.write_flag("--tls-private-key-file", "one-line.key", &key.replace('\n', " "));

    let ended = Apiserver::run(&[MEMORY, &certificate, &one_line]).await;
    assert_eq!(ended.code, Some(1), "{ended:?}");
    let error = ended.stderr.split_once("one-line.key: ").unwrap().1.lines().next().unwrap();
    assert!(error.starts_with("the file contains no usable private key: a PEM block is damaged"), "{error}");
    assert!(error.ends_with("with only base64 between them"), "{error}");
}
