//! Subjects that other parsers read differently than Go, and the errors of requests.

use crate::{element, samples};
use pintle_x509::{Certificate, CertificateRequest, Error, Subject};

const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const ORGANIZATION: &[u8] = &[0x55, 4, 10];
/// AlgorithmIdentifier of Ed25519.
const ED25519: &[u8] = &[0x30, 5, 6, 3, 0x2b, 0x65, 0x70];

fn attribute(oid: &[u8], value: &[u8]) -> Vec<u8> {
    element(0x30, &[&element(6, oid), value].concat())
}

/// Set with one attribute.
fn set(oid: &[u8], value: &[u8]) -> Vec<u8> {
    element(0x31, &attribute(oid, value))
}

fn utf8(text: &str) -> Vec<u8> {
    element(0x0c, text.as_bytes())
}

/// Request or certificate with these fields before and after its key, and without a valid signature.
fn signed(before: &[u8], after: &[u8]) -> Vec<u8> {
    let key = element(0x30, &[ED25519, &element(3, &[0; 33])].concat());
    let info = element(0x30, &[before, &key, after].concat());
    element(0x30, &[&info, ED25519, &element(3, &[0])].concat())
}

fn of_request(name: &[u8]) -> Result<Subject, Error> {
    let der = signed(&[element(2, &[0]), element(0x30, name)].concat(), &[0xa0, 0]);
    CertificateRequest::parse(&der).map(|request| request.subject)
}

fn certificate(name: &[u8]) -> Vec<u8> {
    let validity = element(0x30, &element(0x17, b"260101000000Z").repeat(2));
    signed(&[&element(2, &[1]), ED25519, &[0x30, 0], &validity, &element(0x30, name)].concat(), &[])
}

#[test]
fn whole_subject_is_read() {
    let bob = set(COMMON_NAME, &utf8("bob"));
    let group = set(ORGANIZATION, &utf8("g"));
    let both = [attribute(COMMON_NAME, &utf8("bob")), attribute(ORGANIZATION, &utf8("g"))].concat();

    for (case, name) in [
        ("empty set", [&bob[..], &[0x31, 0], &group].concat()),
        ("set with two values", element(0x31, &both)),
        ("earlier common name", [set(COMMON_NAME, &utf8("eve")), group.clone(), bob.clone()].concat()),
        (
            "data after a value",
            [set(COMMON_NAME, &[utf8("bob"), vec![0xff]].concat()), group.clone()].concat(),
        ),
        ("BMPString with NUL", [bob.clone(), set(ORGANIZATION, b"\x1e\x04\0g\0\0")].concat()),
        ("T61String", [bob.clone(), set(ORGANIZATION, b"\x14\x01g")].concat()),
    ] {
        for subject in [of_request(&name).unwrap(), Certificate::parse(&certificate(&name)).unwrap().subject]
        {
            assert_eq!(subject.common_name, "bob", "{case}");
            assert_eq!(subject.organizations, ["g"], "{case}");
        }
    }
}

#[test]
fn values_that_are_not_strings_are_ignored_in_requests_and_rejected_in_certificates() {
    // Context-specific, constructed, UniversalString, GeneralString, and a high tag.
    for value in [&b"\x8c\x01e"[..], b"\x2c\x01e", b"\x1c\x01e", b"\x1b\x01e", b"\x1f\x20\x01e"] {
        let name = [set(COMMON_NAME, &utf8("bob")), set(COMMON_NAME, value)].concat();
        assert_eq!(of_request(&name).unwrap().common_name, "bob");

        let error = Certificate::parse(&certificate(&name)).unwrap_err().to_string();
        assert!(error.starts_with("x509: invalid RDNSequence: invalid attribute value"), "{error}");
    }
}

#[test]
fn certificate_of_a_file_may_have_a_value_that_is_not_a_string() {
    let name = [set(ORGANIZATION, b"\x1c\x04\0\0\0g"), set(COMMON_NAME, &utf8("bob"))].concat();
    let subject = Certificate::parse_tolerantly(&certificate(&name)).unwrap().subject;
    assert_eq!(subject.attributes, [("2.5.4.3".to_owned(), "bob".to_owned())]);
}

#[test]
fn malformed_subjects_are_rejected() {
    for (name, error) in [
        (set(COMMON_NAME, b"\x13\x01_"), "asn1: syntax error: PrintableString contains invalid character"),
        (set(COMMON_NAME, b"\x0c\x01\xff"), "asn1: invalid UTF-8 string"),
        (set(COMMON_NAME, b"\x1e\x02\xd8\x00"), "invalid BMPString"),
        (set(COMMON_NAME, b"\x1f\x0c\x01a"), "asn1: syntax error: non-minimal tag"),
        (set(COMMON_NAME, b"\x0c\x81\x01a"), "asn1: structure error: non-minimal length"),
        (set(COMMON_NAME, b""), "asn1: syntax error: sequence truncated"),
        (set(&[0x55, 4, 0x80, 3], &utf8("a")), "asn1: syntax error: integer is not minimally encoded"),
        (attribute(COMMON_NAME, &utf8("a")), "asn1: structure error: sequence tag mismatch"),
    ] {
        assert_eq!(of_request(&name).unwrap_err().to_string(), error);
    }
}

#[test]
fn errors_of_the_outer_element_are_those_of_go() {
    for (der, error) in [
        (&b""[..], "asn1: syntax error: sequence truncated"),
        (b"0", "asn1: syntax error: truncated tag or length"),
        (b"0\x80", "asn1: syntax error: indefinite length found (not DER)"),
        (b"0\x02a", "asn1: syntax error: data truncated"),
        (
            b"not a csr",
            "asn1: structure error: tags don't match (16 vs {class:1 tag:14 length:111 isCompound:true}) \
             {optional:false explicit:false application:false private:false defaultValue:<nil> tag:<nil> \
             stringType:0 timeType:0 set:false omitEmpty:false} certificateRequest @2",
        ),
    ] {
        assert_eq!(CertificateRequest::parse(der).unwrap_err().to_string(), error);
    }
}

#[test]
fn signatures_of_all_algorithms_are_verified() {
    let requests = samples("CERTIFICATE REQUEST");
    assert_eq!(requests.len(), 7);
    for mut der in requests {
        assert_eq!(CertificateRequest::parse(&der).unwrap().check_signature(), Ok(()));
        *der.last_mut().unwrap() ^= 1;
        assert!(CertificateRequest::parse(&der).unwrap().check_signature().is_err());
    }
}
