//! Counts the decisions of each configured authorizer.
//!
//! Upstream: authorization/metrics.InstrumentedAuthorizer

use super::{Attributes, Authorizer, ConfiguredAuthorizer, Decision, Evaluation, UserRules};
use futures_util::future::BoxFuture;
use metrics::{Counter, counter};
use pintle_context::Step;
use pintle_identity::User;
use std::sync::Arc;

/// An authorizer with the series of its entry in the configuration.
#[derive(Debug)]
pub(super) struct Counted {
    authorizer: Arc<dyn Authorizer>,
    allowed: Counter,
    denied: Counter,
}

impl Counted {
    pub(super) fn new(configured: &ConfiguredAuthorizer, authorizer: Arc<dyn Authorizer>) -> Counted {
        let name = match configured {
            // A configuration file must use this name, too. Upstream: authorizer.GetNameForAuthorizerMode
            ConfiguredAuthorizer::BuiltIn(mode) => mode.name().to_lowercase(),
            ConfiguredAuthorizer::Webhook(config) => config.name.clone(),
        };
        let series = |decision: &'static str| {
            counter!(
                "apiserver_authorization_decisions_total",
                "decision" => decision,
                "name" => name.clone(),
                "type" => configured.mode().name(),
            )
        };
        Counted { authorizer, allowed: series("allowed"), denied: series("denied") }
    }
}

impl Authorizer for Counted {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        self.authorizer.authorize(attributes)
    }

    fn record(&self, decision: Decision) {
        match decision {
            Decision::Allow => self.allowed.increment(1),
            Decision::Deny => self.denied.increment(1),
            Decision::NoOpinion => {}
        }
    }

    fn rules<'a>(&'a self, user: &'a User, namespace: &'a str) -> BoxFuture<'a, UserRules> {
        self.authorizer.rules(user, namespace)
    }

    fn catch_up<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, bool> {
        self.authorizer.catch_up(attributes)
    }

    fn explain(&self, attributes: &Attributes<'_>, evaluation: &Evaluation, step: &mut Step<'_>) -> bool {
        self.authorizer.explain(attributes, evaluation, step)
    }
}
