//! Client certificates in DER: parsed or rejected, and a parsed one keeps its bytes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_tls::Certificate;

fuzz_target!(|bytes: &[u8]| {
    let Ok(certificate) = Certificate::parse(bytes.to_vec().into()) else { return };
    assert_eq!(certificate.der().as_ref(), bytes);
    let subject = certificate.subject();
    assert!(subject.attributes.len() >= subject.organizations.len());
});
