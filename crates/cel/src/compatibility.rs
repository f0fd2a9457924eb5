//! Which libraries an expression can use. A stored one can use all. A new one can use only those of the oldest
//! Kubernetes version that must be able to run it.
//!
//! Upstream: environment.EnvSet

use crate::environment::Environment;
use crate::library;
use pintle_meta::{KubernetesVersion, Str};
use std::collections::HashSet;
use std::sync::Arc;

/// Limit for new expressions. The default value has none. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Compatibility(Option<Arc<Limit>>);

#[derive(Debug)]
struct Limit {
    version: KubernetesVersion,
    /// Overloads of the libraries that later versions introduce.
    later_overloads: HashSet<&'static str>,
    /// Expressions that are stored already, without surrounding space.
    stored: HashSet<Str>,
}

impl Compatibility {
    /// Limits all expressions but the `stored` ones to the libraries of `version`. If it has all, `stored` is not
    /// called.
    pub fn new<'a>(version: KubernetesVersion, stored: impl FnOnce() -> Vec<&'a str>) -> Compatibility {
        let later = library::KUBERNETES.iter().filter(|(since, _)| *since > version.minor());
        let later_overloads: HashSet<&str> =
            later.flat_map(|(_, library)| library()).map(|(id, ..)| id).collect();
        if later_overloads.is_empty() {
            return Compatibility(None);
        }

        let stored = stored().into_iter().map(|text| Str::from(text.trim())).collect();
        Compatibility(Some(Arc::new(Limit { version, later_overloads, stored })))
    }

    /// The part of `environment` that an expression can use; `None` if it can use all.
    pub(crate) fn restrict(&self, environment: &Environment, text: &str) -> Option<Environment> {
        let limit = self.0.as_ref().filter(|limit| !limit.stored.contains(text.trim()))?;

        let mut restricted = environment.clone();
        restricted.options.parse.macros.lists &= limit.version.minor() >= library::LISTS_SINCE;
        Arc::make_mut(&mut restricted.functions).retain(|_, function| {
            function.overloads.retain(|overload| !limit.later_overloads.contains(overload.id));
            !function.overloads.is_empty()
        });
        Some(restricted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_expressions_lack_later_libraries() {
        let compile = |minor, text: &str| {
            let compatibility = Compatibility::new(KubernetesVersion::new(minor), || vec!["[3].sort()"]);
            Environment::kubernetes().with_compatibility(compatibility).compile(text).map(drop)
        };

        for text in ["[1].sort()", "[1].sortBy(a, a)", "lists.range(1)"] {
            let error = compile(33, text).unwrap_err().to_string();
            assert!(error.contains("undeclared reference"), "{error}");
            assert!(compile(34, text).is_ok(), "{text}");
        }
        for text in ["[3].sort()", "[1].sum()"] {
            assert!(compile(33, text).is_ok(), "{text}");
        }
    }
}
