//! `accept-loss`: lets a member go on without the log entries that it has reported as lost.

use super::args::AcceptLossArgs;
use super::print::outln;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::{accept_loss, accept_newest_files};
use std::path::Path;

/// Prints what was accepted.
pub(super) fn run(args: &AcceptLossArgs) -> Result<(), Failure> {
    if args.newest_files {
        for file in accept_newest_files(&args.directory).map_err(failed)? {
            outln!("Accepted {}.", file.display());
        }
        outln!(
            "If the cluster has other members, keep them stopped, and restore all from a backup of this one."
        );
        outln!("Start the member, and check its data. It can't know of writes that a copy has overwritten.");
    } else {
        accept_reported_loss(&args.directory)?;
    }

    outln!(
        "Then restart all API servers and their controllers: revisions that they have seen may be used again."
    );
    Ok(())
}

fn accept_reported_loss(directory: &Path) -> Result<(), Failure> {
    let Some(loss) = accept_loss(directory).map_err(failed)? else {
        let problem =
            format!("the member in {} has not reported a loss that can be accepted", directory.display());
        return Err(Failure::with_help(
            problem,
            "start the member: it says what it has lost, and what you can do",
        ));
    };

    outln!("Accepted the loss of {loss}.");
    outln!("A running member notices this within a few seconds; a stopped one does at its next start.");
    Ok(())
}
