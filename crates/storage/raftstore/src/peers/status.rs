//! Conversion of peer errors from and to a gRPC status.
//!
//! A rejection means that the request had no effect, so it can be sent again. gRPC uses the same codes for its own
//! errors, which can occur after the request was processed. So these are never treated as rejections.

use crate::raft::{PeerError, Rejection};
use pintle_storage::dial::TransportError;
use std::error::Error as _;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

/// Metadata key with the ID of the leader.
const LEADER: &str = "pintle-leader";

pub(super) fn status(error: PeerError) -> Status {
    let message = error.to_string();
    match error {
        PeerError::Unreachable(why) | PeerError::ConnectionLost(why) => Status::new(Code::Unknown, why),
        PeerError::TimedOut => Status::new(Code::DeadlineExceeded, message),
        PeerError::Rejected(rejection) => match rejection {
            Rejection::NotLeader(leader) => {
                let mut status = Status::new(Code::FailedPrecondition, message);
                if let Some(leader) = leader.and_then(|id| MetadataValue::try_from(format!("{id:x}")).ok()) {
                    status.metadata_mut().insert(LEADER, leader);
                }
                status
            }
            Rejection::PermissionDenied(why) => Status::new(Code::PermissionDenied, why),
            Rejection::Unavailable(why) => Status::new(Code::Aborted, why),
            Rejection::Invalid(why) => Status::new(Code::InvalidArgument, why),
            Rejection::NoSpace => Status::new(Code::ResourceExhausted, message),
            Rejection::LeaseNotFound => Status::new(Code::NotFound, message),
        },
    }
}

pub(super) fn read(status: &Status) -> PeerError {
    let why = status.message().to_owned();

    // A status with a source was created on this side because of a connection error.
    if let Some(source) = status.source() {
        return match source.downcast_ref::<TransportError>() {
            Some(TransportError::NotSent(_)) => PeerError::Unreachable(why),
            _ => PeerError::ConnectionLost(why),
        };
    }

    let rejection = match status.code() {
        Code::FailedPrecondition => {
            let leader = status.metadata().get(LEADER).and_then(|value| value.to_str().ok());
            Rejection::NotLeader(leader.and_then(|text| u64::from_str_radix(text, 16).ok()))
        }
        Code::PermissionDenied | Code::Unimplemented => Rejection::PermissionDenied(why),
        Code::Aborted => Rejection::Unavailable(why),
        Code::InvalidArgument => Rejection::Invalid(why),
        Code::ResourceExhausted => Rejection::NoSpace,
        Code::NotFound => Rejection::LeaseNotFound,
        Code::DeadlineExceeded => return PeerError::TimedOut,
        _ => return PeerError::ConnectionLost(why),
    };

    // gRPC also returns "resource exhausted" if a response is too large, after the request was processed.
    let error = PeerError::Rejected(rejection);
    let has_own_text = matches!(
        error,
        PeerError::Rejected(Rejection::NoSpace | Rejection::LeaseNotFound | Rejection::NotLeader(_))
    );
    if has_own_text && error.to_string() != status.message() {
        return PeerError::ConnectionLost(status.message().to_owned());
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    const CODES: [Code; 16] = [
        Code::Cancelled,
        Code::Unknown,
        Code::InvalidArgument,
        Code::DeadlineExceeded,
        Code::NotFound,
        Code::AlreadyExists,
        Code::PermissionDenied,
        Code::ResourceExhausted,
        Code::FailedPrecondition,
        Code::Aborted,
        Code::OutOfRange,
        Code::Unimplemented,
        Code::Internal,
        Code::Unavailable,
        Code::DataLoss,
        Code::Unauthenticated,
    ];

    #[test]
    fn rejections_survive_the_conversion() {
        for error in [
            PeerError::Rejected(Rejection::NotLeader(Some(0xab))),
            PeerError::Rejected(Rejection::NotLeader(None)),
            PeerError::Rejected(Rejection::PermissionDenied("who?".to_owned())),
            PeerError::Rejected(Rejection::Unavailable("busy".to_owned())),
            PeerError::Rejected(Rejection::Invalid("what?".to_owned())),
            PeerError::Rejected(Rejection::NoSpace),
            PeerError::Rejected(Rejection::LeaseNotFound),
            PeerError::TimedOut,
            PeerError::ConnectionLost("gone".to_owned()),
        ] {
            assert_eq!(read(&status(error.clone())), error);
        }

        // The other member may have reached a third one before it became unreachable.
        let relayed = read(&status(PeerError::Unreachable("away".to_owned())));
        assert_eq!(relayed, PeerError::ConnectionLost("away".to_owned()));
    }

    #[test]
    fn a_connection_error_is_never_a_rejection() {
        for code in CODES {
            let mut status = Status::new(code, "h2 protocol error: connection reset");
            status.set_source(Arc::new(std::io::Error::other("connection reset")));
            assert!(matches!(read(&status), PeerError::ConnectionLost(_)), "{code:?}: {:?}", read(&status));
        }
    }

    #[test]
    fn an_error_of_grpc_itself_is_never_a_rejection() {
        let read_code = |code, message: &str| read(&Status::new(code, message));
        let too_large = "Error, encoded message length too large: found 9 bytes, the limit is: 8 bytes";

        for code in [Code::ResourceExhausted, Code::NotFound, Code::FailedPrecondition, Code::OutOfRange] {
            assert_eq!(
                read_code(code, too_large),
                PeerError::ConnectionLost(too_large.to_owned()),
                "{code:?}"
            );
        }

        for code in
            [Code::Cancelled, Code::Internal, Code::Unavailable, Code::DataLoss, Code::Unauthenticated]
        {
            assert!(matches!(read_code(code, "why"), PeerError::ConnectionLost(_)), "{code:?}");
        }
    }
}
