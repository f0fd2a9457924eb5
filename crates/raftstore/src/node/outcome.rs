//! Conversion of command results from and to messages between members.

use crate::state_machine::{CommandError, CommandResponse};
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::command as wire;
use pintle_wire::pintle::command::outcome::Outcome;

pub(super) fn outcome_to_wire(result: &Result<CommandResponse, CommandError>) -> wire::Outcome {
    let outcome = match result {
        Ok(CommandResponse::Txn(response)) => Outcome::Txn(response.clone()),
        Ok(CommandResponse::Done) => Outcome::Done(wire::Done {}),
        Ok(CommandResponse::Lease { id, ttl }) => Outcome::Lease(wire::LeaseGranted { id: *id, ttl: *ttl }),
        Err(error) => Outcome::Refusal(i32::from(refusal(*error))),
    };
    wire::Outcome { outcome: Some(outcome) }
}

/// Decodes the result from the leader.
///
/// # Errors
/// [`Error::Unknown`] if this version does not know the type of the result. The command was applied.
pub(super) fn outcome_from_wire(
    outcome: Option<wire::Outcome>,
) -> Result<Result<CommandResponse, CommandError>, Error> {
    let unknown = || Error::Unknown(Reason::Unavailable("unknown type of response from the leader".into()));
    match outcome.and_then(|outcome| outcome.outcome).ok_or_else(unknown)? {
        Outcome::Txn(response) => Ok(Ok(CommandResponse::Txn(response))),
        Outcome::Done(_) => Ok(Ok(CommandResponse::Done)),
        Outcome::Lease(lease) => Ok(Ok(CommandResponse::Lease { id: lease.id, ttl: lease.ttl })),
        Outcome::Refusal(number) => {
            let error = wire::Refusal::try_from(number).ok().and_then(command_error);
            error.map(Err).ok_or_else(unknown)
        }
    }
}

fn refusal(error: CommandError) -> wire::Refusal {
    match error {
        CommandError::Compacted => wire::Refusal::Compacted,
        CommandError::FutureRevision => wire::Refusal::FutureRevision,
        CommandError::LeaseNotFound => wire::Refusal::LeaseNotFound,
        CommandError::LeaseExists => wire::Refusal::LeaseExists,
        CommandError::KeyNotFound => wire::Refusal::KeyNotFound,
    }
}

fn command_error(refusal: wire::Refusal) -> Option<CommandError> {
    match refusal {
        wire::Refusal::Unspecified => None,
        wire::Refusal::Compacted => Some(CommandError::Compacted),
        wire::Refusal::FutureRevision => Some(CommandError::FutureRevision),
        wire::Refusal::LeaseNotFound => Some(CommandError::LeaseNotFound),
        wire::Refusal::LeaseExists => Some(CommandError::LeaseExists),
        wire::Refusal::KeyNotFound => Some(CommandError::KeyNotFound),
    }
}
