//! Names of kinds and resources, together with their group and version.

use crate::value::Str;
use std::fmt;

/// An API group and version. The core group is the empty string.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GroupVersion {
    /// API group, "" for core.
    pub group: Str,
    /// Version within the group, such as `v1`.
    pub version: Str,
}

impl GroupVersion {
    /// Makes a group and version.
    pub fn new(group: impl Into<Str>, version: impl Into<Str>) -> GroupVersion {
        GroupVersion { group: group.into(), version: version.into() }
    }

    /// Parses an `apiVersion`: `v1` or `apps/v1`.
    ///
    /// # Errors
    /// Kubernetes' message when there is more than one slash.
    pub fn parse(text: &str) -> Result<GroupVersion, String> {
        let Some(slash) = text.bytes().position(|byte| byte == b'/') else {
            return Ok(GroupVersion::new("", text));
        };

        let version = &text[slash + 1..];
        if version.as_bytes().contains(&b'/') {
            return Err(format!("unexpected GroupVersion string: {text}"));
        }
        Ok(GroupVersion::new(&text[..slash], version))
    }

    /// This group and version with a kind.
    pub fn with_kind(&self, kind: impl Into<Str>) -> GroupVersionKind {
        GroupVersionKind { group: self.group.clone(), version: self.version.clone(), kind: kind.into() }
    }

    /// This group and version with a resource.
    pub fn with_resource(&self, resource: impl Into<Str>) -> GroupVersionResource {
        GroupVersionResource {
            group: self.group.clone(),
            version: self.version.clone(),
            resource: resource.into(),
        }
    }
}

/// Prints it as in `apiVersion`.
impl fmt::Display for GroupVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.group.is_empty() {
            return f.write_str(&self.version);
        }
        write!(f, "{}/{}", self.group, self.version)
    }
}

/// The name of a schema, with its group and version.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GroupVersionKind {
    /// API group, "" for core.
    pub group: Str,
    /// Version within the group.
    pub version: Str,
    /// Schema name, such as `Deployment`.
    pub kind: Str,
}

impl GroupVersionKind {
    /// Makes a group, version and kind.
    pub fn new(group: impl Into<Str>, version: impl Into<Str>, kind: impl Into<Str>) -> GroupVersionKind {
        GroupVersionKind { group: group.into(), version: version.into(), kind: kind.into() }
    }

    /// The group and version as in `apiVersion`.
    pub fn api_version(&self) -> Str {
        if self.group.is_empty() {
            return self.version.clone();
        }

        let mut text = Str::with_capacity(self.group.len() + 1 + self.version.len());
        text.push_str(&self.group);
        text.push('/');
        text.push_str(&self.version);
        text
    }

    /// The group and version, without the kind.
    pub fn group_version(&self) -> GroupVersion {
        GroupVersion { group: self.group.clone(), version: self.version.clone() }
    }
}

/// Prints it as Go does: `apps/v1, Kind=Deployment`.
impl fmt::Display for GroupVersionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}, Kind={}", self.group, self.version, self.kind)
    }
}

/// The plural name of a resource in URLs, with its group and version.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GroupVersionResource {
    /// API group, "" for core.
    pub group: Str,
    /// Version within the group.
    pub version: Str,
    /// The plural name in URLs, such as `deployments`.
    pub resource: Str,
}

impl GroupVersionResource {
    /// The group and resource, without the version.
    pub fn group_resource(&self) -> GroupResource {
        GroupResource { group: self.group.clone(), resource: self.resource.clone() }
    }

    /// The group and version, without the resource.
    pub fn group_version(&self) -> GroupVersion {
        GroupVersion { group: self.group.clone(), version: self.version.clone() }
    }
}

/// The plural name of a resource in URLs, with its group and without a version.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GroupResource {
    /// API group, "" for core.
    pub group: Str,
    /// The plural name in URLs.
    pub resource: Str,
}

impl GroupResource {
    /// Makes a group and resource.
    pub fn new(group: impl Into<Str>, resource: impl Into<Str>) -> GroupResource {
        GroupResource { group: group.into(), resource: resource.into() }
    }
}

/// Prints it as error messages do: `deployments.apps`, `pods`.
impl fmt::Display for GroupResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.group.is_empty() {
            return f.write_str(&self.resource);
        }
        write!(f, "{}.{}", self.resource, self.group)
    }
}
