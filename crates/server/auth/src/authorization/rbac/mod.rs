//! Role-based access control: `--authorization-mode=RBAC`, and the checks that nobody grants more than they
//! have.
//!
//! An index of all roles and bindings is kept in sync with the watch cache. It states the revision up to
//! which it is complete, so that a decision can wait for a newer one.
//!
//! Upstream: rbac.RBACAuthorizer

mod binding;
mod coverage;
mod index;
mod informer;
mod policy_rule;
mod role;

#[cfg(test)]
mod tests;

pub use coverage::{missing, missing_bounded};
pub use index::Index;
pub use policy_rule::{PolicyRule, compact};

use super::{Attributes, Authorizer, Evaluation, UserRules};
use crate::authorization::Decision;
use arc_swap::ArcSwapOption;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use pintle_context::{Sensitivity, Step};
use pintle_identity::{ANONYMOUS, User, service_account};
use pintle_meta::{Status, Str};
use pintle_resources::CachedResource;
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::WatchCache;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// API group of roles and bindings.
pub const GROUP: &str = "rbac.authorization.k8s.io";

/// How long a rejection or a write waits until the index has a revision. Only a failure of storage takes that
/// long: a busy machine must not deny a right that was just granted.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long requests wait for the first index.
const LOAD_TIMEOUT: Duration = Duration::from_secs(5);

/// All roles and bindings. Clones share them.
#[derive(Clone, Debug)]
pub struct Rbac(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// ClusterRoles, Roles, ClusterRoleBindings and RoleBindings.
    resources: [CachedResource; 4],
    /// `None` until all roles and bindings were read.
    index: ArcSwapOption<Index>,
    /// Gets each index after `index`, for those who wait for one.
    published: watch::Sender<Option<Arc<Index>>>,
    /// Newest revision that somebody waits for.
    wanted: watch::Sender<Revision>,
    /// The index, once it is loaded, has every write that completed before this time.
    complete_at: Mutex<Instant>,
}

/// The index could not catch up with storage in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotCurrent;

/// Clients repeat the request.
impl From<NotCurrent> for Status {
    fn from(_: NotCurrent) -> Status {
        Status::too_many_requests("roles and role bindings are not up to date yet", 1)
    }
}

impl Rbac {
    /// Roles and bindings of a cluster. [`run_informers`](Self::run_informers) has to run.
    pub fn new(cache: &WatchCache) -> Rbac {
        let resource = |plural| CachedResource::new(cache, GROUP, plural);
        Rbac(Arc::new(Shared {
            resources: ["clusterroles", "roles", "clusterrolebindings", "rolebindings"].map(resource),
            index: ArcSwapOption::empty(),
            published: watch::Sender::new(None),
            wanted: watch::Sender::new(Revision::default()),
            complete_at: Mutex::new(Instant::now()),
        }))
    }

    /// The current index. Waits until it is loaded.
    ///
    /// # Errors
    /// If that takes too long.
    pub async fn index(&self) -> Result<Arc<Index>, NotCurrent> {
        if let Some(index) = self.0.index.load_full() {
            return Ok(index);
        }
        self.wait_for(LOAD_TIMEOUT, |_| true).await
    }

    /// An index with every write that completed before the call.
    ///
    /// # Errors
    /// If storage or the watch cache doesn't respond in time.
    pub async fn latest(&self) -> Result<Arc<Index>, NotCurrent> {
        let current = timeout(CATCH_UP_TIMEOUT, self.0.resources[0].view().current_revision()).await;
        let revision = match current {
            Ok(Ok(revision)) => revision,
            Ok(Err(error)) => {
                tracing::debug!(%error, "reading the revision of roles and role bindings failed");
                return Err(NotCurrent);
            }
            Err(_late) => return Err(NotCurrent),
        };

        self.reach(revision).await
    }

    /// Waits until the index has a write of a role or binding, so that the client who made it sees its
    /// effect. Returns at once for other resources.
    pub async fn wrote(&self, resource: &Resource, revision: Revision) {
        // All resources of this group are in the index.
        if resource.group != GROUP || resource.is_custom() {
            return;
        }

        if self.reach(revision).await.is_err() {
            tracing::debug!(%revision, "roles and role bindings are behind a write; responding without them");
        }
    }

    async fn decide(&self, index: &Index, attributes: &Attributes<'_>) -> Evaluation {
        let (evaluation, allowed_by) = index.decide(attributes).await;
        if let Some(allowed_by) = allowed_by {
            let shared = Arc::clone(&self.0);
            let is_unchanged =
                move || shared.index.load().as_deref().is_some_and(|index| allowed_by.is_in(index));
            attributes.limit_validity(|validity| validity.require(is_unchanged));
        }
        evaluation
    }

    /// An index that is complete up to `revision`.
    async fn reach(&self, revision: Revision) -> Result<Arc<Index>, NotCurrent> {
        let has_revision = |index: &Arc<Index>| index.revision >= revision;
        if let Some(index) = self.0.index.load_full()
            && has_revision(&index)
        {
            return Ok(index);
        }

        self.0.wanted.send_if_modified(|wanted| {
            let is_newer = *wanted < revision;
            *wanted = revision.max(*wanted);
            is_newer
        });
        self.wait_for(CATCH_UP_TIMEOUT, has_revision).await
    }

    async fn wait_for(
        &self,
        limit: Duration,
        is_enough: impl Fn(&Arc<Index>) -> bool,
    ) -> Result<Arc<Index>, NotCurrent> {
        let mut indexes = self.0.published.subscribe();
        let changed = indexes.wait_for(|index| index.as_ref().is_some_and(&is_enough));

        match timeout(limit, changed).await {
            Ok(Ok(index)) => index.clone().ok_or(NotCurrent),
            Ok(Err(_)) | Err(_) => Err(NotCurrent),
        }
    }
}

impl Authorizer for Rbac {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        Box::pin(async move {
            // Unlike `index`, this counts no reference.
            if let Some(index) = &*self.0.index.load() {
                return self.decide(index, attributes).await;
            }

            match self.index().await {
                Ok(index) => self.decide(&index, attributes).await,
                Err(NotCurrent) => Evaluation::loading("roles and role bindings are not loaded yet"),
            }
        })
    }

    fn explain(&self, attributes: &Attributes<'_>, evaluation: &Evaluation, step: &mut Step<'_>) -> bool {
        let index = self.0.index.load_full();
        index.is_some_and(|index| explain(&index, attributes, evaluation, step))
    }

    fn catch_up<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, bool> {
        Box::pin(async move { self.latest().await.is_ok() })
    }

    fn rules<'a>(&'a self, user: &'a User, namespace: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(async move {
            // A right that was just granted must not be missing.
            let index = match self.latest().await {
                Ok(index) => Ok(index),
                Err(NotCurrent) => self.index().await,
            };

            match index {
                Ok(index) => {
                    let grants = index.grants(user, namespace);
                    UserRules { rules: grants.listed_rules(), errors: grants.errors(), is_incomplete: false }
                }
                Err(NotCurrent) => UserRules::incomplete("roles and role bindings are not loaded yet"),
            }
        })
    }
}

/// RBAC in the trace of a request: the binding and the rule that allow it, or the rule that is missing.
///
/// Returns whether the notes replace the reason of `evaluation`.
fn explain(index: &Index, attributes: &Attributes<'_>, evaluation: &Evaluation, step: &mut Step<'_>) -> bool {
    if evaluation.decision == Decision::NoOpinion {
        step.note(
            Sensitivity::None,
            format_args!("missing: a binding to a role with {}", rule_for(attributes)),
        );
        if let Some(commands) = commands(attributes) {
            for command in commands {
                step.note(Sensitivity::None, format_args!("to allow it: {command}"));
            }
        }
        return false;
    }

    if !evaluation.is_allowed_by_rbac {
        return false;
    }

    match index.grant(attributes) {
        Some(grant) => {
            step.note(Sensitivity::Object(grant.binding), format_args!("binding: {}", grant.description));
            step.note(Sensitivity::Object(grant.role), format_args!("rule: {}", grant.rule));
        }
        None => step.note(Sensitivity::None, "by a binding that has just changed"),
    }
    true
}

/// A rule that allows the request, for all names.
fn rule_for(attributes: &Attributes<'_>) -> PolicyRule {
    let one = |text: &str| vec![Str::from(text)];
    let rule = PolicyRule { verbs: one(attributes.verb), ..PolicyRule::default() };

    if !attributes.is_resource {
        return PolicyRule { non_resource_urls: one(attributes.path), ..rule };
    }
    PolicyRule { api_groups: one(attributes.group), resources: one(&attributes.combined_resource()), ..rule }
}

/// Commands that create the missing role and binding. Clients choose the words, so there are none if a shell
/// or kubectl could take one for more than a name, and none for anonymous users.
fn commands(attributes: &Attributes<'_>) -> Option<[String; 2]> {
    let Attributes { verb, namespace, user, .. } = *attributes;
    let (target_flag, target) = if attributes.is_resource {
        ("resource", attributes.qualified_resource())
    } else {
        ("non-resource-url", attributes.path.to_owned())
    };

    let is_plain = |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/@".contains(c));
    if user.name == ANONYMOUS || ![verb, namespace, &user.name, &target].into_iter().all(is_plain) {
        return None;
    }
    // In `secrets//NAME`, the name counts as a subresource. No role helps, and that of the command would show the name.
    if attributes.path.contains("//") {
        return None;
    }
    // The name of the role begins with the verb, and must not look like a flag.
    if !verb.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return None;
    }

    let subject = match service_account::split_user_name(&user.name) {
        Some((namespace, name)) => format!("--serviceaccount={namespace}:{name}"),
        None => format!("--user={}", user.name),
    };
    let (kind, scope) = if namespace.is_empty() {
        ("clusterrole", String::new())
    } else {
        ("role", format!(" --namespace={namespace}"))
    };
    let name = format!("{verb}-{}", target.trim_matches('/').replace('/', "-"));

    Some([
        format!("kubectl create {kind} {name}{scope} --verb={verb} --{target_flag}={target}"),
        format!("kubectl create {kind}binding {name}{scope} --{kind}={name} {subject}"),
    ])
}
