//! Why a request to a member has failed. Commands choose their hints by the variant, never by the text.
//!
//! etcd's protocol tells most errors apart only by their messages. This file is the one place where `ctl` reads them.

use pintle_raftstore::node::NodeError;
use pintle_storage::dial::{CONNECTION_HELP, error_chain};
use std::collections::BTreeSet;
use std::error::Error as _;
use std::time::Duration;
use tonic::Status;

/// Error of a request to one member.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    /// The connection can't be opened, or has failed.
    #[error("{0}")]
    Connection(String),
    /// The member has not responded in time.
    #[error("no response within {0:?}; increase --command-timeout")]
    Timeout(Duration),
    /// The member has rejected a change of the membership.
    #[error(transparent)]
    Membership(NodeError),
    /// The user lacks a permission.
    #[error("etcdserver: permission denied")]
    Denied,
    /// Authentication is enabled, and the client has no user.
    #[error("etcdserver: user name is empty")]
    NoUser,
    /// The name or the password is wrong.
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    WrongPassword,
    /// Authentication can't be enabled before the user `root` has its role.
    #[error("etcdserver: root user does not have root role")]
    RootWithoutRole,
    /// The member can't serve the request. Its text is meant for etcd's Go client, and does not say why.
    #[error("{0}")]
    NotServing(String),
    /// Storage is full. Pintle's message says why.
    #[error("{0}")]
    NoSpace(String),
    /// The member has sent another error, or a response that the command can't accept.
    #[error("{0}")]
    Response(String),
}

impl RequestError {
    /// What the user can do about it.
    pub(super) fn help(&self) -> Option<&'static str> {
        match self {
            RequestError::Connection(_) => Some(CONNECTION_HELP),
            RequestError::Membership(error) => membership_help(error),
            RequestError::Denied => {
                Some("`pintle ctl user get NAME --detail` shows the permissions of a user")
            }
            RequestError::NoUser => {
                Some("set --user, or --cert and --key if the member has --client-cert-auth")
            }
            RequestError::WrongPassword => Some("check --user and --password"),
            RequestError::NotServing(_) => Some(
                "the member is a learner, is starting, lags, or has no leader; `pintle ctl endpoint status --cluster` \
                 shows which members can serve",
            ),
            RequestError::Timeout(_)
            | RequestError::RootWithoutRole
            | RequestError::NoSpace(_)
            | RequestError::Response(_) => None,
        }
    }
}

impl From<Status> for RequestError {
    fn from(status: Status) -> RequestError {
        // Errors that a member has sent have no source.
        if let Some(cause) = status.source() {
            return RequestError::Connection(error_chain(cause));
        }

        for error in [
            RequestError::Denied,
            RequestError::NoUser,
            RequestError::WrongPassword,
            RequestError::RootWithoutRole,
        ] {
            if status.message() == error.to_string() {
                return error;
            }
        }
        if status.message().starts_with(&pintle_storage::Error::NoSpace.to_string()) {
            return RequestError::NoSpace(status.message().to_owned());
        }
        if status.message() == NodeError::NotServing.to_string()
            || status.message() == "there is no connection available"
        {
            return RequestError::NotServing(status.message().to_owned());
        }
        match NodeError::from_membership_message(status.message()) {
            Some(error) => RequestError::Membership(error),
            None => RequestError::Response(status.message().to_owned()),
        }
    }
}

/// Adds the advice for the errors of several members to `problem`. The same advice is given only once.
pub(super) fn with_advice(problem: &str, errors: &[RequestError]) -> String {
    let advice: BTreeSet<&str> = errors.iter().filter_map(RequestError::help).collect();

    let mut text = problem.to_owned();
    for help in advice {
        text.push_str(&format!("\nhelp: {help}"));
    }
    text
}

fn membership_help(error: &NodeError) -> Option<&'static str> {
    Some(match error {
        NodeError::NotEnoughMembers => {
            "start the stopped members or remove one of them first; `pintle ctl endpoint health --cluster` \
             shows them"
        }
        NodeError::LearnerNotReady => "wait until the learner has caught up, and retry",
        NodeError::TooManyLearners => "promote or remove the existing learner first",
        NodeError::MemberNotFound => "`pintle ctl member list` shows the member IDs",
        NodeError::PeerUrlExists => "`pintle ctl member list` shows the peer URLs in use",
        NodeError::BadUrls => "a valid URL is http://10.0.0.4:2380",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::dial::TransportError;

    #[test]
    fn rejected_membership_change_has_its_type_and_keeps_its_text() {
        let error = RequestError::from(Status::not_found("etcdserver: member not found"));

        assert!(matches!(error, RequestError::Membership(NodeError::MemberNotFound)), "{error:?}");
        assert_eq!(error.to_string(), "etcdserver: member not found");
    }

    #[test]
    fn only_local_errors_are_errors_of_the_connection() {
        let local = Status::from_error(Box::new(TransportError::StreamEnded));
        let sent = Status::unavailable("etcdserver: request timed out, possibly due to connection lost");

        assert!(matches!(RequestError::from(local), RequestError::Connection(_)));
        assert!(matches!(RequestError::from(sent), RequestError::Response(_)));
    }
}
