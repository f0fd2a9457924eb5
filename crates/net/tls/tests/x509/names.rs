//! Server names and name constraints.

use crate::generate::{Identity, NOW, SERVER, Template};
use pintle_tls::{CaBundle, Certificate};
use std::time::Duration;

fn verify(roots: Vec<Certificate>, leaf: &Certificate, server: &str) -> String {
    let now = Duration::from_secs(NOW as u64);
    let verified = CaBundle::new(roots).verify_server(leaf, &[], server, now);
    verified.map_or_else(|invalid| invalid.to_string(), |()| String::new())
}

#[test]
fn server_must_match_subject_alternative_names() {
    let ca = Identity::new("ca");
    let server = Identity::new("node-1");
    let root = || vec![ca.certificate(&ca, &Template::authority())];
    let named = Template {
        usages: &[SERVER],
        names: &["node-1", "*.nodes.example"],
        addresses: &[&[10, 0, 0, 1]],
        ..Template::client()
    };
    let only_names = Template { addresses: &[], ..named.clone() };
    let with_port = Template { names: &["node-1:443", "*.b:443"], ..named.clone() };
    let nameless = Template { names: &[], ..only_names.clone() };

    for (template, name, expected) in [
        (&named, "node-1", ""),
        (&named, "NODE-1", ""),
        (&named, "a.nodes.example", ""),
        (&named, "10.0.0.1", ""),
        (&named, "[10.0.0.1]", ""),
        (&with_port, "Node-1:443", ""),
        (&with_port, "a.b:443", "x509: certificate is valid for node-1:443, *.b:443, not a.b:443"),
        (&named, "node-1:443", "x509: certificate is valid for node-1, *.nodes.example, not node-1:443"),
        (
            &named,
            "a.b.nodes.example",
            "x509: certificate is valid for node-1, *.nodes.example, not a.b.nodes.example",
        ),
        (
            &named,
            "nodes.example",
            "x509: certificate is valid for node-1, *.nodes.example, not nodes.example",
        ),
        (&named, "10.0.0.2", "x509: certificate is valid for 10.0.0.1, not 10.0.0.2"),
        (
            &only_names,
            "10.0.0.1",
            "x509: cannot validate certificate for 10.0.0.1 because it doesn't contain any IP SANs",
        ),
        (&nameless, "node-1", "x509: certificate relies on legacy Common Name field, use SANs instead"),
        (&nameless, "node-2", "x509: certificate is not valid for any names, but wanted to match node-2"),
    ] {
        assert_eq!(verify(root(), &server.certificate(&ca, template), name), expected, "{name}");
    }
}

#[test]
fn name_constraints_of_a_ca_are_enforced() {
    let ca = Identity::new("ca");
    let server = Identity::new("server");

    for (permitted, excluded, name, is_allowed) in [
        (&["example"][..], &[][..], "example", true),
        (&["example"], &[], "a.example", true),
        (&["example"], &[], "bexample", false),
        (&["example"], &[], "other", false),
        (&[".example"], &[], "a.example", true),
        (&[".example"], &[], "example", false),
        (&[], &["bad.example"], "good.example", true),
        (&[], &["bad.example"], "bad.example", false),
        (&[], &["bad.example"], "a.BAD.example", false),
        (&["example"], &["bad.example"], "bad.example", false),
    ] {
        let root =
            ca.certificate(&ca, &Template { constraints: (permitted, excluded), ..Template::authority() });
        let names: &'static [&'static str] = vec![name].leak();
        let leaf = server.certificate(&ca, &Template { usages: &[SERVER], names, ..Template::client() });

        let outcome = verify(vec![root], &leaf, name);
        assert_eq!(outcome.is_empty(), is_allowed, "{permitted:?} {excluded:?} {name}: {outcome}");
        assert!(is_allowed || outcome.contains("is not authorized to sign for this name"), "{outcome}");
    }

    let root =
        ca.certificate(&ca, &Template { constraints: (&[], &["bad.example"]), ..Template::authority() });
    let wildcard =
        server.certificate(&ca, &Template { usages: &[SERVER], names: &["*.example"], ..Template::client() });
    assert!(
        verify(vec![root], &wildcard, "good.example").contains("excluded"),
        "it could match the excluded name"
    );
}
