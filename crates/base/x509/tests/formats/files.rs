//! PEM with flaws: what API objects and files accept, and what errors say.

use crate::samples;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair};
use pintle_x509::pem::{self, CERTIFICATE};
use pintle_x509::{CertificateFile, NotWhole, PrivateKey, root_certificates};

/// Certificate whose base64 has padding.
fn certificate() -> String {
    let der = samples(CERTIFICATE).into_iter().find(|der| !der.len().is_multiple_of(3)).unwrap();
    pem::encode(CERTIFICATE, &der)
}

fn key() -> Vec<u8> {
    EcdsaKeyPair::generate(&ECDSA_P256_SHA256_ASN1_SIGNING).unwrap().to_pkcs8v1().unwrap().as_ref().to_vec()
}

#[test]
fn damaged_blocks_do_not_spoil_a_bundle() {
    let good = certificate();
    let cut = format!("{}\n", &good[..150]);
    let cut_with_end = format!("{}\n-----END CERTIFICATE-----\n", &good[..30]);

    for damaged in [cut, cut_with_end, good.replace("MII", "M!I"), good.replace("END CERTIFICATE", "END X")] {
        for text in [format!("{damaged}{good}"), format!("{good}{damaged}")] {
            assert_eq!(root_certificates(text.as_bytes()).unwrap().len(), 1, "{text}");

            let file = CertificateFile::bundle(text.as_bytes()).unwrap();
            assert_eq!((file.certificates.len(), file.skipped, file.invalid), (1, 1, None), "{text}");
        }
    }
}

#[test]
fn file_is_used_whole_or_refused() {
    let good = certificate();
    let with_key = format!("{good}{}\n{}{good}", "AB".repeat(32), pem::encode("PRIVATE KEY", &key()));
    assert_eq!(CertificateFile::whole(with_key.as_bytes()).unwrap().len(), 2);

    let indented = format!("  {}", good.replace('\n', "\n  "));
    let glued = good.trim_end().repeat(2);
    let autocorrected = good.replace("-----", "—–");
    let other_label = good.replace(CERTIFICATE, "PKCS7");
    for damaged in [&good[..150], &good[150..], &indented, &glued, &autocorrected, &other_label] {
        let error = CertificateFile::whole(format!("{good}{damaged}").as_bytes()).unwrap_err();
        assert!(matches!(error, NotWhole::Damaged), "{damaged}");
    }
}

#[test]
fn files_may_have_flaws_that_objects_may_not() {
    let good = certificate();
    for text in [
        good.replace('\n', "\r"),
        good.replace('=', ""),
        good.replace("MII", "M\x0cII"),
        good.replace("END CERTIFICATE-----", "END CERTIFICATE----- # ours"),
        good.replace("CERTIFICATE", "X509 CERTIFICATE"),
        good.replacen("-----\n", "-----\nComment: ours\n\n", 1),
    ] {
        assert_eq!(CertificateFile::bundle(text.as_bytes()).unwrap().to_pem(), good, "{text}");
        assert!(root_certificates(text.as_bytes()).is_err(), "{text}");
    }
}

#[test]
fn other_labels_are_not_trusted_beside_certificates() {
    let good = certificate();
    let text = good.replace("CERTIFICATE", "DISABLED CERTIFICATE") + &good;
    let file = CertificateFile::bundle(text.as_bytes()).unwrap();
    assert_eq!((file.certificates.len(), file.skipped), (1, 1));
}

#[test]
fn errors_of_objects_are_those_of_client_go() {
    let other = pem::encode("OTHER", b"a");
    for (text, reason) in [
        ("\n".to_owned(), "unable to parse bytes as PEM block"),
        (other.clone(), "no valid certificate authority data seen"),
        (other + "\n", "unable to parse bytes as PEM block"),
        (pem::encode(CERTIFICATE, b"0\0"), "failed to parse certificate: x509: malformed tbs certificate"),
    ] {
        let error = root_certificates(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(error, format!("unable to load root certificates: {reason}"));
    }
}

#[test]
fn private_keys_are_not_copied_with_certificates() {
    let good = certificate();
    let secret = pem::encode("PRIVATE KEY", &key());
    let mislabelled = secret.replace("PRIVATE KEY", CERTIFICATE);
    let text = format!(
        "{secret}{good}-----BEGIN CERTIFICATE-----\n{secret}-----END CERTIFICATE-----\n{mislabelled}"
    );
    assert_eq!(CertificateFile::chain(text.as_bytes()).unwrap().to_pem(), good);
}

#[test]
fn content_decides_the_format_of_a_key() {
    let der = key();
    let public = PrivateKey::parse(&der).unwrap().public;
    for label in ["PRIVATE KEY", "RSA PRIVATE KEY", "ECDSA PRIVATE KEY"] {
        let text = certificate() + &pem::encode(label, &[&der[..], &[0]].concat());
        assert_eq!(PrivateKey::of_file(text.as_bytes()).unwrap()[0].public, public);
    }
}

#[test]
fn errors_of_key_files_name_the_cause_and_quote_nothing() {
    let der = key();
    let good = pem::encode("PRIVATE KEY", &der);
    let damaged = "a PEM block is damaged";

    for (text, cause) in [
        (Vec::new(), "it is empty"),
        (der, "it is DER, not PEM"),
        (format!("\u{feff}{good}").into(), "byte order mark"),
        (good.replace('\n', " ").into(), damaged),
        (good.replace('\n', "\\n").into(), damaged),
        (good.replace('\n', "\n  ").into(), damaged),
        (pem::encode("ENCRYPTED PRIVATE KEY", b"abc").into(), "the key is encrypted"),
        (
            b"-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nYWJj\n-----END EC PRIVATE KEY-----"
                .to_vec(),
            "encrypted",
        ),
        (certificate().into(), "no PEM block with such a key"),
    ] {
        let error = PrivateKey::of_file(&text).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
        assert!(!error.contains(&good.lines().nth(2).unwrap()[..8]), "{error}");
    }
}
