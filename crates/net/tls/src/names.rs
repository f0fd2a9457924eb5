//! Subject alternative names, and name constraints of CAs.

use crate::invalid_certificate::InvalidCertificate;
use pintle_x509::{AltNames, NameConstraints, Network, Subtrees, is_domain};
use rustls::pki_types::DnsName;
use std::net::IpAddr;

/// Errors list the names of a certificate up to this number.
const LISTED_MAX: usize = 100;
/// Most comparisons of names with the constraints of a CA.
const COMPARISONS_MAX: usize = 250_000;

/// Verifies that a certificate is valid for the server. Its common name is ignored.
///
/// Upstream: x509.Certificate.VerifyHostname
pub(crate) fn verify_hostname(
    names: Option<&AltNames>,
    common_name: &str,
    server: &str,
) -> Result<(), InvalidCertificate> {
    let none = AltNames::default();
    let has_names = names.is_some();
    let names = names.unwrap_or(&none);
    let unbracketed = server.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(server);

    let (server, is_listed, listed) = if let Ok(address) = unbracketed.parse::<IpAddr>() {
        let address = address.to_canonical();
        let addresses: Vec<IpAddr> = names.addresses.iter().map(IpAddr::to_canonical).collect();
        let listed: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        (address.to_string(), addresses.contains(&address), listed)
    } else {
        let is_listed = names.dns.iter().any(|pattern| match_hostname(pattern, server));
        (server.to_owned(), is_listed, names.dns.clone())
    };
    if is_listed {
        return Ok(());
    }

    let is_address = server.parse::<IpAddr>().is_ok();
    let message = if !has_names && match_hostname(common_name, &server) {
        "x509: certificate relies on legacy Common Name field, use SANs instead".to_owned()
    } else if listed.is_empty() && is_address {
        format!("x509: cannot validate certificate for {server} because it doesn't contain any IP SANs")
    } else if listed.is_empty() {
        format!("x509: certificate is not valid for any names, but wanted to match {server}")
    } else if listed.len() >= LISTED_MAX {
        let kind = if is_address { "IP SANs" } else { "names" };
        format!("x509: certificate is valid for {} {kind}, but none matched {server}", listed.len())
    } else {
        format!("x509: certificate is valid for {}, not {server}", listed.join(", "))
    };
    Err(InvalidCertificate::Name(message))
}

/// Whether the name of a certificate matches `host`. `*` matches exactly the first label. What is no DNS
/// name, such as one with a port, only matches itself.
fn match_hostname(pattern: &str, host: &str) -> bool {
    if DnsName::try_from(host).is_err() {
        return !matches!(host, "" | ".") && pattern.eq_ignore_ascii_case(host);
    }

    let host = host.strip_suffix('.').unwrap_or(host);
    match pattern.strip_prefix("*.") {
        Some(parent) if !parent.is_empty() && !parent.contains('*') => {
            host.split_once('.').is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(parent))
        }
        Some(_) => false,
        None => pattern.eq_ignore_ascii_case(host),
    }
}

/// Checks names against the constraints of a CA. URIs, e-mail addresses and IPv4 addresses in the form of
/// IPv6 are rejected below any constraint, which is stricter than Go.
///
/// Upstream: x509.checkChainConstraints
pub(crate) fn check_constraints(
    constraints: &NameConstraints,
    names: &AltNames,
) -> Result<(), InvalidCertificate> {
    let constrained = |why: String| Err(InvalidCertificate::Constrained(why));
    let NameConstraints { permitted, excluded } = constraints;

    let count: usize = [permitted, excluded].map(|trees| trees.dns.len() + trees.networks.len()).iter().sum();
    if count.saturating_mul(names.dns.len() + names.addresses.len()) > COMPARISONS_MAX {
        return constrained("too many names and constraints".to_owned());
    }
    if !names.uris.is_empty() || !names.emails.is_empty() {
        return constrained("URIs and e-mail addresses cannot be matched against constraints".to_owned());
    }

    for address in &names.addresses {
        let is_in = |trees: &Subtrees| trees.networks.iter().any(|network| is_in_network(*address, *network));
        let is_mapped = address.to_canonical() != *address;
        if is_mapped || (!permitted.networks.is_empty() && !is_in(permitted)) {
            return constrained(format!("IP address {address} is not permitted by any constraint"));
        }
        if is_in(excluded) {
            return constrained(format!("IP address {address} is excluded by a constraint"));
        }
    }

    for name in &names.dns {
        if !is_domain(name) {
            return constrained(format!("cannot parse dnsName {name:?}"));
        }
        if !permitted.dns.is_empty() && !permitted.dns.iter().any(|domain| is_below(name, domain)) {
            return constrained(format!("DNS name {name:?} is not permitted by any constraint"));
        }
        if excluded.dns.iter().any(|domain| is_below(name, domain) || wildcard_covers(name, domain)) {
            return constrained(format!("DNS name {name:?} is excluded by a constraint"));
        }
    }
    Ok(())
}

fn is_in_network(address: IpAddr, network: Network) -> bool {
    match (address, network.address, network.mask) {
        (IpAddr::V4(address), IpAddr::V4(network), IpAddr::V4(mask)) => address & mask == network & mask,
        (IpAddr::V6(address), IpAddr::V6(network), IpAddr::V6(mask)) => address & mask == network & mask,
        _ => false,
    }
}

/// Whether a name equals a domain or is a subdomain. A domain that begins with a dot only matches subdomains.
fn is_below(name: &str, domain: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let domain = domain.to_ascii_lowercase();
    match name.strip_suffix(&domain) {
        Some("") => !domain.starts_with('.'),
        Some(before) => domain.is_empty() || domain.starts_with('.') || before.ends_with('.'),
        None => false,
    }
}

/// Whether a wildcard such as `*.example.com` includes the excluded `a.example.com`.
fn wildcard_covers(name: &str, domain: &str) -> bool {
    let parent = |text: &str| text.split_once('.').map(|(_, parent)| parent.to_ascii_lowercase());
    name.starts_with('*') && parent(name).is_some_and(|above| Some(above) == parent(domain))
}
