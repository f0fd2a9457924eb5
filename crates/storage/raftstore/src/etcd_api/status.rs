//! gRPC status of errors, with etcd's codes and texts (api/v3rpc/rpctypes/error.go). Clients match on both.

pub(super) mod failover;

use crate::node::NodeError;
use crate::state_machine::auth::AuthError;
use pintle_storage::{Error, Reason};
use std::sync::Arc;
use tonic::{Code, Status};

impl From<NodeError> for Status {
    fn from(error: NodeError) -> Status {
        caused_by(Status::new(code(&error), error.to_string()), error)
    }
}

/// Keeps the error with its status, for [`failover`]. It is not sent to the client.
fn caused_by(mut status: Status, error: NodeError) -> Status {
    status.set_source(Arc::new(error));
    status
}

fn code(error: &NodeError) -> Code {
    match error {
        NodeError::Storage(error) => storage_code(error),
        NodeError::KeyNotFound
        | NodeError::ValueProvided
        | NodeError::LeaseProvided
        | NodeError::InvalidSortOption
        | NodeError::BadUrls => Code::InvalidArgument,
        NodeError::UnsupportedByRangeStream(_) => Code::Unimplemented,
        NodeError::Unhealthy => Code::Unavailable,
        NodeError::MemberNotFound => Code::NotFound,
        NodeError::MemberNotLearner
        | NodeError::LearnerNotReady
        | NodeError::PeerUrlExists
        | NodeError::NotEnoughMembers
        | NodeError::NewMembersForbidden(_)
        | NodeError::TooManyLearners
        | NodeError::NotServing
        | NodeError::RemovedTenantInUse
        | NodeError::AlarmNotForClients
        | NodeError::BadLeaderTransferee => Code::FailedPrecondition,
        NodeError::AtLimit { error, .. } => code(error),
        NodeError::Damaged(_) => Code::DataLoss,
        NodeError::Auth(error) => auth_code(*error),
    }
}

fn auth_code(error: AuthError) -> Code {
    match error {
        AuthError::PermissionDenied => Code::PermissionDenied,
        AuthError::InvalidToken => Code::Unauthenticated,
        AuthError::NoPasswordUser | AuthError::PasswordTooLong => Code::Unknown,
        AuthError::TooManyUsers | AuthError::TooManyLeases => Code::ResourceExhausted,
        AuthError::UserEmpty
        | AuthError::RoleEmpty
        | AuthError::WrongPassword
        | AuthError::PermissionNotGiven
        | AuthError::InvalidManagement
        | AuthError::InvalidTenant => Code::InvalidArgument,
        _ => Code::FailedPrecondition,
    }
}

fn storage_code(error: &Error) -> Code {
    match error {
        Error::NotApplied(Reason::TooManyRequests) | Error::NoSpace => Code::ResourceExhausted,
        Error::NotApplied(Reason::Corrupt) => Code::DataLoss,
        Error::NotApplied(_) | Error::Unknown(_) | Error::LeaderLost => Code::Unavailable,
        Error::Compacted { .. } | Error::FutureRevision | Error::LeaseTtlTooLarge => Code::OutOfRange,
        Error::TooLarge | Error::TooManyOps | Error::DuplicateKey | Error::EmptyKey => Code::InvalidArgument,
        Error::LeaseNotFound => Code::NotFound,
        Error::LeaseExists => Code::FailedPrecondition,
    }
}
