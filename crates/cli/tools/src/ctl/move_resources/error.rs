//! Why a move fails. The source has all of its objects after each of these, unless the last request timed
//! out.

use pintle_storage::Error as StorageError;

const REPEAT_HELP: &str =
    "no object is lost; check the cluster, or increase --command-timeout, and run the command again";

/// Error of a move, with a hint.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveError {
    #[error("request to the cluster of --endpoints failed: {0}\nhelp: {REPEAT_HELP}")]
    Source(StorageError),
    #[error("request to the cluster of --to failed: {0}\nhelp: {REPEAT_HELP}")]
    Target(StorageError),
    #[error("--endpoints and --to lead to the same cluster\nhelp: set --to to the members of the other one")]
    SameCluster,
    #[error("neither cluster has a key below {0}\nhelp: set --etcd-prefix to that of the API servers")]
    NoKeys(String),
    #[error(
        "an API server is running: it renews the key {0}\nhelp: stop all API servers, and wait 15 seconds if one was \
         killed"
    )]
    ApiServerRuns(String),
    #[error(
        "the cluster of --to has {0}, which is no copy of an object of --endpoints\nhelp: if its objects are left from \
         an earlier attempt, delete them there with `pintle ctl del --prefix`; if API servers wrote them, and they \
         should replace those of --endpoints, use --merge"
    )]
    OtherObject(String),
    #[error(
        "the cluster of --endpoints is the target of an unfinished move, and may lack objects\nhelp: run that move \
         again; if its source is lost, run `pintle ctl put {0} given-up` on the cluster of --endpoints"
    )]
    SourceIsLocked(String),
    #[error(
        "the cluster of --to is locked by an unfinished move from which this one can't go on\nhelp: if that was another \
         move, run it again. If it was given up, or objects were written to its source since, its copies are stale: delete \
         them in the cluster of --to, and run `pintle ctl put {0} given-up` there"
    )]
    TargetIsLocked(String),
    #[error(
        "the cluster of --to is {0} revisions behind, which is too many to raise by writes\nhelp: use \
         --keep-revision, and see its help for the clients to restart; or save a snapshot of that cluster, and \
         restore it with `--bump-revision={0} --mark-compacted`"
    )]
    FarBehind(u64),
    #[error(
        "the cluster of --endpoints has changed during the move, so no object was deleted there\nhelp: stop the API \
         servers that still use it, and run the command again; it says what to do with the copies"
    )]
    SourceChanged,
    #[error(
        "exactly one of the two clusters must have CRDs\nhelp: move custom resources from or to the main cluster, and \
         check --etcd-prefix"
    )]
    NoMainCluster,
    #[error("no CRD defines {0}\nhelp: name a custom resource as GROUP/PLURAL")]
    NoCrd(String),
    #[error(
        "{0} is in neither of the two clusters\nhelp: first move it from the cluster of its override to the main one"
    )]
    InThirdCluster(String),
    #[error("the value of {key} can't be read: {reason}")]
    Unreadable { key: String, reason: String },
}
