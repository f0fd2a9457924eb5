//! Serves the history, and gives it room on the disk. The crate `archive` writes it, and this crate does not know its format.
//!
//! An API server may reach only one member, as with kubeadm. So each member forwards reads to the others.

use crate::executor;
use crate::files::expendable::HISTORY;
use crate::node::Node;
use crate::raft::PeerError;
use pintle_wire::pintle::history::read_response::Outcome;
use pintle_wire::pintle::history::{Directory, ReadRequest, ReadResponse};
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// Most bytes of a file in one response. Writes share the connection, and wait for no more than this.
const CHUNK_BYTES: u64 = 256 << 10;

/// The files of a member's history.
pub trait HistoryFiles: Debug + Send + Sync {
    /// Lists a directory, or reads at most `limit` bytes of a file. `None` if it does not exist. Blocks.
    ///
    /// # Errors
    /// An I/O error.
    fn read(&self, path: &str, offset: u64, limit: u64) -> io::Result<Option<Outcome>>;
}

impl Node {
    /// The directory of this member's history. It need not exist.
    pub fn history_directory(&self) -> PathBuf {
        self.inner.data_dir.path().join(HISTORY)
    }

    /// Opens the data directory, so that the history stays in it whatever happens to its path.
    ///
    /// # Errors
    /// If the path already leads to another directory, or an I/O error.
    pub async fn open_data_directory(&self) -> io::Result<File> {
        let opening = self.inner.on_disk(|inner| {
            let directory = File::open(inner.data_dir.path())?;
            inner.member_file.check_owner()?;
            Ok(directory)
        });
        opening.await
    }

    /// Serves these files from now on. Files that no archiver continues are not served, because they may be from before a
    /// restore.
    ///
    /// # Panics
    /// If it is called twice.
    pub fn serve_history(&self, files: Arc<dyn HistoryFiles>) {
        self.inner.history.set(files).expect("a member has one history");
    }

    /// Makes room for this many more bytes of history, if necessary in place of the oldest. Blocks.
    ///
    /// # Errors
    /// [`ErrorKind::StorageFull`] if the data needs that room, or another I/O error.
    pub fn make_room_for_history(&self, bytes: u64) -> io::Result<()> {
        if self.inner.make_room_for_growth(bytes)?.is_enough {
            return Ok(());
        }
        Err(io::Error::new(ErrorKind::StorageFull, "the member's disk has no space or no inodes for history"))
    }

    /// Deletes this member's history. A running archiver then begins a new one.
    pub(crate) async fn purge_history(&self) -> io::Result<()> {
        let directory = self.history_directory();
        let gate = Arc::clone(&self.inner.gate);
        let member_file = Arc::clone(&self.inner.member_file);
        let purge = move || loop {
            let _operation = gate.enter()?;
            member_file.check_owner()?;
            match fs::remove_dir_all(&directory) {
                // The archiver has added a file meanwhile. It stops, because its key is gone.
                Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {}
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
                other => return other,
            }
        };
        executor::blocking(purge).await.map_err(io::Error::other)?
    }

    /// Reads from the history of any member. The caller has checked that its client has the role `root`.
    pub(crate) async fn read_history(&self, request: ReadRequest) -> ReadResponse {
        if request.path.is_empty() {
            let names = self.inner.known_members().iter().map(|member| format!("{:x}", member.id)).collect();
            return ReadResponse { outcome: Some(Outcome::Directory(Directory { names })) };
        }

        let (member, path) = request.path.split_once('/').unwrap_or((&request.path, ""));
        let Ok(member) = u64::from_str_radix(member, 16) else { return ReadResponse::default() };
        let request = ReadRequest { path: path.to_owned(), offset: request.offset };
        if member == self.identity().member {
            return self.read_own_history(request).await;
        }

        let response = match self.inner.peer(member) {
            Some(peer) => peer.read_history(request).await,
            None => Err(PeerError::Unreachable("it is no longer a member".to_owned())),
        };
        response.unwrap_or_else(failure)
    }

    /// Reads a path in this member's history.
    pub async fn read_own_history(&self, request: ReadRequest) -> ReadResponse {
        let is_inside =
            Path::new(&request.path).components().all(|part| matches!(part, Component::Normal(_)));
        let Some(files) = self.inner.history.get().filter(|_| is_inside).cloned() else {
            return ReadResponse::default();
        };

        let gate = Arc::clone(&self.inner.gate);
        let read = move || {
            let _operation = gate.enter()?;
            files.read(&request.path, request.offset, CHUNK_BYTES)
        };
        match executor::blocking(read).await {
            Ok(Ok(outcome)) => ReadResponse { outcome },
            Ok(Err(error)) => failure(error),
            Err(error) => failure(error),
        }
    }
}

fn failure(error: impl std::fmt::Display) -> ReadResponse {
    ReadResponse { outcome: Some(Outcome::Failure(error.to_string())) }
}
