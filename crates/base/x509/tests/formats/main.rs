//! PEM, requests, certificates and keys: unusual forms, and a comparison with Go's standard library.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod files;
mod go;
mod requests;

use pintle_x509::pem;

/// Valid requests and self-signed certificates with various keys and algorithms, for `O=dev, O=ops, CN=bob`.
const SAMPLES: &str = include_str!("samples.pem");

/// DER of the samples with this label.
fn samples(label: &str) -> Vec<Vec<u8>> {
    pem::blocks(SAMPLES.as_bytes()).filter(|block| block.label == label).map(|block| block.bytes).collect()
}

/// DER element with less than 256 bytes of content.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = u8::try_from(content.len()).unwrap();
    let header = if length < 0x80 { vec![tag, length] } else { vec![tag, 0x81, length] };
    [&header, content].concat()
}
