//! `revoke`: adds client certificates to a revocation list.

use super::print::outln;
use clap::Args;
use pintle_command::clock;
use pintle_command::failure::Failure;
use pintle_command::pki::{self, Revocation, RevocationSummary};
use std::path::PathBuf;

/// Flags of `revoke`.
#[derive(Clone, Debug, Args)]
pub(super) struct RevokeArgs {
    /// PEM files; the first certificate of each is revoked
    #[arg(value_name = "CERTIFICATE")]
    certificates: Vec<PathBuf>,
    /// Serial number of a certificate, in hexadecimal, as `openssl x509 -serial` prints it; may be repeated
    #[arg(long, value_name = "HEX", value_parser = serial_number)]
    serial: Vec<SerialNumber>,
    /// File with the revocation list, which servers read with --client-crl-file
    #[arg(long, value_name = "FILE")]
    crl: PathBuf,
    /// Create the file if it does not exist
    #[arg(long)]
    create: bool,
    /// Certificate of the CA that has signed the certificates
    #[arg(long, value_name = "FILE")]
    issuer: PathBuf,
    /// Private key of that CA; --issuer with the extension .key if not set
    #[arg(long, value_name = "FILE")]
    issuer_key: Option<PathBuf>,
}

/// Big-endian.
#[derive(Clone, Debug)]
struct SerialNumber(Vec<u8>);

/// Updates the file, and prints what servers will report once they have loaded it.
pub(super) fn run(args: &RevokeArgs) -> Result<(), Failure> {
    let issuer_key = args.issuer_key.clone().unwrap_or_else(|| args.issuer.with_extension("key"));
    let revocation = Revocation {
        crl: &args.crl,
        may_create: args.create,
        issuer: &args.issuer,
        issuer_key: &issuer_key,
        certificates: &args.certificates,
        serial_numbers: args.serial.iter().map(|serial| serial.0.clone()).collect(),
    };
    let RevocationSummary { is_changed, number, revoked } = pki::revoke(revocation, clock::now())?;

    let state = if is_changed { "written" } else { "unchanged" };
    outln!("{} {state}: CRL number {number}, revoked certificates: {revoked}", args.crl.display());
    outln!("Copy it to every server. Their metric pintle_crl_number shows when they have loaded it.");
    Ok(())
}

fn serial_number(text: &str) -> Result<SerialNumber, &'static str> {
    let digits = text.trim_start_matches("0x").chars().filter(|digit| *digit != ':');
    let digits: Option<Vec<u8>> = digits.map(|digit| u8::try_from(digit.to_digit(16)?).ok()).collect();
    let digits = digits.filter(|digits| !digits.is_empty()).ok_or("a serial number is hexadecimal")?;

    let bytes = digits.rchunks(2).rev().map(|pair| pair.iter().fold(0_u8, |byte, digit| byte * 16 + digit));
    Ok(SerialNumber(bytes.collect()))
}
