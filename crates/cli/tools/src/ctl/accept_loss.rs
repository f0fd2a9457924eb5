//! `accept-loss`: lets a member go on without the log entries that it has reported as lost.

use super::args::AcceptLossArgs;
use super::print::outln;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::accept_loss;

/// Accepts the loss that the member has reported, and prints it.
pub(super) fn run(args: &AcceptLossArgs) -> Result<(), Failure> {
    let Some(loss) = accept_loss(&args.directory).map_err(failed)? else {
        let problem = format!("the member in {} has not reported a loss", args.directory.display());
        return Err(Failure::with_help(problem, "start the member: it says what it has lost, if anything"));
    };

    outln!("Accepted the loss of {loss}.");
    outln!("A running member notices this within a few seconds; a stopped one does at its next start.");
    outln!(
        "Then restart all API servers and their controllers: revisions that they have seen may be used again."
    );
    Ok(())
}
