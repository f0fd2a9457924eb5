//! One check of a credential, or of the right of a watch. It asks what a new request would ask.

use super::Grant;
use super::table::CheckId;
use crate::authentication::{Credential, CredentialState};
use crate::authorization::impersonation::Impersonation;
use crate::authorization::{Attributes, Authorization, Decision};
use crate::validity::{DecisionInputs, Generation, Validity};
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use pintle_context::RequestInfo;
use pintle_identity::User;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The two are separate, so that a webhook authorizer that hangs does not keep the watches of an expired token open.
#[derive(Clone)]
pub(super) enum Check {
    Credential(Arc<Login>),
    Right(Arc<Watch>),
}

/// A credential, which all of its watches share.
pub(super) struct Login {
    pub(super) id: CheckId,
    pub(super) credential: Arc<Credential>,
    /// The user that a token had at its last check. For example, a webhook can take a group from it.
    token_user: Option<Mutex<Arc<User>>>,
    user_generation: Generation,
}

/// An open watch.
pub(super) struct Watch {
    pub(super) id: CheckId,
    /// `None` for an anonymous client.
    pub(super) login: Option<Arc<Login>>,
    /// The user at the start of the watch, before any impersonation.
    pub(super) client: Arc<User>,
    impersonation: Option<Arc<Impersonation>>,
    pub(super) info: RequestInfo,
    has_ended: AtomicBool,
    /// Waits for the end.
    pub(super) task: AtomicWaker,
}

/// Result of a check.
#[derive(Debug)]
pub(super) enum Outcome {
    Allowed(Validity),
    /// The token is valid, but the rights of its watches have to be checked for its new user.
    AllowedAsOtherUser(Validity),
    Denied(Denial),
    /// The check is repeated when this validity has ended.
    Failed(Validity),
}

/// What a watch has lost.
#[derive(Debug)]
pub(super) enum Denial {
    /// With the reason of the authenticator.
    Credential(String),
    Impersonation,
    Authorization,
}

impl Check {
    pub(super) fn id(&self) -> CheckId {
        match self {
            Check::Credential(login) => login.id,
            Check::Right(watch) => watch.id,
        }
    }

    pub(super) fn watch(&self) -> Option<&Arc<Watch>> {
        match self {
            Check::Credential(_) => None,
            Check::Right(watch) => Some(watch),
        }
    }

    pub(super) async fn run(&self, authorization: &Authorization) -> Outcome {
        match self {
            Check::Credential(login) => login.check().await,
            Check::Right(watch) => watch.check(authorization).await,
        }
    }
}

impl Login {
    pub(super) fn new(id: CheckId, credential: Arc<Credential>) -> Login {
        let token_user = credential.token_user().cloned().map(Mutex::new);
        Login { id, credential, token_user, user_generation: Generation::default() }
    }

    /// The user of a token. `validity` ends when that changes.
    pub(super) fn token_user(&self, validity: &mut Validity) -> Option<Arc<User>> {
        let user = self.token_user.as_ref()?;
        validity.require_generation(&self.user_generation);
        Some(Arc::clone(&user.lock()))
    }

    async fn check(&self) -> Outcome {
        match self.credential.recheck().await {
            CredentialState::Valid(user, validity) => {
                let has_changed = user.is_some_and(|user| self.replace_user(user));
                if has_changed { Outcome::AllowedAsOtherUser(validity) } else { Outcome::Allowed(validity) }
            }
            CredentialState::Invalid(reason) => Outcome::Denied(Denial::Credential(reason)),
            CredentialState::Unknown(validity) => Outcome::Failed(validity),
        }
    }

    /// Returns whether the user differs from the last one.
    fn replace_user(&self, user: Arc<User>) -> bool {
        let Some(last) = &self.token_user else { return false };
        if *last.lock() == user {
            return false;
        }

        *last.lock() = user;
        self.user_generation.advance();
        true
    }
}

impl Watch {
    pub(super) fn new(id: CheckId, grant: &Grant, login: Option<Arc<Login>>, info: RequestInfo) -> Watch {
        Watch {
            id,
            login,
            client: Arc::clone(&grant.client),
            impersonation: grant.impersonation.clone(),
            info,
            has_ended: AtomicBool::new(false),
            task: AtomicWaker::new(),
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Acquire)
    }

    pub(super) fn end(&self) {
        self.has_ended.store(true, Ordering::Release);
        self.task.wake();
    }

    /// Name of the user as whom the client acts, if it impersonates one.
    pub(super) fn impersonated(&self) -> Option<&str> {
        self.impersonation.as_ref().map(|impersonation| impersonation.wanted.name.as_str())
    }

    async fn check(&self, authorization: &Authorization) -> Outcome {
        let inputs = DecisionInputs::of_recheck();
        match self.denial(authorization, &inputs).await {
            None => Outcome::Allowed(inputs.validity()),
            // The authorizer that has failed might have allowed it, whatever its failure policy says.
            Some(_) if inputs.has_failed() => Outcome::Failed(inputs.validity_of_failure()),
            Some(denial) => Outcome::Denied(denial),
        }
    }

    async fn denial(&self, authorization: &Authorization, inputs: &DecisionInputs) -> Option<Denial> {
        let token_user =
            self.login.as_ref().and_then(|login| inputs.limit(|validity| login.token_user(validity)));
        let client = token_user.as_ref().unwrap_or(&self.client);
        let request = Attributes { inputs: Some(inputs), ..Attributes::of_request(client, &self.info) };

        let evaluation = match &self.impersonation {
            None => authorization.evaluate_for_user(&request).await,
            Some(impersonation) => {
                let Some(user) = Box::pin(impersonation.recheck(authorization, &request)).await else {
                    return Some(Denial::Impersonation);
                };
                authorization.evaluate_for_user(&Attributes { user: &user, ..request }).await
            }
        };
        if evaluation.decision == Decision::Allow { None } else { Some(Denial::Authorization) }
    }
}
