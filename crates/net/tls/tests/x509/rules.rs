//! Verification rules as tables. Each case was compared with Go's `x509.Certificate.Verify`.

use crate::generate::{ANY, CLIENT, CODE_SIGNING, DAY, Identity, NOW, SERVER, Template, tlv};
use pintle_tls::{CaBundle, Certificate, Purpose, Subject};
use rustls::pki_types::alg_id;
use std::time::Duration;

const OK: &str = "";
const UNKNOWN: &str = "certificate signed by unknown authority";
const EXPIRED: &str = "certificate has expired or is not yet valid";
const USAGE: &str = "certificate specifies an incompatible key usage";
const NO_CA: &str = "parent certificate cannot sign this kind of certificate";

/// Verifies a client certificate at [`NOW`]. Returns the error, or "".
fn verify(roots: Vec<Certificate>, intermediates: &[Certificate], leaf: &Certificate) -> String {
    let now = Duration::from_secs(NOW as u64);
    let verified = CaBundle::new(roots).verify(leaf, intermediates, Purpose::ClientAuth, now);
    verified.map_or_else(|invalid| invalid.to_string(), |_until| OK.to_owned())
}

#[track_caller]
fn expect(case: &str, outcome: &str, expected: &str) {
    let is_expected = if expected == OK { outcome == OK } else { outcome.contains(expected) };
    assert!(is_expected, "{case}: {outcome:?}, expected {expected:?}");
}

#[test]
fn leaf_certificates() {
    let ca = Identity::new("ca");
    let client = Identity::new("client");
    let ordinary = Template::client();

    let cases = [
        ("an ordinary client", ordinary.clone(), OK),
        ("X.509 v1, as `openssl x509 -req` makes it by default", Template::version_1(), OK),
        ("no extended key usage", Template { usages: &[], ..ordinary.clone() }, OK),
        ("extended key usage any", Template { usages: &[ANY], ..ordinary.clone() }, OK),
        ("server and client", Template { usages: &[SERVER, CLIENT], ..ordinary.clone() }, OK),
        ("a server only", Template { usages: &[SERVER], ..ordinary.clone() }, USAGE),
        ("code signing only", Template { usages: &[CODE_SIGNING], ..ordinary.clone() }, USAGE),
        ("CA:TRUE", Template { authority: Some((true, None)), ..ordinary.clone() }, OK),
        ("CA:FALSE", Template { authority: Some((false, None)), ..ordinary.clone() }, OK),
        ("a key usage without signatures", Template { key_usage: Some(0x20), ..ordinary.clone() }, OK),
        ("expired a second ago", Template { valid: (-DAY, -1), ..ordinary.clone() }, EXPIRED),
        ("in its last second", Template { valid: (-DAY, 0), ..ordinary.clone() }, OK),
        ("valid from the next second on", Template { valid: (1, DAY), ..ordinary.clone() }, EXPIRED),
        ("an unknown extension", Template { others: vec![(99, false, vec![5, 0])], ..ordinary.clone() }, OK),
        (
            "an unknown critical extension",
            Template { others: vec![(99, true, vec![5, 0])], ..ordinary.clone() },
            "unhandled critical extension",
        ),
        (
            "a signature with the identifier of another algorithm",
            Template { signed_with: alg_id::ED25519, ..ordinary.clone() },
            "insecure or unsupported algorithm",
        ),
        (
            "a signature with SHA-1",
            Template { signed_with: ECDSA_SHA1, ..ordinary },
            "insecure or unsupported algorithm",
        ),
    ];

    for (case, template, expected) in cases {
        let root = ca.certificate(&ca, &Template::authority());
        expect(case, &verify(vec![root], &[], &client.certificate(&ca, &template)), expected);
    }
}

/// ecdsa-with-SHA1.
const ECDSA_SHA1: rustls::pki_types::AlgorithmIdentifier =
    rustls::pki_types::AlgorithmIdentifier::from_slice(&[6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 1]);

#[test]
fn root_certificates() {
    let ca = Identity::new("ca");
    let client = Identity::new("client");
    let ordinary = Template::authority();

    let cases = [
        ("an ordinary authority", ordinary.clone(), OK),
        ("an authority of X.509 v1", Template::version_1(), OK),
        ("without a key usage", Template { key_usage: None, ..ordinary.clone() }, OK),
        (
            "with a key usage that signs no certificates",
            Template { key_usage: Some(0x80), ..ordinary.clone() },
            NO_CA,
        ),
        ("version 3 without CA:TRUE", Template { authority: None, ..ordinary.clone() }, NO_CA),
        ("CA:FALSE", Template { authority: Some((false, None)), ..ordinary.clone() }, NO_CA),
        ("path length 0", Template { authority: Some((true, Some(0))), ..ordinary.clone() }, OK),
        ("for clients", Template { usages: &[CLIENT], ..ordinary.clone() }, OK),
        ("for servers", Template { usages: &[SERVER], ..ordinary.clone() }, USAGE),
        ("expired", Template { valid: (-DAY, -1), ..ordinary.clone() }, EXPIRED),
        (
            "an unknown critical extension",
            Template { others: vec![(99, true, vec![5, 0])], ..ordinary },
            "unhandled critical extension",
        ),
    ];

    for (case, template, expected) in cases {
        let leaf = client.certificate(&ca, &Template::client());
        let outcome = verify(vec![ca.certificate(&ca, &template)], &[], &leaf);
        expect(case, &outcome, expected);
        assert!(expected != EXPIRED || outcome.starts_with("x509: certificate has expired"), "{outcome}");
    }
}

#[test]
fn intermediate_certificates() {
    let ca = Identity::new("ca");
    let intermediate = Identity::new("middle");
    let client = Identity::new("client");
    let ordinary = Template::authority();
    let root = |template: &Template| ca.certificate(&ca, template);
    let leaf = client.certificate(&intermediate, &Template::client());

    let cases = [
        ("an ordinary intermediate", ordinary.clone(), OK),
        ("X.509 v1", Template::version_1(), "not authorized to sign other certificates"),
        ("version 3 without CA:TRUE", Template { authority: None, ..ordinary.clone() }, NO_CA),
        ("a client as an authority", Template::client(), NO_CA),
        ("for servers only", Template { usages: &[SERVER], ..ordinary.clone() }, USAGE),
        ("expired", Template { valid: (-DAY, -1), ..ordinary.clone() }, EXPIRED),
    ];

    for (case, template, expected) in cases {
        let intermediate = intermediate.certificate(&ca, &template);
        expect(case, &verify(vec![root(&ordinary)], &[intermediate], &leaf), expected);
    }

    let intermediate = intermediate.certificate(&ca, &ordinary);
    let short = Template { authority: Some((true, Some(0))), ..ordinary.clone() };
    expect(
        "a root that allows no intermediates",
        &verify(vec![root(&short)], std::slice::from_ref(&intermediate), &leaf),
        "too many intermediates",
    );
    expect("no intermediate was sent", &verify(vec![root(&ordinary)], &[], &leaf), UNKNOWN);
    expect("the intermediate is trusted", &verify(vec![intermediate], &[], &leaf), OK);

    let policies = Template { others: vec![(36, true, tlv(0x30, &[0x80, 1, 0]))], ..ordinary.clone() };
    let strict = Identity::new("middle");
    let leaf = client.certificate(&strict, &Template::client());
    let strict = strict.certificate(&ca, &policies);
    expect("it requires policies", &verify(vec![root(&ordinary)], &[strict], &leaf), "no valid chains built");
}

#[test]
fn untrusted_certificates() {
    let ca = Identity::new("ca");
    let other = Identity::new("ca");
    let client = Identity::new("client");
    let leaf = client.certificate(&ca, &Template::client());
    let same_name = other.certificate(&other, &Template::authority());

    expect("no trusted certificates", &verify(vec![], &[], &leaf), UNKNOWN);
    let outcome = verify(vec![same_name.clone()], &[], &leaf);
    expect("an authority of the same name", &outcome, UNKNOWN);
    expect(
        "gives the reason",
        &outcome,
        "verification failure\" while trying to verify candidate authority certificate \"ca\"",
    );
    expect(
        "the client sends its own root",
        &verify(vec![same_name], &[ca.certificate(&ca, &Template::authority())], &leaf),
        UNKNOWN,
    );

    let self_signed = client.certificate(&client, &Template::client());
    expect(
        "self-signed",
        &verify(vec![ca.certificate(&ca, &Template::authority())], &[], &self_signed),
        UNKNOWN,
    );
    expect("self-signed and trusted", &verify(vec![self_signed.clone()], &[], &self_signed), OK);
    let server = client.certificate(&client, &Template { usages: &[SERVER], ..Template::client() });
    expect("trusted, but for servers", &verify(vec![server.clone()], &[], &server), USAGE);
    let expired = client.certificate(&client, &Template { valid: (-DAY, -1), ..Template::client() });
    expect("trusted and expired", &verify(vec![expired.clone()], &[], &expired), EXPIRED);
}

#[test]
fn rsa_keys_of_1024_bits() {
    let ca = Identity::with_small_rsa("ca");
    let client = Identity::with_small_rsa("client");
    let root = ca.certificate(&ca, &Template::authority());
    expect("RSA 1024", &verify(vec![root], &[], &client.certificate(&ca, &Template::client())), OK);

    let same_name = Identity::with_small_rsa("ca");
    let root = same_name.certificate(&same_name, &Template::authority());
    expect(
        "RSA 1024 of another",
        &verify(vec![root], &[], &client.certificate(&ca, &Template::client())),
        UNKNOWN,
    );
}

#[test]
fn number_of_verified_signatures_is_limited() {
    // CAs that all signed each other have too many possible chains.
    let holders: Vec<Identity> = (0..12).map(|_| Identity::new("ca")).collect();
    let template = Template::authority();
    let all = holders.iter().flat_map(|one| holders.iter().map(|other| one.certificate(other, &template)));
    let all: Vec<Certificate> = all.collect();
    let leaf = Identity::new("client").certificate(&holders[0], &Template::client());

    expect("a web of authorities", &verify(vec![], &all, &leaf), "attempts limit reached");
}

#[test]
fn chain_is_valid_until_first_expiry() {
    let ca = Identity::new("ca");
    let client = Identity::new("client");
    let root = ca.certificate(&ca, &Template { valid: (-DAY, 60), ..Template::authority() });
    let leaf = client.certificate(&ca, &Template::client());
    let now = Duration::from_secs(NOW as u64);

    let until = CaBundle::new(vec![root]).verify(&leaf, &[], Purpose::ClientAuth, now);
    assert_eq!(until, Ok(NOW as u64 + 60));
}

#[test]
fn malformed_certificates_are_rejected() {
    let ca = Identity::new("ca");
    let client = Identity::new("client");
    let good = client.signed_by(&ca, &Template::client()).to_vec();
    let twice = vec![(99, false, vec![5, 0]), (99, false, vec![5, 0])];
    let constraints = vec![(19, true, vec![0x30, 5])];

    for (case, der) in [
        ("nothing", Vec::new()),
        ("cut short", good[..good.len() - 1].to_vec()),
        ("trailing data", [&good[..], &[0]].concat()),
        (
            "a duplicate extension",
            client.signed_by(&ca, &Template { others: twice, ..Template::client() }).to_vec(),
        ),
        (
            "half an extension",
            client.signed_by(&ca, &Template { others: constraints, ..Template::client() }).to_vec(),
        ),
        ("version 4", client.signed_by(&ca, &Template { version: 4, ..Template::client() }).to_vec()),
    ] {
        assert!(Certificate::parse(der.into()).is_err(), "{case}");
    }
}

#[test]
fn subject_has_common_name_and_organizations() {
    let identity = Identity::new("admin");
    let template = Template { organizations: &["dev", "system:masters"], ..Template::client() };

    let Subject { common_name, organizations, attributes } =
        identity.certificate(&identity, &template).subject().clone();
    assert_eq!(
        (common_name.as_str(), organizations),
        ("admin", vec!["dev".to_owned(), "system:masters".to_owned()])
    );
    assert_eq!(attributes[2], ("2.5.4.3".to_owned(), "admin".to_owned()));
}
