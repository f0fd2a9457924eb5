//! User names and groups of service accounts.

use super::{AUTHENTICATED, User};
use pintle_meta::names;

const PREFIX: &str = "system:serviceaccount:";

/// User name of a service account.
///
/// Upstream: serviceaccount.MakeUsername
pub fn user_name(namespace: &str, name: &str) -> String {
    format!("{PREFIX}{namespace}:{name}")
}

/// Groups of all service accounts in a namespace.
///
/// Upstream: serviceaccount.MakeGroupNames
pub fn groups(namespace: &str) -> Vec<String> {
    vec!["system:serviceaccounts".to_owned(), format!("system:serviceaccounts:{namespace}")]
}

/// User of a controller of kube-controller-manager, which has a service account in `kube-system`.
///
/// Upstream: clientbuilder.DynamicControllerClientBuilder
pub fn controller(name: &str) -> User {
    const NAMESPACE: &str = "kube-system";

    let mut groups = groups(NAMESPACE);
    groups.push(AUTHENTICATED.to_owned());
    User { name: user_name(NAMESPACE, name), groups, ..User::default() }
}

/// Namespace and name of a service account; `None` for other user names.
///
/// Upstream: serviceaccount.SplitUsername
pub fn split_user_name(user: &str) -> Option<(&str, &str)> {
    let (namespace, name) = user.strip_prefix(PREFIX)?.split_once(':')?;

    let is_valid = names::name_is_dns_label(namespace, false).is_empty()
        && names::name_is_dns_subdomain(name, false).is_empty();
    if is_valid { Some((namespace, name)) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_names_are_split() {
        assert_eq!(split_user_name(&user_name("a", "b.c")), Some(("a", "b.c")));

        for other in
            ["bob", "system:serviceaccount:a", "system:serviceaccount:a:b:c", "system:serviceaccount::b"]
        {
            assert_eq!(split_user_name(other), None, "{other}");
        }
    }
}
