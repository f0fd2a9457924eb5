//! IP addresses and networks.
//!
//! Upstream: library.IP, library.CIDR

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Extension, Val};
use pintle_meta::field::go_quote;
use pintle_meta::net::{Cidr, is_global_unicast, is_link_local, is_link_local_multicast};
use pintle_meta::netip;
use std::net::IpAddr;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_ip", "ip(string): IP", |_, values| match values {
            [Val::String(text)] => parse_ip(text).map(|address| Val::extension(Extension::Ip(address))),
            _ => Err(EvalError::NoOverload),
        }),
        ("is_ip", "isIP(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(parse_ip(text).is_ok())),
            _ => Err(EvalError::NoOverload),
        }),
        ("ip_is_canonical", "ip.isCanonical(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(parse_ip(text)?.to_string() == text.as_str())),
            _ => Err(EvalError::NoOverload),
        }),
        ("ip_family", "IP.family(): int", |_, values| {
            of_ip(values, |ip| Val::Int(if ip.is_ipv4() { 4 } else { 6 }))
        }),
        ("ip_is_unspecified", "IP.isUnspecified(): bool", |_, values| {
            of_ip(values, |ip| Val::Bool(ip.is_unspecified()))
        }),
        ("ip_is_loopback", "IP.isLoopback(): bool", |_, values| {
            of_ip(values, |ip| Val::Bool(ip.is_loopback()))
        }),
        ("ip_is_link_local_multicast", "IP.isLinkLocalMulticast(): bool", |_, values| {
            of_ip(values, |ip| Val::Bool(is_link_local_multicast(ip)))
        }),
        ("ip_is_link_local_unicast", "IP.isLinkLocalUnicast(): bool", |_, values| {
            of_ip(values, |ip| Val::Bool(is_link_local(ip)))
        }),
        ("ip_is_global_unicast", "IP.isGlobalUnicast(): bool", |_, values| {
            of_ip(values, |ip| Val::Bool(is_global_unicast(ip)))
        }),
        ("ip_to_string", "string(IP): string", |_, values| of_ip(values, |ip| Val::string(ip.to_string()))),
        ("string_to_cidr", "cidr(string): CIDR", |_, values| match values {
            [Val::String(text)] => parse_cidr(text).map(|cidr| Val::extension(Extension::Cidr(cidr))),
            _ => Err(EvalError::NoOverload),
        }),
        ("is_cidr", "isCIDR(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(parse_cidr(text).is_ok())),
            _ => Err(EvalError::NoOverload),
        }),
        ("cidr_contains_ip_string", "CIDR.containsIP(string): bool", contains_ip),
        ("cidr_contains_ip_ip", "CIDR.containsIP(IP): bool", contains_ip),
        ("cidr_contains_cidr_string", "CIDR.containsCIDR(string): bool", contains_cidr),
        ("cidr_contains_cidr", "CIDR.containsCIDR(CIDR): bool", contains_cidr),
        ("cidr_ip", "CIDR.ip(): IP", |_, values| {
            of_cidr(values, |cidr| Val::extension(Extension::Ip(cidr.address)))
        }),
        ("cidr_prefix_length", "CIDR.prefixLength(): int", |_, values| {
            of_cidr(values, |cidr| Val::Int(cidr.prefix.into()))
        }),
        ("cidr_masked", "CIDR.masked(): CIDR", |_, values| {
            of_cidr(values, |cidr| Val::extension(Extension::Cidr(cidr.network())))
        }),
        ("cidr_to_string", "string(CIDR): string", |_, values| {
            of_cidr(values, |cidr| Val::string(cidr.to_string()))
        }),
    ]
}

fn parse_ip(text: &str) -> Result<IpAddr, EvalError> {
    let (address, zone) = netip::parse_address(text).map_err(|error| {
        EvalError::new(format!(
            "IP Address {} parse error during conversion from string: {error}",
            go_quote(text)
        ))
    })?;

    if !zone.is_empty() {
        return Err(EvalError::new(format!("IP address {} with zone value is not allowed", go_quote(text))));
    }
    if is_mapped(address) {
        return Err(EvalError::new(format!("IPv4-mapped IPv6 address {text:?} is not allowed")));
    }
    Ok(address)
}

fn is_mapped(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.to_ipv4_mapped().is_some())
}

fn parse_cidr(text: &str) -> Result<Cidr, EvalError> {
    let failed = |reason: String| {
        EvalError::new(format!("network address parse error during conversion from string: {reason}"))
    };

    // Kubernetes wraps this error twice.
    let cidr = netip::parse_prefix(text).map_err(|error| failed(failed(error).to_string()))?;
    if is_mapped(cidr.address) {
        return Err(failed(format!("IPv4-mapped IPv6 address {text:?} is not allowed")));
    }
    Ok(cidr)
}

fn of_ip<'a>(values: &[Val<'a>], read: fn(IpAddr) -> Val<'a>) -> Evaluated<'a> {
    match values {
        [Val::Extension(value)] if let Extension::Ip(address) = &**value => Ok(read(*address)),
        _ => Err(EvalError::NoOverload),
    }
}

fn of_cidr<'a>(values: &[Val<'a>], read: fn(Cidr) -> Val<'a>) -> Evaluated<'a> {
    match values {
        [Val::Extension(value)] if let Extension::Cidr(cidr) = &**value => Ok(read(*cidr)),
        _ => Err(EvalError::NoOverload),
    }
}

fn covers(cidr: Cidr, address: IpAddr) -> bool {
    cidr.address.is_ipv4() == address.is_ipv4()
        && Cidr { address, prefix: cidr.prefix }.network() == cidr.network()
}

fn contains_ip<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::Extension(value), other] = values else { return Err(EvalError::NoOverload) };
    let Extension::Cidr(cidr) = &**value else { return Err(EvalError::NoOverload) };
    let address = match other {
        Val::String(text) => parse_ip(text).map_err(|_| EvalError::NoOverload)?,
        Val::Extension(other) if let Extension::Ip(address) = &**other => *address,
        _ => return Err(EvalError::NoOverload),
    };

    Ok(Val::Bool(covers(*cidr, address)))
}

fn contains_cidr<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::Extension(value), other] = values else { return Err(EvalError::NoOverload) };
    let Extension::Cidr(cidr) = &**value else { return Err(EvalError::NoOverload) };
    let other = match other {
        Val::String(text) => parse_cidr(text)?,
        Val::Extension(other) if let Extension::Cidr(other) = &**other => *other,
        _ => return Err(EvalError::NoOverload),
    };

    Ok(Val::Bool(cidr.prefix <= other.prefix && covers(*cidr, other.address)))
}
