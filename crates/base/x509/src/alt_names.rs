//! Subject alternative names.

use crate::der::{Reader, SEQUENCE, implicit};
use crate::error::Error;
use std::net::IpAddr;

/// Object identifier of the extension.
pub(crate) const ALT_NAMES: &str = "2.5.29.17";

/// Tags of the types of names.
pub(crate) const EMAIL: u8 = implicit(1);
pub(crate) const DNS: u8 = implicit(2);
pub(crate) const URI: u8 = implicit(6);
pub(crate) const IP: u8 = implicit(7);

/// Subject alternative names. Names of other types are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AltNames {
    /// DNS names.
    pub dns: Vec<String>,
    /// E-mail addresses.
    pub emails: Vec<String>,
    /// IP addresses. IPv4 addresses may be mapped to IPv6.
    pub addresses: Vec<IpAddr>,
    /// URIs. Go also parses them as URLs, which is left to callers that judge them.
    pub uris: Vec<String>,
}

impl AltNames {
    /// Upstream: x509.parseSANExtension
    pub(crate) fn parse(mut extension: Reader<'_>) -> Result<AltNames, Error> {
        let mut list = extension.enter(SEQUENCE).ok_or("x509: invalid subject alternative names")?;
        let mut names = AltNames::default();
        while !list.is_empty() {
            let name = list.any().ok_or("x509: invalid subject alternative name")?;
            let text = |name_type: &str| {
                ascii(name.content).ok_or_else(|| format!("x509: SAN {name_type} is malformed"))
            };
            match name.tag {
                EMAIL => names.emails.push(text("rfc822Name")?),
                DNS => names.dns.push(text("dNSName")?),
                URI => names.uris.push(text("uniformResourceIdentifier")?),
                IP => {
                    let invalid =
                        || format!("x509: cannot parse IP address of length {}", name.content.len());
                    names.addresses.push(address(name.content).ok_or_else(invalid)?);
                }
                _ => {}
            }
        }
        Ok(names)
    }
}

pub(crate) fn ascii(bytes: &[u8]) -> Option<String> {
    str::from_utf8(bytes).ok().filter(|text| text.is_ascii()).map(str::to_owned)
}

pub(crate) fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// Whether a text is empty, or consists of labels of visible ASCII characters.
///
/// Upstream: x509.domainNameValid
pub fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_graphic());
    text.is_empty() || text.split('.').all(is_label)
}
