//! PEM text, and the DER of certificates, requests and keys. Each block that is found survives encoding.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_x509::{Certificate, CertificateFile, CertificateRequest, PrivateKey, PublicKey, pem};

fuzz_target!(|bytes: &[u8]| {
    // Base64 hides the structure from the fuzzer, so the input is also read as DER.
    parse_der(bytes);

    for block in pem::blocks(bytes).chain(pem::file_blocks(bytes)) {
        parse_der(&block.bytes);

        let encoded = pem::encode(pem::CERTIFICATE, &block.bytes);
        let (decoded, _) = pem::decode(encoded.as_bytes()).expect("encoded blocks are valid");
        assert_eq!(decoded.bytes, block.bytes);
    }

    // What is published of a CA file has only certificates.
    if let Ok(file) = CertificateFile::bundle(bytes) {
        assert!(pem::blocks(file.to_pem().as_bytes()).all(|block| block.label == pem::CERTIFICATE));
    }
});

/// Most inputs are rejected; none may panic.
fn parse_der(der: &[u8]) {
    let _ = Certificate::parse(der).map(|certificate| certificate.check_signature(&certificate.key));
    let _ = CertificateRequest::parse(der).map(|request| request.check_signature());
    let _ = PublicKey::parse(der).map(|key| key.to_der());
    PrivateKey::parse(der);
}
