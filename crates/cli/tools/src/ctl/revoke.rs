//! `revoke`: adds client certificates to a revocation list, or takes them off it.

use super::print::outln;
use clap::Args;
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::pki::{self, CertificateSource, Revocation, RevocationSummary};
use pintle_command::terminal::printable;
use pintle_meta::{Value, base64};
use pintle_schema::yaml;
use std::path::{Path, PathBuf};

/// Longest serial number, in bytes (RFC 5280, section 4.1.2.2).
const SERIAL_BYTES_MAX: usize = 20;
const FILE_HELP: &str = "name a certificate in PEM or DER, or a kubeconfig file";

/// Flags of `revoke`.
#[derive(Clone, Debug, Args)]
pub(super) struct RevokeArgs {
    /// Files with one certificate each, which its issuers may follow; or kubeconfig files, with all their users
    #[arg(value_name = "CERTIFICATE")]
    certificates: Vec<PathBuf>,
    /// Serial number of a certificate: serial=5C1F0A77 as openssl prints it, 0x5c1f0a77, 5c:1f:0a:77, or
    /// decimal=1545538167; may be repeated
    #[arg(long, value_name = "NUMBER", value_parser = serial_number)]
    serial: Vec<SerialNumber>,
    /// File with the revocation list, which servers read with --client-crl-file
    #[arg(long, value_name = "FILE", value_parser = pintle_command::output_path::parse)]
    crl: PathBuf,
    /// Create the file if it does not exist
    #[arg(long)]
    create: bool,
    /// Take the certificates off the list; servers accept them again after their next restart
    #[arg(long, conflicts_with = "create")]
    undo: bool,
    /// Certificate of the CA that has signed the certificates
    #[arg(long, value_name = "FILE")]
    issuer: PathBuf,
    /// Private key of that CA; --issuer with the extension .key if not set
    #[arg(long, value_name = "FILE")]
    issuer_key: Option<PathBuf>,
}

/// Big-endian.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SerialNumber(Vec<u8>);

/// Updates the file, and prints what it has revoked, and what servers will report once they have loaded it.
pub(super) fn run(args: &RevokeArgs) -> Result<(), Failure> {
    let mut certificates = Vec::new();
    for path in &args.certificates {
        certificates.extend(read_certificates(path)?);
    }

    let issuer_key = args.issuer_key.clone().unwrap_or_else(|| args.issuer.with_extension("key"));
    let revocation = Revocation {
        crl: &args.crl,
        may_create: args.create,
        is_undo: args.undo,
        issuer: &args.issuer,
        issuer_key: &issuer_key,
        certificates,
        serial_numbers: args.serial.iter().map(|serial| serial.0.clone()).collect(),
    };
    let RevocationSummary { is_changed, number, revoked, named } = pki::revoke(revocation, clock::now())?;

    if args.undo && !is_changed {
        return Err(Failure::with_help(
            "the list has none of these certificates",
            "check the files and serial numbers",
        ));
    }

    let verb = if args.undo { "No longer revoked" } else { "Revoked" };
    for certificate in &named {
        outln!("{verb}: {}", printable(&certificate.to_string()));
    }

    let state = if is_changed { "written" } else { "unchanged" };
    outln!("{} {state}: CRL number {number}, revoked certificates: {revoked}", args.crl.display());
    outln!("Copy it to every server. Their metric pintle_crl_number shows when they have loaded it.");
    Ok(())
}

/// The certificates in a file, or those of all users of a kubeconfig.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateSource>, Failure> {
    let content = pintle_input::file::read_text_or_bytes(path)
        .map_err(|error| Failure::file(path, &error, FILE_HELP))?;
    let kubeconfig = yaml::parse(&content).map(|parsed| parsed.value).unwrap_or_default();
    if kubeconfig.get("users").is_none() {
        return Ok(vec![CertificateSource { path: path.to_owned(), user: None, content }]);
    }

    let mut sources = Vec::new();
    for entry in kubeconfig.items_at(&["users"]) {
        let user = entry.text_at(&["name"]);
        let has_other_credential =
            ["token", "tokenFile", "exec"].iter().any(|field| !entry["user"][*field].is_empty());
        if has_other_credential {
            errln!(
                "warning: the user {user:?} of {} has a token or a plugin, which stays valid",
                path.display()
            );
        }

        if let Some(content) = client_certificate(path, &entry["user"])? {
            sources.push(CertificateSource { path: path.to_owned(), user: Some(user.to_owned()), content });
        }
    }

    if sources.is_empty() {
        let reason = "no user of this kubeconfig has a client certificate".to_owned();
        let help =
            "to end a token of a ServiceAccount, delete that account or the Secret of the token".to_owned();
        return Err(Failure::File { path: path.to_owned(), reason, help });
    }
    Ok(sources)
}

fn client_certificate(kubeconfig: &Path, user: &Value) -> Result<Option<Vec<u8>>, Failure> {
    if let Some(data) = user["client-certificate-data"].as_str().filter(|data| !data.is_empty()) {
        let reason = "client-certificate-data is not base64".to_owned();
        let damaged = Failure::File { path: kubeconfig.to_owned(), reason, help: FILE_HELP.to_owned() };
        return base64::decode(data.as_bytes()).map(Some).map_err(|_| damaged);
    }

    let Some(file) = user["client-certificate"].as_str().filter(|file| !file.is_empty()) else {
        return Ok(None);
    };
    let path = kubeconfig.parent().unwrap_or(Path::new("")).join(file);
    let help =
        "the kubeconfig names this file; put the certificate there, or name it in place of the kubeconfig";
    pintle_input::file::read_text_or_bytes(&path)
        .map(Some)
        .map_err(|error| Failure::file(&path, &error, help))
}

fn serial_number(text: &str) -> Result<SerialNumber, String> {
    let text = text.trim().to_lowercase();
    // `openssl x509 -text` prints short numbers in both forms: `4096 (0x1000)`.
    let text = text.split_once('(').and_then(|(_, rest)| rest.strip_suffix(')')).unwrap_or(&text);

    let bytes = match text.strip_prefix("decimal=") {
        Some(digits) => parse_digits(digits, 10)?,
        None => {
            let digits = text.trim_start_matches("serial=").trim_start_matches("0x");
            let is_bare_decimal = digits == text && text.bytes().all(|digit| digit.is_ascii_digit());
            if is_bare_decimal && text.len() > 1 && !text.starts_with('0') {
                return Err(format!(
                    "it could be decimal or hexadecimal; write 0x{text} if openssl has printed it after \"serial=\", \
                     or else decimal={text}"
                ));
            }
            parse_digits(&digits.replace(':', ""), 16)?
        }
    };

    // A number of 20 bytes with the highest bit set would need 21 in a certificate.
    if bytes.len() > SERIAL_BYTES_MAX || (bytes.len() == SERIAL_BYTES_MAX && bytes[0] >= 0x80) {
        return Err(
            "it is too long for a serial number; a fingerprint can't be revoked, so pass the certificate \
                    or its kubeconfig"
                .to_owned(),
        );
    }
    Ok(SerialNumber(bytes))
}

/// The number in big-endian, without leading zeros.
fn parse_digits(digits: &str, radix: u32) -> Result<Vec<u8>, String> {
    let invalid = || "a serial number is hexadecimal, or decimal after \"decimal=\"".to_owned();
    if digits.is_empty() {
        return Err(invalid());
    }

    let mut bytes: Vec<u8> = Vec::new();
    for digit in digits.chars() {
        let mut carry = digit.to_digit(radix).ok_or_else(invalid)?;
        for byte in bytes.iter_mut().rev() {
            carry += u32::from(*byte) * radix;
            *byte = carry as u8;
            carry >>= 8;
        }
        if carry > 0 {
            bytes.insert(0, carry as u8);
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serial_numbers_are_read_as_tools_print_them() {
        for text in ["serial=1000", "0x1000", "10:00", "001000", "decimal=4096", "4096 (0x1000)"] {
            assert_eq!(serial_number(text), Ok(SerialNumber(vec![0x10, 0])), "{text}");
        }
        assert_eq!(serial_number("5C1f"), Ok(SerialNumber(vec![0x5c, 0x1f])));
    }

    #[test]
    fn numbers_with_two_meanings_and_fingerprints_are_refused() {
        assert!(serial_number("5273019468812345677").unwrap_err().contains("decimal or hexadecimal"));
        for fingerprint in ["1f".repeat(32), "ab".repeat(20)] {
            assert!(serial_number(&fingerprint).unwrap_err().contains("fingerprint"));
        }
        assert!(serial_number("").is_err() && serial_number("decimal=1f").is_err());
    }
}
