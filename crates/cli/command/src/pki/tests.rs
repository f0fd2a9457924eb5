//! Contents, reuse and renewal of certificates, and access to keys.

use super::authority;
use super::*;
use std::fs;
use tempfile::TempDir;
use time::Duration;

fn authority(directory: &TempDir, now: time::OffsetDateTime) -> Authority {
    Authority::load_or_create(directory.path(), "test-ca", Renewal::IfNeeded, now).unwrap()
}

fn server() -> CertificateSpec {
    CertificateSpec::server(vec![
        [127, 0, 0, 1].into(),
        IpAddr::V6(std::net::Ipv6Addr::LOCALHOST),
        [10, 0, 0, 1].into(),
    ])
}

#[test]
fn certificates_are_signed_by_the_ca_and_have_subjects_and_usages() {
    let directory = TempDir::new().unwrap();
    let now = clock::now();
    let authority = authority(&directory, now);
    let client = CertificateSpec::client("kubernetes-admin", "system:masters");

    for (name, spec) in [("server", server()), ("member", CertificateSpec::member()), ("admin", client)] {
        let issued = authority.issued(name, &spec, now).unwrap();
        let certificate = fs::read_to_string(&issued.certificate).unwrap();
        let key = fs::read_to_string(&issued.key).unwrap();
        assert!(
            authority::is_reusable_certificate(&certificate, &key, &spec, authority.certificate(), now),
            "{name}"
        );

        let (_, pem) = x509_parser::pem::parse_x509_pem(certificate.as_bytes()).unwrap();
        let certificate = pem.parse_x509().unwrap();
        let usage = certificate.extended_key_usage().unwrap().unwrap().value;
        assert_eq!((usage.server_auth, usage.client_auth), (spec.serves(), !spec.serves() || spec.peer));

        let subject = match name {
            "server" => "CN=kube-apiserver",
            "member" => "CN=pintle-storage",
            _ => "O=system:masters, CN=kubernetes-admin",
        };
        assert_eq!(certificate.subject().to_string(), subject);
    }
}

#[test]
fn certificates_are_reused_unless_expiring_invalid_or_outdated() {
    let directory = TempDir::new().unwrap();
    let now = clock::now();
    let issue = |spec: &CertificateSpec, at| {
        let issued = authority(&directory, at).issued("server", spec, at).unwrap();
        fs::read_to_string(issued.certificate).unwrap()
    };

    let first = issue(&server(), now);
    assert_eq!(issue(&server(), now + Duration::days(300)), first);
    let renewed = issue(&server(), now + Duration::days(340));
    assert_ne!(renewed, first, "expires soon");

    let moved = issue(&CertificateSpec::server(vec![[192, 0, 2, 9].into()]), now);
    assert_ne!(moved, renewed, "another address");

    fs::write(directory.path().join("server.key"), "nonsense").unwrap();
    let repaired = issue(&CertificateSpec::server(vec![[192, 0, 2, 9].into()]), now);
    assert_ne!(repaired, moved, "invalid key");

    let authority = fs::read_to_string(directory.path().join("ca.crt")).unwrap();
    fs::remove_file(directory.path().join("ca.key")).unwrap();
    assert_ne!(issue(&CertificateSpec::server(vec![[192, 0, 2, 9].into()]), now), repaired, "another CA");
    assert_ne!(fs::read_to_string(directory.path().join("ca.crt")).unwrap(), authority);
}

#[test]
fn all_certificates_can_be_renewed() {
    let directory = TempDir::new().unwrap();
    let now = clock::now();
    let issued = authority(&directory, now).issued("server", &server(), now).unwrap();
    let read = |path: &PathBuf| fs::read(path).unwrap();
    let old = read(&issued.certificate);
    let ca = read(&directory.path().join("ca.crt"));

    let renewing = Authority::load_or_create(directory.path(), "test-ca", Renewal::All, now).unwrap();
    renewing.issued("server", &server(), now).unwrap();

    assert_ne!(read(&issued.certificate), old);
    assert_eq!(read(&directory.path().join("ca.crt")), ca, "clients keep trusting the server");

    let found = certificates(&read(&issued.certificate)).unwrap();
    assert_eq!(found[0].addresses, server().addresses);
    assert_eq!((found[0].subject.as_str(), found[0].issuer.as_str()), ("CN=kube-apiserver", "CN=test-ca"));
}

#[test]
fn existing_key_pair_is_reused() {
    let directory = TempDir::new().unwrap();
    let (public, key) = key_pair(directory.path(), "sa").unwrap();
    let created = (fs::read_to_string(&public).unwrap(), fs::read_to_string(&key).unwrap());
    assert!(
        created.0.starts_with("-----BEGIN PUBLIC KEY-----")
            && created.1.starts_with("-----BEGIN PRIVATE KEY-----")
    );

    fs::remove_file(&public).unwrap();
    key_pair(directory.path(), "sa").unwrap();
    assert_eq!((fs::read_to_string(public).unwrap(), fs::read_to_string(key).unwrap()), created);
}

#[test]
fn self_signed_certificate_is_created_if_missing() {
    let directory = TempDir::new().unwrap();
    let cert_dir = directory.path().join("run/kubernetes");

    let (certificate, key) = self_signed(&cert_dir, vec![[192, 0, 2, 7].into()]).unwrap();
    let pem = fs::read_to_string(&certificate).unwrap();
    let spec = CertificateSpec::server(vec![[192, 0, 2, 7].into(), [127, 0, 0, 1].into()]);
    assert!(authority::is_reusable_certificate(
        &pem,
        &fs::read_to_string(key).unwrap(),
        &spec,
        &pem,
        clock::now()
    ));

    self_signed(&cert_dir, vec![[192, 0, 2, 8].into()]).unwrap();
    assert_eq!(fs::read_to_string(certificate).unwrap(), pem, "existing certificate is reused");
}

#[test]
fn private_keys_are_only_accessible_to_their_owner() {
    use std::os::unix::fs::PermissionsExt;
    let directory = TempDir::new().unwrap();
    let authority = authority(&directory, clock::now());
    authority.issued("server", &server(), clock::now()).unwrap();
    key_pair(directory.path(), "sa").unwrap();

    let mode = |path: PathBuf| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    for name in ["ca.key", "server.key", "sa.key"] {
        assert_eq!(mode(directory.path().join(name)), 0o600, "{name}");
    }
    assert_eq!(mode(directory.path().join("ca.crt")), 0o644);

    let private = directory.path().join("private");
    make_directory(&private, "").unwrap();
    assert_eq!(mode(private), 0o700);

    for file in fs::read_dir(directory.path()).unwrap() {
        let name = file.unwrap().file_name();
        assert!(!name.to_string_lossy().ends_with(".new"), "{name:?} is left behind");
    }
}
