//! Extensions of certificates, including the name constraints of CAs.

use crate::alt_names::{ALT_NAMES, AltNames, DNS, EMAIL, IP, URI, address, ascii, is_domain};
use crate::der::{INTEGER, OCTET_STRING, OID, Reader, SEQUENCE, constructed, implicit};
use crate::error::Error;
use std::collections::HashSet;
use std::net::IpAddr;

const SUBJECT_KEY_ID: &str = "2.5.29.14";
const KEY_USAGE: &str = "2.5.29.15";
const BASIC_CONSTRAINTS: &str = "2.5.29.19";
const NAME_CONSTRAINTS: &str = "2.5.29.30";
const CRL_DISTRIBUTION_POINTS: &str = "2.5.29.31";
const POLICIES: &str = "2.5.29.32";
const POLICY_MAPPINGS: &str = "2.5.29.33";
const AUTHORITY_KEY_ID: &str = "2.5.29.35";
const POLICY_CONSTRAINTS: &str = "2.5.29.36";
const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
const INHIBIT_ANY_POLICY: &str = "2.5.29.54";
const AUTHORITY_INFO_ACCESS: &str = "1.3.6.1.5.5.7.1.1";

/// Bit of the first byte of a key usage that allows signing certificates.
const CERT_SIGN: u8 = 0x04;

/// Extensions that the verification of a chain checks.
#[derive(Clone, Debug, Default)]
pub struct Extensions {
    /// Basic constraints.
    pub basic_constraints: Option<BasicConstraints>,
    /// Whether there is a key usage that does not allow signing certificates.
    pub forbids_signing_certificates: bool,
    /// Object identifiers of the extended key usages. Without any, all usages are allowed.
    pub usages: Vec<String>,
    /// Subject alternative names.
    pub names: Option<AltNames>,
    /// Name constraints.
    pub constraints: Option<NameConstraints>,
    /// Whether there is an unknown critical extension.
    pub has_unhandled_critical: bool,
    /// Whether certificates below this one need policies.
    pub requires_policies: bool,
    /// Subject key identifier, which the revocation lists of a CA repeat.
    pub(crate) key_id: Option<Vec<u8>>,
}

/// Whether a certificate is that of a CA.
#[derive(Clone, Copy, Debug)]
pub struct BasicConstraints {
    /// Whether it is.
    pub is_ca: bool,
    /// Most intermediate certificates below it.
    pub max_path_length: Option<u64>,
}

pub(crate) struct Extension<'a> {
    pub(crate) oid: String,
    pub(crate) is_critical: bool,
    pub(crate) value: Reader<'a>,
}

impl Extensions {
    /// Parses the content of the list of extensions.
    ///
    /// Upstream: x509.processExtensions
    pub(crate) fn parse(list: Reader<'_>) -> Result<Extensions, Error> {
        let mut extensions = Extensions::default();
        for extension in parse_extension_list(list)? {
            let is_handled = extensions.add(&extension)?;
            extensions.has_unhandled_critical |= extension.is_critical && !is_handled;
        }
        Ok(extensions)
    }

    /// Adds an extension. Returns whether Go understands it.
    fn add(&mut self, extension: &Extension<'_>) -> Result<bool, Error> {
        let value = extension.value;
        if extension.oid == SUBJECT_KEY_ID {
            let mut reader = value;
            self.key_id = reader.element(OCTET_STRING).map(|id| id.content.to_vec());
        }

        match extension.oid.as_str() {
            KEY_USAGE => {
                self.forbids_signing_certificates = forbids_signing(value).ok_or("x509: invalid key usage")?
            }
            BASIC_CONSTRAINTS => {
                self.basic_constraints =
                    Some(basic_constraints(value).ok_or("x509: invalid basic constraints")?);
            }
            EXTENDED_KEY_USAGE => self.usages = usages(value).ok_or("x509: invalid extended key usages")?,
            POLICY_CONSTRAINTS => {
                self.requires_policies =
                    requires_policies(value).ok_or("x509: invalid policy constraints extension")?;
            }
            ALT_NAMES => {
                let names = self.names.insert(AltNames::parse(value)?);
                return Ok(*names != AltNames::default());
            }
            NAME_CONSTRAINTS => {
                let constraints = self.constraints.insert(NameConstraints::parse(value)?);
                return Ok(!constraints.permitted.has_unhandled && !constraints.excluded.has_unhandled);
            }
            _ => return Ok(value.rules.excuse(check_unused(extension))? == Some(true)),
        }
        Ok(true)
    }
}

/// Upstream: x509.parseExtension
pub(crate) fn parse_extension_list(mut list: Reader<'_>) -> Result<Vec<Extension<'_>>, Error> {
    let mut extensions = Vec::new();
    let mut seen = HashSet::new();
    while !list.is_empty() {
        let mut fields = list.enter(SEQUENCE).ok_or("x509: malformed extension")?;
        let oid = fields.oid().ok_or("x509: malformed extension OID field")?;
        let is_critical = fields.flag().ok_or("x509: malformed extension critical field")?;
        let value = fields.enter(OCTET_STRING).ok_or("x509: malformed extension value field")?;

        if !seen.insert(oid.clone()) {
            return Err(format!("x509: certificate contains duplicate extension with OID {oid:?}").into());
        }
        extensions.push(Extension { oid, is_critical, value });
    }
    Ok(extensions)
}

/// A key usage with none of its nine bits has no effect.
fn forbids_signing(mut value: Reader<'_>) -> Option<bool> {
    let bytes = value.bits()?.bytes;
    let first = bytes.first().copied().unwrap_or_default();
    let ninth_bit = bytes.get(1).map_or(0, |second| second & 0x80);
    Some(first | ninth_bit != 0 && first & CERT_SIGN == 0)
}

fn basic_constraints(mut value: Reader<'_>) -> Option<BasicConstraints> {
    let mut fields = value.enter(SEQUENCE)?;
    let is_ca = fields.flag()?;
    let max_path_length =
        if fields.has(INTEGER) { Some(fields.integer(INTEGER)?.try_into().ok()?) } else { None };
    Some(BasicConstraints { is_ca, max_path_length })
}

fn usages(mut value: Reader<'_>) -> Option<Vec<String>> {
    let mut list = value.enter(SEQUENCE)?;
    let mut usages = Vec::new();
    while !list.is_empty() {
        usages.push(list.oid()?);
    }
    Some(usages)
}

fn requires_policies(mut value: Reader<'_>) -> Option<bool> {
    let mut fields = value.enter(SEQUENCE)?;
    let is_required = fields.has(implicit(0));
    for tag in [implicit(0), implicit(1)] {
        if fields.has(tag) {
            fields.integer(tag)?;
        }
    }
    Some(is_required)
}

/// Checks an extension whose value is not used, as Go rejects a certificate if it is malformed. Returns
/// whether Go knows it.
fn check_unused(extension: &Extension<'_>) -> Result<bool, Error> {
    let mut value = extension.value;
    let not_critical = |name: &str| {
        if extension.is_critical { Err(format!("x509: {name} incorrectly marked critical")) } else { Ok(()) }
    };

    match extension.oid.as_str() {
        SUBJECT_KEY_ID => {
            not_critical("subject key identifier")?;
            value.element(OCTET_STRING).ok_or("x509: invalid subject key identifier")?;
        }
        AUTHORITY_KEY_ID => {
            not_critical("authority key identifier")?;
            let id = value.enter(SEQUENCE).and_then(|mut fields| fields.enter_optional(implicit(0)));
            id.ok_or("x509: invalid authority key identifier")?;
        }
        AUTHORITY_INFO_ACCESS => {
            not_critical("authority info access")?;
            check_items(value, access_description).ok_or("x509: invalid authority info access")?;
        }
        CRL_DISTRIBUTION_POINTS => {
            value.enter(SEQUENCE).ok_or("x509: invalid CRL distribution points")?;
            check_items(extension.value, distribution_point).ok_or("x509: invalid CRL distribution point")?;
        }
        POLICIES => check_policies(value).ok_or("x509: invalid certificate policies")?,
        POLICY_MAPPINGS => {
            let mapping = |mut pair: Reader<'_>| pair.element(OID).and(pair.element(OID)).map(drop);
            check_items(value, mapping).ok_or("x509: invalid policy mappings extension")?;
        }
        INHIBIT_ANY_POLICY => {
            value.integer(INTEGER).ok_or("x509: invalid inhibit any policy extension")?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Checks each item of a sequence of sequences.
fn check_items<'a>(mut value: Reader<'a>, mut check: impl FnMut(Reader<'a>) -> Option<()>) -> Option<()> {
    let mut list = value.enter(SEQUENCE)?;
    while !list.is_empty() {
        check(list.enter(SEQUENCE)?)?;
    }
    Some(())
}

fn access_description(mut fields: Reader<'_>) -> Option<()> {
    fields.oid()?;
    fields.enter_optional(URI).map(drop)
}

fn distribution_point(mut fields: Reader<'_>) -> Option<()> {
    if fields.has(constructed(0)) {
        let mut names = fields.enter(constructed(0))?.enter(constructed(0))?;
        while names.has(URI) {
            names.any()?;
        }
    }
    Some(())
}

/// The identifiers of policies must differ. Unlike others, they may have numbers of any size.
fn check_policies(value: Reader<'_>) -> Option<()> {
    let mut seen = HashSet::new();
    check_items(value, |mut policy| {
        let oid = policy.element(OID)?.content;
        let mut numbers = oid.split_inclusive(|byte| byte & 0x80 == 0);
        let is_valid = oid.last()? & 0x80 == 0 && numbers.all(|number| number[0] != 0x80);
        if is_valid && seen.insert(oid) { Some(()) } else { None }
    })
}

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der::{Rules, encode};

    /// Object identifier below 2.25 with a number of 43 bits.
    const LARGE_OID: &[u8] = &[0x69, 0x81, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01];

    /// Parses one extension of a file, which Go must reject. Its value is a sequence of `fields`.
    fn tolerated(oid: &[u8], fields: &[u8]) -> Extensions {
        let value = encode(OCTET_STRING, &encode(SEQUENCE, fields));
        let list = encode(SEQUENCE, &[encode(OID, oid), value].concat());

        assert!(Extensions::parse(Reader::new(&list, Rules::Go)).is_err());
        Extensions::parse(Reader::new(&list, Rules::Tolerant)).unwrap()
    }

    #[test]
    fn files_may_have_large_object_identifiers() {
        assert!(!tolerated(LARGE_OID, &[]).has_unhandled_critical);
        // An unknown usage still excludes all others.
        assert_eq!(tolerated(&[0x55, 29, 37], &encode(OID, LARGE_OID)).usages.len(), 1);
    }

    #[test]
    fn files_may_have_integers_with_leading_zeros() {
        let constraints = tolerated(&[0x55, 29, 19], &encode(INTEGER, &[0, 0, 1])).basic_constraints;
        assert_eq!(constraints.unwrap().max_path_length, Some(1));
    }

    #[test]
    fn files_may_have_malformed_constraints_that_are_not_applied() {
        for base in [encode(EMAIL, b"@example.com"), encode(URI, b"10.0.0.1")] {
            let permitted = encode(constructed(0), &encode(SEQUENCE, &base));
            assert!(tolerated(&[0x55, 29, 30], &permitted).constraints.is_some());
        }
    }
}
