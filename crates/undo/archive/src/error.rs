//! Errors of the archive. None contains a key, a credential or a stored value.

use crate::manifest::Moment;
use crate::refusal::Refusal;
use std::io;
use std::path::PathBuf;

/// Result of an operation on an archive.
pub type Result<T> = std::result::Result<T, Error>;

/// A file that is missing or damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the archive's file {file} {reason}")]
pub struct Damage {
    /// Its name in the archive.
    pub file: String,
    /// What is wrong, such as "is missing".
    pub reason: &'static str,
}

/// Why an operation on an archive failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The URL is not supported. It is not shown, because it may have a password.
    #[error("the URL of an archive is a directory, file:///DIRECTORY or s3://BUCKET/PREFIX")]
    InvalidUrl,
    /// The environment names no source of credentials.
    #[error(
        "no credentials for S3\nhelp: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; for the role of an \
         instance, set AWS_METADATA_ENDPOINT"
    )]
    NoCredentials,
    /// The URL of the S3 server lacks its scheme.
    #[error("{0} must be a URL that begins with https:// or http://")]
    InvalidEndpoint(String),
    /// The token of a web identity would be sent without TLS.
    #[error(
        "the token of AWS_WEB_IDENTITY_TOKEN_FILE would be sent without TLS\nhelp: set AWS_ENDPOINT_URL_STS to a URL that \
         begins with https://"
    )]
    PlainSts,
    /// A variable of S3 has a value that no request can carry.
    #[error("{0} has a space, or a character that is not printable ASCII\nhelp: set the variable again")]
    InvalidVariable(String),
    /// The directory of the archive can't be used.
    #[error("the directory of the archive, {}, can't be used: {source}", path.display())]
    Directory {
        /// Its path.
        path: PathBuf,
        /// Error of the system.
        source: io::Error,
    },
    /// The file of keys can't be used.
    #[error("{}: {reason}\nhelp: each line is a key, as `openssl rand -base64 32` prints it", path.display())]
    KeyFile {
        /// Its path.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The CA bundle for S3 can't be loaded.
    #[error("{0}\nhelp: name a CA bundle in AWS_CA_BUNDLE")]
    Tls(String),
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(object_store::Error),
    /// A request fails because of a setting.
    #[error(transparent)]
    Refused(Refusal),
    /// A request to storage failed.
    #[error("a request to the storage of --endpoints failed: {0}")]
    Storage(#[from] pintle_storage::Error),
    /// The files of a storage member can't be read.
    #[error("member {member} does not serve its history: {reason}")]
    Member {
        /// Its ID.
        member: String,
        /// What is wrong.
        reason: String,
    },
    /// The files that an archiver continues are gone.
    #[error("the member has deleted its history")]
    Deleted,
    /// The directory of a member's history was given to another archiver.
    #[error(
        "this is the history of a member, and only that member can write to it\nhelp: give the archive another URL"
    )]
    ReadOnly,
    /// Compression, a thread or the caller's visitor failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// Two archivers could overwrite each other's files.
    #[error("the bucket ignores conditional writes\nhelp: use a server that honors If-None-Match in a PUT")]
    NoConditionalPut,
    /// The file with this name has a key that is not in the file of keys.
    #[error("the archive's file {0} is encrypted with another key\nhelp: add that key to --archive-key-file")]
    WrongKey(String),
    /// A later release has written the file.
    #[error("the archive's file {file} has the format {format}\nhelp: use a later release of Pintle")]
    UnknownFormat {
        /// Its name in the archive.
        file: String,
        /// Version of its format.
        format: u32,
    },
    /// A file is missing or damaged.
    #[error(transparent)]
    Damaged(#[from] Damage),
    /// A file that the requested state needs is missing or damaged.
    #[error("{damage}\n{}", restorable(last.as_ref()))]
    Unrestorable {
        /// The file.
        damage: Damage,
        /// The last earlier moment whose files are intact.
        last: Option<Moment>,
    },
    /// The archive had segments, but none can be read.
    #[error("{0}, and no other segment is intact\nhelp: put the files back, or give the archive a new URL")]
    NoIntactSegment(Damage),
    /// The archive has no segment.
    #[error("the archive is empty\nhelp: check its URL, and the log of `pintle ctl archive run`")]
    Empty,
    /// The target is outside of these spans, which are one per line.
    #[error("the archive does not have this moment; it has only:\n{0}")]
    NotArchived(String),
    /// Several timelines have the revision. They are one per line.
    #[error("several timelines have this revision:\n{0}\nhelp: choose one with --timeline")]
    Ambiguous(String),
    /// The clock of the archiver has shown the time more than once, or has skipped it. These moments are near it.
    #[error("the time is ambiguous, because the clock of the archiver has jumped\n{}", candidates(.0))]
    AmbiguousTime(Vec<Moment>),
    /// The archiver of another storage cluster is still writing.
    #[error(
        "the archiver of another storage cluster is writing to this archive\nhelp: give each cluster its own URL; \
         if this cluster replaces the other one, stop that archiver first"
    )]
    InUse,
    /// Another archiver has continued the archive in a way that this one can't follow.
    #[error("another archiver was faster; if this repeats, check that both have the same storage cluster")]
    Conflict,
    /// The watch of all keys has not delivered the revision after this one.
    #[error("storage has skipped the revision after {0}")]
    Skipped(u64),
}

impl Error {
    /// Whether another attempt fails, too, until the configuration or the program changes.
    pub(crate) fn is_permanent(&self) -> bool {
        matches!(
            self,
            Error::NoConditionalPut
                | Error::WrongKey(_)
                | Error::UnknownFormat { .. }
                | Error::NoIntactSegment(_)
                | Error::InUse
                | Error::Deleted
                | Error::ReadOnly
        )
    }
}

impl Damage {
    pub(crate) fn new(file: &str, reason: &'static str) -> Damage {
        Damage { file: file.to_owned(), reason }
    }
}

fn restorable(last: Option<&Moment>) -> String {
    let Some(last) = last else { return "no earlier moment can be restored".to_owned() };
    format!("help: the last moment before it that can be restored is {last}; use {}", last.flags())
}

fn candidates(moments: &[Moment]) -> String {
    let lines =
        moments.iter().map(|moment| format!("\n  {}   (labelled {})", moment.flags(), moment.position.time));
    format!("help: name a revision instead, such as one of these:{}", lines.collect::<String>())
}
