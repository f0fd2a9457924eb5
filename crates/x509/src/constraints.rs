//! Name constraints of CAs.

use crate::alt_names::{DNS, EMAIL, IP, URI, address, ascii, is_domain};
use crate::der::{Reader, SEQUENCE, constructed};
use crate::error::Error;
use std::net::IpAddr;

const INVALID: &str = "x509: invalid NameConstraints extension";

/// Names for which a CA may and may not sign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameConstraints {
    /// If it has names of a type, all others of that type are forbidden.
    pub permitted: Subtrees,
    /// Forbidden names.
    pub excluded: Subtrees,
}

/// Constraints for DNS names and IP addresses. Those for URIs and e-mail addresses are checked, but not kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtrees {
    /// Domains. One that begins with a dot only stands for its subdomains.
    pub dns: Vec<String>,
    /// Ranges of IP addresses.
    pub networks: Vec<Network>,
    /// Whether there are types of names that Go does not know.
    pub(crate) has_unhandled: bool,
}

/// Range of IP addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    /// An address in the range.
    pub address: IpAddr,
    /// Mask of the same family.
    pub mask: IpAddr,
}

impl NameConstraints {
    /// Upstream: x509.parseNameConstraintsExtension
    pub(crate) fn parse(mut extension: Reader<'_>) -> Result<NameConstraints, Error> {
        let mut lists = extension.enter(SEQUENCE).ok_or(INVALID)?;
        let permitted = lists.enter_optional(constructed(0)).ok_or(INVALID)?;
        let excluded = lists.enter_optional(constructed(1)).ok_or(INVALID)?;

        if !extension.is_empty() || !lists.is_empty() {
            return Err(INVALID.into());
        }
        if permitted.is_empty() && excluded.is_empty() {
            return Err("x509: empty name constraints extension".into());
        }
        Ok(NameConstraints { permitted: Subtrees::parse(permitted)?, excluded: Subtrees::parse(excluded)? })
    }
}

impl Subtrees {
    fn parse(mut list: Reader<'_>) -> Result<Subtrees, Error> {
        let rules = list.rules;
        let mut subtrees = Subtrees::default();
        while !list.is_empty() {
            let base = list.enter(SEQUENCE).and_then(|mut subtree| subtree.any()).ok_or(INVALID)?;
            match base.tag {
                DNS => subtrees.dns.push(text(base.content, "dnsName", is_domain_constraint)?),
                IP => subtrees.networks.push(network(base.content)?),
                EMAIL => {
                    rules.excuse(text(base.content, "rfc822Name", is_email_constraint))?;
                }
                URI => {
                    rules.excuse(text(base.content, "URI", is_uri_constraint))?;
                }
                _ => subtrees.has_unhandled = true,
            }
        }
        Ok(subtrees)
    }
}

fn text(bytes: &[u8], name_type: &str, is_valid: fn(&str) -> bool) -> Result<String, Error> {
    let Some(text) = ascii(bytes) else {
        let text = String::from_utf8_lossy(bytes);
        let message =
            format!("x509: invalid constraint value: x509: {text:?} cannot be encoded as an IA5String");
        return Err(message.into());
    };
    if !is_valid(&text) {
        return Err(format!("x509: failed to parse {name_type} constraint {text:?}").into());
    }
    Ok(text)
}

fn is_domain_constraint(text: &str) -> bool {
    text != "." && is_domain(text.strip_prefix('.').unwrap_or(text))
}

fn is_uri_constraint(text: &str) -> bool {
    text.parse::<IpAddr>().is_err() && is_domain_constraint(text)
}

/// A domain or a mailbox. The syntax of its local part is not checked, as these constraints are not applied.
fn is_email_constraint(text: &str) -> bool {
    match text.rsplit_once('@') {
        Some((local, domain)) => !local.is_empty() && is_domain(domain),
        None => is_domain_constraint(text),
    }
}

fn network(bytes: &[u8]) -> Result<Network, Error> {
    let (start, mask_bytes) = bytes.split_at(bytes.len() / 2);
    let (Some(address), Some(mask)) = (address(start), address(mask_bytes)) else {
        return Err(format!("x509: IP constraint contained value of length {}", bytes.len()).into());
    };

    let bits = mask_bytes.iter().fold(0, |bits, byte| bits << 8 | u128::from(*byte));
    let width = mask_bytes.len() * 8;
    let ones = (bits << (128 - width)).leading_ones();
    if ones != bits.count_ones() {
        let digits = width / 4;
        return Err(format!("x509: IP constraint contained invalid mask {bits:0digits$x}").into());
    }
    Ok(Network { address, mask })
}
