//! Compares the parsers with Go's on mutated inputs, which `mutate.go` prints. It needs Go 1.26, with which
//! Kubernetes 1.36 is built: `$GO`, or `go` on the path. `$GO_ROUNDS` sets the mutations per sample.

use pintle_x509::{AltNames, Certificate, CertificateRequest, Subject, pem};
use std::process::Command;

const ROUNDS: &str = "500";

/// Parts of Go's errors whose exact words are not reproduced: they have an address, a time or quoted bytes.
const OTHER_WORDS: [&str; 4] = ["tag:0x", "parsing time", "asn1: time", " constraint"];
/// Part of Go's error for a check that is left to callers.
const INVALID_URI: &str = "x509: cannot parse URI";

fn difference(line: &str) -> Option<String> {
    let [format, input, expected] = line.splitn(3, '\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
    let bytes: Vec<u8> =
        (0..input.len()).step_by(2).map(|at| u8::from_str_radix(&input[at..at + 2], 16).unwrap()).collect();
    let result = match format {
        "PEM" => Ok(blocks(&bytes)),
        "CERTIFICATE" => Certificate::parse(&bytes).map(|parsed| certificate(&parsed)),
        _ => CertificateRequest::parse(&bytes).map(|parsed| request(&parsed)),
    };

    let has_other_words = result.is_err() && OTHER_WORDS.iter().any(|words| expected.contains(words));
    let found = result.unwrap_or_else(|error| format!("error: {error}"));
    if found == expected || has_other_words || expected.contains(INVALID_URI) {
        return None;
    }
    Some(format!("{format} {input}\n  Go:     {expected}\n  Pintle: {found}"))
}

fn hex(bytes: impl AsRef<[u8]>) -> String {
    bytes.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn blocks(mut text: &[u8]) -> String {
    let mut result = String::new();
    while let Some((block, rest)) = pem::decode(text) {
        result +=
            &format!("{} {} {} {};", hex(&block.label), block.has_headers, hex(&block.bytes), rest.len());
        text = rest;
    }
    result
}

fn names(subject: &Subject, names: &AltNames) -> String {
    let addresses: Vec<String> =
        names.addresses.iter().map(|address| address.to_canonical().to_string()).collect();
    let texts = [subject.common_name.clone(), subject.organizations.join(","), names.dns.join(",")];
    format!("{} [{}]", texts.map(hex).join(" "), addresses.join(" "))
}

fn request(request: &CertificateRequest) -> String {
    let signature = request.check_signature().map_or_else(|error| error.to_string(), |()| "<nil>".to_owned());
    format!("{} {signature}", names(&request.subject, &request.names))
}

fn certificate(certificate: &Certificate) -> String {
    let extensions = &certificate.extensions;
    format!(
        "{} {} {} {} {} {} {} {} {}",
        names(&certificate.subject, &extensions.names.clone().unwrap_or_default()),
        certificate.not_before,
        certificate.not_after,
        extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca),
        extensions.forbids_signing_certificates,
        extensions.usages.len(),
        extensions.has_unhandled_critical,
        extensions.requires_policies,
        certificate.check_signature(&certificate.key).is_ok(),
    )
}

mod long {
    use super::*;

    #[test]
    fn mutated_inputs_are_read_as_go_reads_them() {
        let go = std::env::var("GO").unwrap_or_else(|_| "go".to_owned());
        let version = Command::new(&go).arg("version").output();
        if !version.is_ok_and(|version| String::from_utf8_lossy(&version.stdout).contains(" go1.26")) {
            pintle_skip::skip("install Go 1.26, or set GO");
            return;
        }

        let rounds = std::env::var("GO_ROUNDS").unwrap_or_else(|_| ROUNDS.to_owned());
        let output = Command::new(go)
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats"))
            .env("CGO_ENABLED", "0")
            .args(["run", "mutate.go", "samples.pem", &rounds])
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let lines = String::from_utf8_lossy(&output.stdout);
        let differences: Vec<String> = lines.lines().filter_map(difference).collect();
        assert!(lines.lines().count() > 1);
        let first = &differences[..differences.len().min(20)];
        assert!(first.is_empty(), "{} differences:\n{}", differences.len(), first.join("\n"));
    }
}
