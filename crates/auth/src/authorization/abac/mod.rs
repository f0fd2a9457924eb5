//! `--authorization-mode=ABAC`: attribute-based access control with the policies of a file. The file is read
//! once, at start.
//!
//! Upstream: abac.PolicyList

mod policy;
mod policy_file;

pub use policy_file::PolicyFileError;

use super::{Attributes, Authorizer, Evaluation, UserRules};
use futures_util::future::BoxFuture;
use pintle_identity::User;
use policy::Policy;
use std::path::Path;

/// Authorizer with the policies of a file.
#[derive(Debug)]
pub struct Abac(Vec<Policy>);

impl Abac {
    /// Loads a policy file.
    ///
    /// # Errors
    /// [`PolicyFileError`] for the first invalid line. No policy of the file applies then.
    pub fn load(path: &Path) -> Result<Abac, PolicyFileError> {
        policy_file::load_policies(path).map(Abac)
    }
}

impl Authorizer for Abac {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        let is_allowed = self.0.iter().any(|policy| policy.allows(attributes));
        let evaluation =
            if is_allowed { Evaluation::allow("") } else { Evaluation::no_opinion("No policy matched.") };
        Box::pin(std::future::ready(evaluation))
    }

    fn rules<'a>(&'a self, user: &'a User, namespace: &'a str) -> BoxFuture<'a, UserRules> {
        let rules = self.0.iter().flat_map(|policy| policy.rules(user, namespace)).collect();
        Box::pin(std::future::ready(UserRules { rules, ..UserRules::default() }))
    }
}
