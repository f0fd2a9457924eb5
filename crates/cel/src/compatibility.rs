//! Which libraries and syntax an expression can use. A stored one can use all. A new one can use only the libraries of
//! the oldest Kubernetes version that must be able to run it.
//!
//! Upstream: environment.EnvSet

use crate::declarations::Overload;
use crate::environment::Environment;
use crate::library;
use pintle_meta::{EffectiveVersion, KubernetesVersion, Str};
use std::collections::HashSet;
use std::sync::Arc;

/// First version whose cel-go reads field names in backticks, and lacks `duration(int)`.
const CEL_GO_0_29: KubernetesVersion = KubernetesVersion::new(37);

/// Limit for new expressions. The default value has none. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Compatibility {
    version: EffectiveVersion,
    limit: Option<Arc<Limit>>,
}

#[derive(Debug)]
struct Limit {
    /// IDs of the overloads that new expressions lack.
    missing_overloads: HashSet<&'static str>,
    /// Parts of the text by which an expression may use what it lacks. Most have none, and need no environment of
    /// their own.
    marks: HashSet<Str>,
    has_backticks: bool,
    /// Expressions that are stored already, without surrounding space.
    stored: HashSet<Str>,
}

impl Compatibility {
    /// Limits all expressions but the `stored` ones to what a server of this version accepts.
    pub fn new(version: EffectiveVersion, stored: Vec<&str>) -> Compatibility {
        let mut limit = Limit {
            missing_overloads: HashSet::new(),
            marks: HashSet::new(),
            has_backticks: version.emulation.max(version.min_compatibility) >= CEL_GO_0_29,
            stored: stored.into_iter().map(|text| Str::from(text.trim())).collect(),
        };

        let later =
            library::KUBERNETES.iter().filter(|(since, _)| *since > version.min_compatibility.minor());
        for (name, overload) in later.flat_map(|(_, library)| library()).map(Overload::parse) {
            limit.missing_overloads.insert(overload.id);
            // There can be space around the dot of a name such as `lists.range`.
            limit.marks.extend(name.rsplit('.').next().map(Str::from));
        }
        if version.emulation >= CEL_GO_0_29 {
            limit.missing_overloads.insert("int64_to_duration");
            limit.marks.insert("duration".into());
        }
        if !limit.has_backticks {
            limit.marks.insert("`".into());
        }

        Compatibility { version, limit: Some(Arc::new(limit)) }
    }

    /// Kubernetes version of the server. Estimates of costs depend on it.
    pub fn version(&self) -> KubernetesVersion {
        self.version.emulation
    }

    /// The part of `environment` that an expression can use; `None` if that makes no difference.
    pub(crate) fn restrict(&self, environment: &Environment, text: &str) -> Option<Environment> {
        let limit = self.limit.as_ref()?;
        let is_affected = limit.marks.iter().any(|mark| text.contains(mark.as_str()));
        if !is_affected || limit.stored.contains(text.trim()) {
            return None;
        }

        let mut restricted = environment.clone();
        restricted.options.parse.escaped_identifiers &= limit.has_backticks;
        restricted.options.parse.macros.lists &=
            self.version.min_compatibility.minor() >= library::LISTS_SINCE;
        Arc::make_mut(&mut restricted.functions).retain(|_, function| {
            function.overloads.retain(|overload| !limit.missing_overloads.contains(overload.id));
            !function.overloads.is_empty()
        });
        Some(restricted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compiles as Kubernetes 1.`minor` that is compatible with 1.`oldest`. The error is its text.
    fn compile(minor: u8, oldest: u8, text: &str) -> Result<(), String> {
        let emulation = KubernetesVersion::new(minor);
        let version = EffectiveVersion { emulation, min_compatibility: KubernetesVersion::new(oldest) };
        let compatibility = Compatibility::new(version, vec!["[3].sort()", "{'b': 1}.`b`.includes(1)"]);

        let environment = Environment::kubernetes().with_compatibility(compatibility);
        environment.compile(text).map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn new_expressions_lack_later_libraries() {
        for (since, text) in
            [(34, "[1].sort()"), (34, "[1].sortBy(a, a)"), (34, "lists . range(1)"), (37, "[1].includes(1)")]
        {
            let error = compile(since, since - 1, text).unwrap_err();
            assert!(error.contains("undeclared reference"), "{error}");
            assert_eq!(compile(since, since, text), Ok(()), "{text}");
        }
        for text in ["[3].sort()", "[1].sum()", "{'b': 1}.`b`.includes(1)"] {
            assert_eq!(compile(34, 33, text), Ok(()), "{text}");
        }
    }

    #[test]
    fn new_expressions_follow_the_cel_go_of_the_server() {
        assert!(compile(36, 36, "{'a': 1}.`a`").unwrap_err().contains("unsupported syntax"));
        assert_eq!(compile(37, 36, "{'a': 1}.`a`"), Ok(()));

        assert_eq!(compile(36, 36, "duration(1 + 1)"), Ok(()));
        assert!(compile(37, 36, "duration(1 + 1)").unwrap_err().contains("no matching overload"));
    }
}
