//! Values of Kubernetes' libraries.

use crate::types::Type;
use pintle_meta::Quantity;
use pintle_meta::net::Cidr;
use pintle_meta::url::Url;
use std::fmt::{self, Debug};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

/// Value that only the functions of its library can read.
#[derive(Clone, Debug)]
pub enum Extension {
    /// `quantity('1Gi')`
    Quantity(Quantity),
    /// `url('https://example.com')`, and the text that it is compared by.
    Url(Url, String),
    /// `ip('10.0.0.1')`
    Ip(IpAddr),
    /// `cidr('10.0.0.0/8')`
    Cidr(Cidr),
    /// `semver('1.2.3')`
    Semver(semver::Version),
    /// `format.dns1123Label()`
    Format(&'static NamedFormat),
    /// The variable `authorizer`.
    Authorizer(Authorizer),
    /// Check of a path that is not a resource.
    PathCheck(Authorizer, String),
    /// Check of resources of an API group.
    GroupCheck(Authorizer, String),
    /// Check of a resource.
    ResourceCheck(Authorizer, ResourceAttributes),
    /// Result of a check.
    Decision(Decision),
}

/// Format that text can be validated with.
#[derive(Debug)]
pub struct NamedFormat {
    pub(crate) name: &'static str,
    /// Length of the regular expression that validation is as expensive as.
    pub(crate) pattern_length: u64,
    /// Errors of a text.
    pub(crate) validate: fn(&str) -> Vec<String>,
}

/// Function that makes the decision of an [`Authorizer`].
pub type Authorize = dyn Fn(&Authorizer, &Attributes<'_>) -> Decision + Send + Sync;

/// Decides whether a user may do something.
#[derive(Clone)]
pub struct Authorizer {
    /// User name if it is not the user of the request: that of a service account.
    pub service_account: Option<(String, String)>,
    /// Makes the decision.
    pub authorize: Arc<Authorize>,
}

/// What a check is about.
#[derive(Clone, Copy, Debug)]
pub enum Attributes<'a> {
    /// Path and verb.
    Path(&'a str, &'a str),
    /// Resource and verb.
    Resource(&'a ResourceAttributes, &'a str),
}

/// Resource of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceAttributes {
    /// API group.
    pub group: String,
    /// Plural name.
    pub resource: String,
    /// Subresource.
    pub subresource: String,
    /// Namespace.
    pub namespace: String,
    /// Object name.
    pub name: String,
    /// Field selector.
    pub field_selector: String,
    /// Label selector.
    pub label_selector: String,
}

/// Decision of an authorizer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// Whether it is allowed.
    pub allowed: bool,
    /// Why.
    pub reason: String,
    /// Error of the authorizer.
    pub error: Option<String>,
}

impl Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authorizer").field("service_account", &self.service_account).finish_non_exhaustive()
    }
}

impl Extension {
    pub(crate) fn ty(&self) -> Type {
        static TYPES: LazyLock<[Type; 11]> = LazyLock::new(|| {
            [
                Type::opaque("kubernetes.Quantity"),
                Type::opaque("kubernetes.URL"),
                Type::Abstract("net.IP".into(), [].into()),
                Type::Abstract("net.CIDR".into(), [].into()),
                Type::opaque("kubernetes.Semver"),
                Type::opaque("kubernetes.NamedFormat"),
                Type::opaque("kubernetes.authorization.Authorizer"),
                Type::opaque("kubernetes.authorization.PathCheck"),
                Type::opaque("kubernetes.authorization.GroupCheck"),
                Type::opaque("kubernetes.authorization.ResourceCheck"),
                Type::opaque("kubernetes.authorization.Decision"),
            ]
        });

        let index = match self {
            Extension::Quantity(_) => 0,
            Extension::Url(..) => 1,
            Extension::Ip(_) => 2,
            Extension::Cidr(_) => 3,
            Extension::Semver(_) => 4,
            Extension::Format(_) => 5,
            Extension::Authorizer(_) => 6,
            Extension::PathCheck(..) => 7,
            Extension::GroupCheck(..) => 8,
            Extension::ResourceCheck(..) => 9,
            Extension::Decision(_) => 10,
        };
        TYPES[index].clone()
    }

    /// Size that costs depend on: bytes of an address, or the bytes that a prefix covers.
    pub(crate) fn size(&self) -> u64 {
        let bytes = |address: &IpAddr| if address.is_ipv4() { 4 } else { 16 };
        match self {
            Extension::Ip(address) => bytes(address),
            Extension::Cidr(cidr) => u64::from(cidr.prefix).div_ceil(8),
            _ => 1,
        }
    }
}

impl PartialEq for Extension {
    fn eq(&self, other: &Extension) -> bool {
        match (self, other) {
            (Extension::Quantity(first), Extension::Quantity(second)) => first == second,
            (Extension::Url(_, first), Extension::Url(_, second)) => first == second,
            (Extension::Ip(first), Extension::Ip(second)) => first == second,
            (Extension::Cidr(first), Extension::Cidr(second)) => first == second,
            (Extension::Semver(first), Extension::Semver(second)) => {
                first.cmp_precedence(second) == std::cmp::Ordering::Equal
            }
            (Extension::Format(first), Extension::Format(second)) => first.name == second.name,
            (Extension::Decision(first), Extension::Decision(second)) => first == second,
            _ => false,
        }
    }
}

impl fmt::Display for Extension {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Extension::Quantity(quantity) => write!(f, "{quantity}"),
            Extension::Ip(address) => write!(f, "{address}"),
            Extension::Cidr(cidr) => write!(f, "{cidr}"),
            Extension::Semver(version) => write!(f, "{version}"),
            Extension::Format(format) => f.write_str(format.name),
            other => f.write_str(other.ty().name()),
        }
    }
}
