//! Requests without credentials.
//!
//! Upstream: anonymous.AuthenticateRequest

use pintle_identity::{ANONYMOUS, UNAUTHENTICATED, User};
use std::collections::BTreeSet;

/// Whether requests without credentials are accepted, as the user `system:anonymous`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Anonymous {
    /// Rejected with 401.
    #[default]
    Disabled,
    /// Accepted for every path.
    Enabled,
    /// Accepted only for these exact paths.
    Paths(BTreeSet<String>),
}

impl Anonymous {
    pub(super) fn user(&self, path: &str) -> Option<User> {
        let is_accepted = match self {
            Anonymous::Disabled => false,
            Anonymous::Enabled => true,
            Anonymous::Paths(paths) => paths.contains(path),
        };
        if !is_accepted {
            return None;
        }

        Some(User { name: ANONYMOUS.to_owned(), groups: vec![UNAUTHENTICATED.to_owned()], ..User::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_name_exact_paths() {
        let paths = Anonymous::Paths(["/livez".to_owned()].into());

        assert!(paths.user("/livez").is_some());
        assert!(paths.user("/livez/").is_none());
        assert!(paths.user("/api").is_none());
        assert!(Anonymous::Enabled.user("/api").is_some());
        assert!(Anonymous::Disabled.user("/livez").is_none());
    }
}
