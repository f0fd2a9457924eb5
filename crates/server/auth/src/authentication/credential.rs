//! The credential of a watch, which is checked again while the watch is open. Only the authenticator that has accepted
//! it is asked. If another would accept it instead, the client learns that when it reconnects.

use super::TokenError;
use super::rejection::loggable;
use super::token::{AcceptedToken, CacheKey};
use crate::validity::Validity;
use pintle_identity::{ClientCertificate, User};
use pintle_sources::Sources;
use pintle_tls::{InvalidCertificate, ServerTls};
use std::sync::Arc;

/// Credential that was valid when a watch began.
#[derive(Debug)]
pub(crate) enum Credential {
    Certificate(AcceptedCertificate),
    Token(AcceptedToken),
}

/// Equal for the watches that can share the checks of their credential.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CredentialKey {
    /// The address of a connection's certificate. It is unique while a [`Credential`] holds the certificate.
    Certificate(usize, Holder),
    Token(CacheKey),
}

/// Certificate of a connection, and the CA bundles that verify it.
#[derive(Clone, Debug)]
pub(crate) struct AcceptedCertificate {
    pub(super) certificate: Arc<ClientCertificate>,
    pub(super) tls: ServerTls,
    pub(super) holder: Holder,
}

/// Whose certificate it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    /// `reads_uid` is the state of the feature gate `AllowParsingUserUIDFromCertAuth`.
    User {
        reads_uid: bool,
    },
    FrontProxy,
}

/// What a credential is worth now.
#[derive(Debug)]
pub(crate) enum CredentialState {
    /// Only a token has a user here: that of a certificate can't change.
    Valid(Option<Arc<User>>, Validity),
    /// The reason has no part of a token.
    Invalid(String),
    /// The check has failed, and should not be repeated within this validity.
    Unknown(Validity),
}

impl Credential {
    pub(crate) fn key(&self) -> CredentialKey {
        match self {
            Credential::Certificate(accepted) => {
                CredentialKey::Certificate(Arc::as_ptr(&accepted.certificate).addr(), accepted.holder)
            }
            Credential::Token(accepted) => CredentialKey::Token(accepted.key),
        }
    }

    /// The user that a token had when it was accepted.
    pub(crate) fn token_user(&self) -> Option<&Arc<User>> {
        match self {
            Credential::Certificate(_) => None,
            Credential::Token(accepted) => Some(&accepted.found.user),
        }
    }

    /// Validity of the decision that has accepted it.
    pub(crate) fn validity(&self) -> Validity {
        match self {
            Credential::Certificate(accepted) => accepted.validity(),
            Credential::Token(accepted) => accepted.found.validity.clone(),
        }
    }

    pub(crate) async fn recheck(&self) -> CredentialState {
        match self {
            Credential::Certificate(accepted) => match accepted.verify() {
                Ok(()) => CredentialState::Valid(None, accepted.validity()),
                Err(invalid) => CredentialState::Invalid(loggable(&invalid, [])),
            },
            Credential::Token(accepted) => match accepted.recheck().await {
                Ok(found) => CredentialState::Valid(Some(found.user), found.validity),
                Err(TokenError::Failed { retry_after, .. }) => {
                    CredentialState::Unknown(Validity::lasting(retry_after))
                }
                Err(invalid) => CredentialState::Invalid(loggable(&invalid, [accepted.token()])),
            },
        }
    }
}

impl AcceptedCertificate {
    /// The connection remembers the result until the CA bundle is reloaded or the chain expires.
    fn verify(&self) -> Result<(), InvalidCertificate> {
        let now = Sources.since_epoch();
        match self.holder {
            Holder::User { reads_uid } => {
                self.certificate.user(self.tls.authorities().as_ref(), now, reads_uid).map(drop)
            }
            Holder::FrontProxy => {
                self.certificate.common_name(self.tls.proxy_authorities().as_ref(), now).map(drop)
            }
        }
    }

    fn validity(&self) -> Validity {
        let accepted = self.clone();
        let mut validity = Validity::default();
        validity.require(move || accepted.verify().is_ok());
        validity
    }
}
