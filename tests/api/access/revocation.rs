//! `--client-crl-file`, with lists of `pintle ctl revoke` and of openssl.

use crate::fixtures::NAMESPACES;
use pintle_meta::base64;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_tests::member::{ctl, start_single};
use pintle_tests::{
    Apiserver, Directory, JsonLines, MEMORY, Protocol, issue, issue_clients, program, request, revoke,
};
use serde_json::json;
use std::fs::read_to_string;
use std::time::Duration;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A root like kubeadm's, with RSA and without `cRLSign`; two intermediate CAs, one with the name of the root; the
/// CA of a front proxy; their clients.
const OPENSSL_PKI: &str = r#"
printf '[req]\ndistinguished_name=dn\n[dn]\n[ca]\ndefault_ca=own\n' >conf
printf '[own]\ndatabase=index\ndefault_md=sha256\ndefault_crl_days=1\n' >>conf
new() {
    name=$1 key=$2; shift 2
    openssl req -config conf -x509 -nodes -newkey $key -subj /O=system:masters/CN=$name \
        -keyout $name.key -out $name.crt "$@"
}
ec='ec -pkeyopt ec_paramgen_curve:P-384' is_ca='-addext basicConstraints=critical,CA:TRUE'
new ca rsa:2048 $is_ca -addext keyUsage=keyCertSign,digitalSignature
new proxy-ca ed25519 $is_ca
new team "$ec" $is_ca -CA ca.crt -CAkey ca.key
new lost "$ec" $is_ca -CA ca.crt -CAkey ca.key -subj /O=system:masters/CN=ca
for pair in alice:ca bob:ca carol:team dave:team erin:lost proxy:proxy-ca; do
    new ${pair%:*} "$ec" -addext extendedKeyUsage=clientAuth -CA ${pair#*:}.crt -CAkey ${pair#*:}.key
    cat ${pair#*:}.crt >>${pair%:*}.crt
done
cat ca.crt >>team.crt
touch index
openssl ca -config conf -cert ca.crt -keyfile ca.key -revoke alice.crt -crl_reason keyCompromise
openssl ca -config conf -cert ca.crt -keyfile ca.key -gencrl | openssl crl -outform DER -out crl.pem
# As a template would.
echo >>crl.pem
"#;

async fn shell(pki: &Directory, script: &str) -> program::ProgramOutput {
    let mut command = tokio::process::Command::new("sh");
    command.args(["-ec", script]).current_dir(pki.path());
    program::run(command, "", TIMEOUT).await
}

/// Alice and Bob, and an empty list.
async fn clients() -> Directory {
    let pki = Directory::new();
    issue_clients(pki.path(), &["alice", "bob"].map(|name| (name, name, "system:masters")));
    revoke(pki.path(), "ca", &[]).await.assert_success();
    pki
}

async fn start(pki: &Directory, flags: &[&str]) -> Apiserver {
    let ca = pki.flag("--client-ca-file", "ca.crt");
    let crl = pki.flag("--client-crl-file", "crl.pem");
    Apiserver::in_memory(&[&[ca.as_str(), crl.as_str()], flags].concat()).await
}

/// Status on a new connection, for a path that anonymous clients may get too; 0 if the connection is closed.
async fn status(server: &Apiserver, pki: &Directory, name: &str) -> u16 {
    let mut client = server.connect_as(&pki.path().join(format!("{name}.crt")), Protocol::H1).await;
    let reply = client.send(request("GET", "/version", &[("x-remote-user", "zed")], "")).await;
    reply.map_or(0, |reply| reply.status)
}

async fn until_gauge(server: &Apiserver, pki: &Directory, name: &str, value: u8) {
    let line = format!("pintle_crl_{name}{{file=\"{}/crl.pem\"}} {value}\n", pki.path().display());
    eventually!(server.get("/metrics").await.text().contains(&line), "no {line}").await;
}

#[tokio::test]
async fn revoked_client_loses_its_watches_and_others_keep_theirs() {
    let pki = clients().await;
    let server = start(&pki, &[]).await;

    let mut watches = Vec::new();
    for name in ["alice", "bob"] {
        for protocol in Protocol::ALL {
            let mut client = server.connect_as(&pki.path().join(format!("{name}.crt")), protocol).await;
            let path = format!("{NAMESPACES}?watch=1&fieldSelector=metadata.name%3Dlater");
            let response = client.open(request("GET", &path, &[], "")).await.unwrap();
            assert_eq!(response.status(), 200);
            watches.push((client, JsonLines::new(response)));
        }
    }

    revoke(pki.path(), "ca", &["alice"]).await.assert_success();
    for (_, events) in &mut watches[..2] {
        assert!(timeout(TIMEOUT, events.next()).await.unwrap().is_err());
    }
    assert_eq!(status(&server, &pki, "alice").await, 401);

    server.create(NAMESPACES, r#"{"metadata": {"name": "later"}}"#).await;
    for (_, events) in &mut watches[2..] {
        assert_eq!(events.next().await.unwrap().unwrap().text_at(&["type"]), "ADDED");
    }
    until_gauge(&server, &pki, "number", 2).await;
}

#[tokio::test]
async fn damaged_or_older_file_admits_nobody_again() {
    let pki = clients().await;
    let path = pki.path().join("crl.pem");
    let older = read_to_string(&path).unwrap();
    revoke(pki.path(), "ca", &["alice"]).await.assert_success();
    let newer = read_to_string(&path).unwrap();
    let server = start(&pki, &[]).await;

    for text in [&newer[..newer.len() - 40], older.as_str()] {
        replace_file(&path, text);
        until_gauge(&server, &pki, "reload_failed", 1).await;
        assert_eq!(status(&server, &pki, "alice").await, 401);
        assert_eq!(status(&server, &pki, "bob").await, 200);

        replace_file(&path, &newer);
        until_gauge(&server, &pki, "reload_failed", 0).await;
    }
}

#[tokio::test]
async fn older_file_readmits_nobody_after_a_restart_but_an_undo_does() {
    let pki = clients().await;
    let path = pki.path().join("crl.pem");
    let older = read_to_string(&path).unwrap();
    let user = json!({"client-certificate-data": base64::encode(&std::fs::read(pki.path().join("alice.crt")).unwrap())});
    let leaked = pki.write("leaked.conf", &json!({"users": [{"name": "a", "user": user}]}).to_string());
    let crl = pki.flag("--crl", "crl.pem");
    let issuer = pki.flag("--issuer", "ca.crt");
    let output = ctl(&["revoke", &crl, &issuer, leaked.to_str().unwrap()]).await.assert_success();
    assert!(output.contains(r#"Revoked: "alice" in the groups ["system:masters"]"#), "{output}");
    let newer = read_to_string(&path).unwrap();

    let (plan, _member) = start_single(&pki).await;
    let flags = [
        plan.etcd_servers(),
        pki.flag("--client-ca-file", "ca.crt"),
        pki.flag("--client-crl-file", "crl.pem"),
    ];
    let start = async || Apiserver::ready(&flags.each_ref().map(String::as_str)).await;
    let server = start().await;
    let stored = RangeRequest::new(KeyRange::prefix("/registry/pintle-revocations/"));
    eventually!(!plan.storage().range(stored.clone()).await.unwrap().kvs.is_empty()).await;
    server.kill();

    replace_file(&path, &older);
    let server = start().await;
    assert_eq!([status(&server, &pki, "alice").await, status(&server, &pki, "bob").await], [401, 200]);
    server.kill();

    replace_file(&path, &newer);
    ctl(&["revoke", "--undo", &crl, &issuer, leaked.to_str().unwrap()]).await.assert_success();
    assert_eq!(status(&start().await, &pki, "alice").await, 200);
}

/// A file that is created again, because the first one was lost, starts with a lower number.
#[tokio::test]
async fn later_list_with_a_lower_number_outlasts_a_restart() {
    let pki = clients().await;
    let path = pki.path().join("crl.pem");
    revoke(pki.path(), "ca", &["alice"]).await.assert_success();
    let lost = read_to_string(&path).unwrap();

    let (plan, _member) = start_single(&pki).await;
    let flags = [
        plan.etcd_servers(),
        pki.flag("--client-ca-file", "ca.crt"),
        pki.flag("--client-crl-file", "crl.pem"),
    ];
    let start = async || Apiserver::ready(&flags.each_ref().map(String::as_str)).await;
    let stored_version = async || {
        let request = RangeRequest::new(KeyRange::prefix("/registry/pintle-revocations/"));
        plan.storage().range(request).await.unwrap().kvs.first().map(|stored| stored.mod_revision)
    };
    let server = start().await;
    let first_version = eventually!(stored_version().await).await;
    server.kill();

    // The time of a list has whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;
    std::fs::remove_file(&path).unwrap();
    revoke(pki.path(), "ca", &["bob"]).await.assert_success();
    let server = start().await;
    eventually!(within = TIMEOUT, stored_version().await > Some(first_version)).await;
    server.kill();

    replace_file(&path, &lost);
    let server = start().await;
    assert_eq!([status(&server, &pki, "alice").await, status(&server, &pki, "bob").await], [401, 401]);
}

/// cfssl encodes the name of the CA again, and Windows puts a byte order mark in front.
#[tokio::test]
async fn list_with_another_encoding_of_the_issuer_is_in_force() {
    let pki = Directory::new();
    shell(&pki, OPENSSL_PKI).await.assert_success();
    let script = r"sed 's/^.req.$/&\nstring_mask=nombstr/' conf >printable
        openssl req -config printable -x509 -key ca.key -subj /O=system:masters/CN=ca -out printable.crt
        printf '\357\273\277' >crl.pem
        openssl ca -config conf -cert printable.crt -keyfile ca.key -gencrl >>crl.pem";
    shell(&pki, script).await.assert_success();

    let server = start(&pki, &[]).await;
    assert_eq!([status(&server, &pki, "alice").await, status(&server, &pki, "bob").await], [401, 200]);
}

#[tokio::test]
async fn unusable_file_stops_the_start_and_is_not_replaced() {
    let pki = clients().await;
    let path = pki.path().join("crl.pem");
    let intact = read_to_string(&path).unwrap();

    // Its CA has the same name and another key.
    let stranger = Directory::new();
    issue(stranger.path(), &["other"]);
    revoke(stranger.path(), "ca", &[]).await.assert_success();
    let foreign = read_to_string(stranger.path().join("crl.pem")).unwrap();

    let two_files = intact.repeat(2);
    let without_last_list = &two_files[..two_files.rfind("-----BEGIN X509").unwrap()];

    let ca = pki.flag("--client-ca-file", "ca.crt");
    let crl = pki.flag("--client-crl-file", "crl.pem");
    for (text, error) in [
        (without_last_list.to_owned(), "the file is cut off"),
        (String::new(), "contains no revocation list"),
        (format!("{intact}-----BEG"), "damaged or incomplete"),
        (foreign[foreign.find("-----BEGIN X509").unwrap()..].to_owned(), "not signed by a trusted CA"),
    ] {
        replace_file(&path, &text);
        Apiserver::run(&[MEMORY, &ca, &crl]).await.assert_failure(error);
        revoke(pki.path(), "ca", &["bob"]).await.assert_failure(error);
        assert_eq!(read_to_string(&path).unwrap(), text);
    }

    std::fs::copy(stranger.path().join("other.crt"), pki.path().join("other.crt")).unwrap();
    revoke(pki.path(), "ca", &["other"]).await.assert_failure("not signed by --issuer");
    revoke(pki.path(), "ca", &["ca"]).await.assert_failure("can't revoke itself");
    let both = ["alice.crt", "bob.crt"].map(|name| read_to_string(pki.path().join(name)).unwrap());
    pki.write("both.crt", &both.concat());
    revoke(pki.path(), "ca", &["both"]).await.assert_failure("not one chain");
    let missing = pki.flag("--crl", "missing.pem");
    ctl(&["revoke", &missing, &pki.flag("--issuer", "ca.crt")]).await.assert_failure("pass --create");
}

#[tokio::test]
async fn concurrent_commands_lose_no_entry() {
    let pki = clients().await;
    let crl = pki.flag("--crl", "crl.pem");
    let issuer = pki.flag("--issuer", "ca.crt");
    let add = async |serial: &str| ctl(&["revoke", &crl, &issuer, "--serial", serial]).await.assert_success();

    futures_util::future::join_all([add("0"), add("1"), add("0x80"), add("a:bc")]).await;
    let output = add("000ABC").await;
    assert!(output.contains("unchanged: CRL number 5, revoked certificates: 4"), "{output}");
}

#[tokio::test]
async fn lists_of_openssl_intermediates_and_the_front_proxy() {
    let pki = Directory::new();
    if shell(&pki, "openssl version").await.code != Some(0) {
        pintle_tests::skip("install openssl");
        return;
    }
    shell(&pki, OPENSSL_PKI).await.assert_success();

    let proxy_ca = pki.flag("--requestheader-client-ca-file", "proxy-ca.crt");
    let server = start(&pki, &[&proxy_ca, "--requestheader-username-headers=X-Remote-User"]).await;
    assert_eq!(status(&server, &pki, "alice").await, 401);
    for name in ["carol", "erin", "proxy"] {
        assert_eq!(status(&server, &pki, name).await, 200, "{name}");
    }

    // The file stays DER, and openssl's entry keeps its reason.
    revoke(pki.path(), "ca", &["lost"]).await.assert_success();
    let read = shell(&pki, "openssl crl -inform DER -in crl.pem -CAfile ca.crt -noout -text 2>&1").await;
    let text = read.assert_success();
    assert!(text.contains("verify OK") && text.contains("Key Compromise"), "{text}");

    revoke(pki.path(), "team", &["carol"]).await.assert_success();
    revoke(pki.path(), "proxy-ca", &["proxy"]).await.assert_success();
    until_gauge(&server, &pki, "revoked_certificates", 4).await;
    for name in ["alice", "carol", "erin", "proxy"] {
        eventually!(status(&server, &pki, name).await == 401, "{name} is accepted").await;
    }
    for name in ["bob", "dave"] {
        assert_eq!(status(&server, &pki, name).await, 200, "{name}");
    }

    let verify =
        "cat team.crt proxy-ca.crt >all.crt; openssl verify -crl_check -CAfile all.crt -CRLfile crl.pem";
    shell(&pki, &format!("{verify} dave.crt")).await.assert_success();
    for name in ["carol", "proxy"] {
        let rejected = shell(&pki, &format!("{verify} {name}.crt 2>&1")).await;
        assert!(rejected.stdout.contains("certificate revoked"), "{rejected:?}");
    }
}
