//! Serves the files in the directory `history`. The crate `archive` writes them, and this crate does not know their format.
//!
//! An API server may reach only one member, as with kubeadm. So each member forwards reads to the others.

use super::Node;
use crate::executor;
use crate::raft::PeerError;
use pintle_wire::pintle::history::read_response::Outcome;
use pintle_wire::pintle::history::{Chunk, Directory, ReadRequest, ReadResponse};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::Ordering;

/// Most bytes of a file in one response. Writes share the connection, and wait for no more than this.
const CHUNK_BYTES: u64 = 256 << 10;

impl Node {
    /// The directory of this member's history. It need not exist.
    pub fn history_directory(&self) -> PathBuf {
        self.inner.data_dir.path().join("history")
    }

    /// Serves that directory from now on. Files that no archiver continues are not served, because they may be from before a
    /// restore.
    pub fn serve_history(&self) {
        self.inner.serves_history.store(true, Ordering::Relaxed);
    }

    /// Free disk space in bytes that the log, the state and the snapshots won't need soon. `None` before it is measured.
    pub fn spare_bytes(&self) -> Option<u64> {
        self.inner.disk_quota.spare_bytes()
    }

    /// Deletes this member's history. A running archiver then begins a new one.
    pub(crate) async fn purge_history(&self) -> io::Result<()> {
        let directory = self.history_directory();
        let purge = move || loop {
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
        if !is_inside || !self.inner.serves_history.load(Ordering::Relaxed) {
            return ReadResponse::default();
        }

        let path = self.history_directory().join(&request.path);
        match executor::blocking(move || read(&path, request.offset)).await {
            Ok(Ok(outcome)) => ReadResponse { outcome: Some(outcome) },
            Ok(Err(error)) if error.kind() == ErrorKind::NotFound => ReadResponse::default(),
            Ok(Err(error)) => failure(error),
            Err(error) => failure(error),
        }
    }
}

fn read(path: &Path, offset: u64) -> io::Result<Outcome> {
    let mut file = File::open(path)?;
    let metadata = file.metadata()?;
    if metadata.is_dir() {
        let names = fs::read_dir(path)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        return Ok(Outcome::Directory(Directory { names: names.collect::<io::Result<_>>()? }));
    }

    let mut data = Vec::new();
    file.seek(SeekFrom::Start(offset))?;
    file.take(CHUNK_BYTES).read_to_end(&mut data)?;
    let is_last = offset.saturating_add(CHUNK_BYTES) >= metadata.len();
    Ok(Outcome::Chunk(Chunk { data: data.into(), is_last }))
}

fn failure(error: impl std::fmt::Display) -> ReadResponse {
    ReadResponse { outcome: Some(Outcome::Failure(error.to_string())) }
}
