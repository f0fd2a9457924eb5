//! Files with revocation lists: one list in DER, as etcd reads it, or PEM with lists and the certificates of
//! their issuers. No damaged part is ever skipped, because that would admit revoked certificates.

use crate::certificate::Certificate;
use crate::error::Error;
use crate::pem::{self, CERTIFICATE};
use crate::private_key::PrivateKey;
use crate::revocation_list::{RevocationEntry, RevocationList};
use std::collections::HashSet;

/// PEM label of revocation lists.
const X509_CRL: &str = "X509 CRL";
/// Start of the line with the number of lists. Without it, a file that is cut off between two lists looks intact.
const LIST_COUNT: &str = "# Number of revocation lists below:";

/// Content of a file with revocation lists.
#[derive(Debug, Default)]
pub struct RevocationFile {
    /// Lists in order.
    pub lists: Vec<RevocationList>,
    /// Certificates of issuers. A server knows no intermediate CA otherwise.
    pub certificates: Vec<Certificate>,
    is_der: bool,
}

impl RevocationFile {
    /// Parses a file. Verifies no signature.
    ///
    /// # Errors
    /// If it has no list, or a part of it is damaged.
    pub fn parse(bytes: &[u8]) -> Result<RevocationFile, Error> {
        if matches!(bytes, [0x30, 0x81..=0x84, ..] | [0x30, _, 0x30, ..]) {
            let lists = vec![RevocationList::parse(bytes)?];
            return Ok(RevocationFile { lists, certificates: Vec::new(), is_der: true });
        }

        // Each block has four groups of dashes. Others are what is left of a damaged one.
        let blocks = pem::file_blocks(bytes);
        let text = String::from_utf8_lossy(bytes);
        if text.matches("-----").count() != 4 * blocks.len() {
            return Err("a PEM block is damaged or incomplete".into());
        }

        let mut file = RevocationFile::default();
        for block in blocks {
            match block.label.as_str() {
                X509_CRL => file.lists.push(RevocationList::parse(&block.bytes)?),
                CERTIFICATE => file.certificates.push(Certificate::parse_tolerantly(&block.bytes)?),
                _ => return Err("a PEM block is neither a revocation list nor a certificate".into()),
            }
        }

        if file.lists.is_empty() {
            return Err("the file contains no revocation list".into());
        }

        // Concatenated files have several such lines.
        let counts =
            text.lines().filter_map(|line| line.strip_prefix(LIST_COUNT)?.trim().parse::<usize>().ok());
        if file.lists.len() < counts.fold(0, usize::saturating_add) {
            return Err(
                format!("the file is cut off: it has fewer lists than the line {LIST_COUNT:?} says").into()
            );
        }
        Ok(file)
    }

    /// Verifies that each list is signed by a CA of `trusted`, or by one of the file that leads to such a CA.
    /// A list of a CA that has expired or is revoked is accepted, since it can only reject clients.
    ///
    /// # Errors
    /// For the first list that is not.
    pub fn verify(&self, trusted: &[Certificate]) -> Result<(), Error> {
        let mut issuers: Vec<&Certificate> = trusted.iter().collect();
        let mut others: Vec<&Certificate> = self.certificates.iter().collect();
        while let Some(at) =
            others.iter().position(|other| issuers.iter().any(|issuer| other.is_issued_by(issuer)))
        {
            issuers.push(others.swap_remove(at));
        }

        for list in &self.lists {
            if !issuers.iter().any(|issuer| list.is_issued_by(issuer)) {
                let name = &list.issuer_name;
                let problem = format!(
                    "the revocation list of {name:?} is damaged, or not signed by a trusted CA; if that is \
                     an intermediate CA, append its certificate to this file, in PEM"
                );
                return Err(problem.into());
            }
        }
        Ok(())
    }

    /// Adds serial numbers to the list of `issuer`, and signs it with the next CRL number. Returns whether
    /// that was needed: not if the list has them all and has not expired at `now`, a Unix time in seconds.
    ///
    /// # Errors
    /// If the list can't be signed.
    pub fn revoke(
        &mut self,
        issuer: &Certificate,
        key: &PrivateKey,
        serial_numbers: &[Vec<u8>],
        now: i64,
    ) -> Result<bool, Error> {
        let own: Vec<&RevocationList> = self.lists.iter().filter(|list| list.is_issued_by(issuer)).collect();
        let mut entries: Vec<RevocationEntry> = own.iter().flat_map(|list| list.entries.clone()).collect();
        let mut listed = HashSet::new();
        entries.retain(|entry| listed.insert(entry.serial_number.clone()));

        let count = entries.len();
        for serial_number in serial_numbers {
            let entry = RevocationEntry::new(serial_number, now)?;
            if listed.insert(entry.serial_number.clone()) {
                entries.push(entry);
            }
        }

        let has_expired = own.iter().any(|list| list.next_update.is_some_and(|time| time <= now));
        if entries.len() == count && !own.is_empty() && !has_expired {
            return Ok(false);
        }

        let number = own.iter().filter_map(|list| list.number).max().unwrap_or_default().saturating_add(1);
        let next = RevocationList::sign(issuer, key, number, &entries, now)?;
        self.lists.retain(|list| !list.is_issued_by(issuer));
        self.lists.push(next);
        Ok(true)
    }

    /// Content of the file. DER stays DER while it has only one list, so that etcd can still read it.
    pub fn encode(&self) -> Vec<u8> {
        if let ([list], true) = (self.lists.as_slice(), self.is_der) {
            return list.der.clone();
        }

        let certificates = self.certificates.iter().map(|issuer| pem::encode(CERTIFICATE, &issuer.der));
        let lists = self.lists.iter().map(|list| pem::encode(X509_CRL, &list.der));
        let blocks: String = certificates.chain(lists).collect();
        format!("{LIST_COUNT} {}\n{blocks}", self.lists.len()).into_bytes()
    }
}
