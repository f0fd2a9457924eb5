//! Errors of calls: converts etcd's error texts (`rpctypes`), gRPC codes and transport errors to [`Error`]. A write
//! counts as unknown unless it certainly had no effect.

use std::error::Error as _;
use std::sync::OnceLock;

use tonic::{Code, Status};

use super::messages::MalformedResponse;
use crate::dial::{TransportError, error_chain};
use crate::{Error, Reason, Revision};

/// Effect of a call on the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// None, so it can be repeated.
    Read,
    /// It may change the store.
    Write,
}

/// Failed call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CallError {
    pub(super) error: Error,
    /// The response exceeds the message limit.
    pub(super) response_too_large: bool,
    /// The member did not see the request.
    pub(super) not_sent: bool,
    /// The member does not implement the method.
    pub(super) unimplemented: bool,
    /// Likely to pass soon, such as a missing leader or connection.
    pub(super) transient: bool,
}

impl CallError {
    /// Error that is likely to pass soon.
    pub(super) fn transient(error: Error) -> CallError {
        CallError { transient: true, ..CallError::from(error) }
    }

    /// Error of one request on a stream that has ended with `failure`, or is still open.
    pub(super) fn on_stream(error: Error, failure: &OnceLock<CallError>) -> CallError {
        match failure.get() {
            Some(failure) => CallError { error, ..failure.clone() },
            None => CallError::from(error),
        }
    }
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        CallError {
            error,
            response_too_large: false,
            not_sent: false,
            unimplemented: false,
            transient: false,
        }
    }
}

impl From<CallError> for Error {
    fn from(failed: CallError) -> Error {
        failed.error
    }
}

impl Effect {
    pub(super) fn call_error(self, status: &Status) -> CallError {
        let response_too_large = status.code() == Code::OutOfRange && status.message().starts_with(DECODING);
        let not_sent = was_not_sent(status);
        // Errors of members have no source.
        let is_local = status.source().is_some();
        let error = if not_sent {
            Error::NotApplied(unavailable(status))
        } else if is_local {
            self.uncertain(unavailable(status))
        } else {
            self.error_for(status)
        };

        CallError {
            error,
            response_too_large,
            not_sent,
            unimplemented: status.code() == Code::Unimplemented,
            transient: is_local || status.code() == Code::Unavailable || status.message() == PROPOSAL_DROPPED,
        }
    }

    pub(super) fn malformed(self, response: MalformedResponse) -> Error {
        self.uncertain(Reason::Unavailable(response.to_string().into()))
    }

    /// Error after which a write may have been applied.
    pub(super) fn uncertain(self, reason: Reason) -> Error {
        match self {
            Effect::Read => Error::NotApplied(reason),
            Effect::Write => Error::Unknown(reason),
        }
    }

    fn error_for(self, status: &Status) -> Error {
        if let Some(error) = certain_error(status.message()) {
            return error;
        }
        if let Some(reason) = uncertain_reason(status.message()) {
            return self.uncertain(reason);
        }

        let reason = unavailable(status);
        match status.code() {
            // etcd rejects writes above the quota before it proposes them, but the write that exceeds it is applied.
            _ if status.message() == NO_SPACE => match self {
                Effect::Read => Error::NoSpace,
                Effect::Write => Error::Unknown(reason),
            },
            // The member rejects requests above its message limit without reading them.
            Code::ResourceExhausted if status.message().starts_with(RECEIVED_TOO_LARGE) => Error::TooLarge,
            // These are returned before a request is proposed.
            Code::InvalidArgument
            | Code::NotFound
            | Code::AlreadyExists
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::FailedPrecondition
            | Code::Unimplemented => Error::NotApplied(reason),
            _ => self.uncertain(reason),
        }
    }
}

/// Start of tonic's error for a response above the message limit.
const DECODING: &str = "Error, decoded message length too large";

/// Start of grpc-go's error for a request above the member's message limit.
const RECEIVED_TOO_LARGE: &str = "grpc: received message larger than max";

/// Raft's error during a leadership transfer.
const PROPOSAL_DROPPED: &str = "raft proposal dropped";

const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

/// Errors after which the request certainly had no effect.
fn certain_error(text: &str) -> Option<Error> {
    Some(match text {
        "etcdserver: key is not provided" => Error::EmptyKey,
        "etcdserver: too many operations in txn request" => Error::TooManyOps,
        "etcdserver: duplicate key given in txn request" => Error::DuplicateKey,
        // Only watches get the compacted revision.
        "etcdserver: mvcc: required revision has been compacted" => {
            Error::Compacted { revision: Revision::ZERO }
        }
        "etcdserver: mvcc: required revision is a future revision" => Error::FutureRevision,
        "etcdserver: requested lease not found" => Error::LeaseNotFound,
        "etcdserver: lease already exists" => Error::LeaseExists,
        "etcdserver: too large lease TTL" => Error::LeaseTtlTooLarge,
        "etcdserver: request is too large" => Error::TooLarge,
        // Rejected before the proposal.
        "etcdserver: too many requests" => Error::NotApplied(Reason::TooManyRequests),
        "etcdserver: no leader" | "etcdserver: not leader" => Error::NotApplied(Reason::NoLeader),
        "pintle: the member is starting" => Error::NotApplied(Reason::NoLeader),
        // It ends a stream, and says why the member can't serve that.
        _ if text.starts_with("pintle: the member ") => Error::NotApplied(Reason::Unavailable(text.into())),
        // Dropped by Raft, during a leadership transfer or with too many uncommitted entries.
        PROPOSAL_DROPPED => Error::NotApplied(Reason::Unavailable(text.into())),
        "pintle: the tenant has too many leases" => Error::NotApplied(Reason::Unavailable(text.into())),
        // Not supported by this member.
        "etcdserver: not capable" | "etcdserver: rpc not supported for learner" => {
            Error::NotApplied(Reason::Unavailable(text.into()))
        }
        "etcdserver: unhealthy cluster" => Error::NotApplied(Reason::Unhealthy),
        "etcdserver: corrupt cluster" => Error::NotApplied(Reason::Corrupt),
        _ => return None,
    })
}

/// Errors after which the request may have been proposed.
fn uncertain_reason(text: &str) -> Option<Reason> {
    Some(match text {
        "etcdserver: leader changed" => Reason::LeaderChanged,
        "etcdserver: server stopped" => Reason::Stopped,
        "etcdserver: request timed out"
        | "etcdserver: request timed out, waiting for the applied index took too long" => Reason::TimedOut,
        "etcdserver: request timed out, possibly due to previous leader failure" => {
            Reason::TimedOutByLeaderFailure
        }
        "etcdserver: request timed out, possibly due to connection lost" => Reason::TimedOutByConnectionLoss,
        _ => return None,
    })
}

/// Replaces the compacted revision, which etcd does not return, by the lowest possible one after the requested.
pub(super) fn compacted_above(error: Error, requested: Revision) -> Error {
    match error {
        Error::Compacted { .. } => Error::Compacted { revision: requested.next() },
        error => error,
    }
}

fn was_not_sent(status: &Status) -> bool {
    let transport = status.source().and_then(|source| source.downcast_ref::<TransportError>());
    matches!(transport, Some(TransportError::NotSent(_) | TransportError::NotStarted))
}

/// Reason with the transport's error, the member's message, or the code if there is neither.
fn unavailable(status: &Status) -> Reason {
    let text = match (status.source(), status.message()) {
        (Some(source), _) => error_chain(source),
        (None, "") => status.code().description().to_owned(),
        (None, message) => message.to_owned(),
    };
    reason_of(&text)
}

/// Reason for a message that no other variant stands for.
pub(super) fn reason_of(message: &str) -> Reason {
    const DENIALS: [&str; 3] = [
        "etcdserver: permission denied",
        "etcdserver: user name is empty",
        "etcdserver: user name not found",
    ];
    // A rejected watch has the gRPC code before the text.
    let is_denial = DENIALS.iter().any(|end| message.ends_with(end));
    if is_denial { Reason::Denied(message.into()) } else { Reason::Unavailable(message.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_and_write_errors(code: Code, text: &str) -> (Error, Error) {
        let status = Status::new(code, text);
        (Effect::Read.call_error(&status).error, Effect::Write.call_error(&status).error)
    }

    #[test]
    fn error_texts_round_trip() {
        let cases = [
            (Code::InvalidArgument, Error::EmptyKey),
            (Code::InvalidArgument, Error::TooManyOps),
            (Code::InvalidArgument, Error::DuplicateKey),
            (Code::OutOfRange, Error::Compacted { revision: Revision::ZERO }),
            (Code::OutOfRange, Error::FutureRevision),
            (Code::NotFound, Error::LeaseNotFound),
            (Code::FailedPrecondition, Error::LeaseExists),
            (Code::OutOfRange, Error::LeaseTtlTooLarge),
            (Code::InvalidArgument, Error::TooLarge),
            (Code::ResourceExhausted, Error::NotApplied(Reason::TooManyRequests)),
            (Code::Unavailable, Error::NotApplied(Reason::NoLeader)),
            (Code::Unavailable, Error::NotApplied(Reason::Unhealthy)),
            (Code::DataLoss, Error::NotApplied(Reason::Corrupt)),
        ];

        for (code, error) in cases {
            assert_eq!(read_and_write_errors(code, &error.to_string()), (error.clone(), error));
        }
    }

    #[test]
    fn interrupted_write_is_unknown_and_read_is_not_applied() {
        let reasons = [
            Reason::LeaderChanged,
            Reason::Stopped,
            Reason::TimedOut,
            Reason::TimedOutByLeaderFailure,
            Reason::TimedOutByConnectionLoss,
            Reason::Unavailable("connection reset by peer".into()),
        ];
        for reason in reasons {
            let expected = (Error::NotApplied(reason.clone()), Error::Unknown(reason.clone()));
            assert_eq!(read_and_write_errors(Code::Unavailable, &reason.to_string()), expected);
        }

        for code in [Code::Unknown, Code::Internal, Code::Cancelled, Code::DeadlineExceeded, Code::Aborted] {
            let (read, write) = read_and_write_errors(code, "what is this");
            assert!(read.may_retry() && write.may_have_applied(), "{code:?}");
        }
    }

    #[test]
    fn write_without_space_is_unknown() {
        let text = Error::NoSpace.to_string();
        let unknown = Error::Unknown(Reason::Unavailable(text.as_str().into()));
        assert_eq!(read_and_write_errors(Code::ResourceExhausted, &text), (Error::NoSpace, unknown));
    }

    #[test]
    fn requests_rejected_before_proposal_are_not_applied() {
        let errors = [
            (Code::PermissionDenied, "etcdserver: permission denied"),
            (Code::Unauthenticated, "etcdserver: invalid auth token"),
            (Code::InvalidArgument, "etcdserver: user name is empty"),
            (Code::Unimplemented, "unknown service etcdserverpb.KV"),
            (Code::Unavailable, "etcdserver: rpc not supported for learner"),
            (Code::Unavailable, "pintle: the member does not keep up with its leader"),
            (Code::Unknown, "raft proposal dropped"),
        ];
        for (code, text) in errors {
            let error = Error::NotApplied(reason_of(text));
            assert_eq!(read_and_write_errors(code, text), (error.clone(), error));
        }
    }

    #[test]
    fn too_large_response_differs_from_too_large_request() {
        let status = Status::new(Code::OutOfRange, format!("{DECODING}: found 9 bytes"));
        let failed = Effect::Write.call_error(&status);
        assert!(failed.response_too_large && failed.error.may_have_applied());

        let request = Status::new(Code::ResourceExhausted, format!("{RECEIVED_TOO_LARGE} (9 vs. 8)"));
        assert_eq!(Effect::Write.call_error(&request).error, Error::TooLarge);

        let ambiguous = Status::new(Code::ResourceExhausted, "grpc: trying to send message larger than max");
        assert!(Effect::Write.call_error(&ambiguous).error.may_have_applied());
    }
}
