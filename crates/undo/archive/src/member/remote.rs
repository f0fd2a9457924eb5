//! Reads the archives of the members through a client of storage.

use super::KEY_FILE;
use crate::error::{Damage, Error, Result};
use crate::files::{Archive, Location};
use crate::format::FILE_BYTES_MAX;
use crate::keys::Keys;
use crate::reader::Reader;
use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use pintle_storage::Storage;
use pintle_wire::pintle::history::ReadRequest;
use pintle_wire::pintle::history::read_response::Outcome;
use std::sync::Arc;

/// The files of one member.
pub(crate) struct MemberFiles {
    storage: Arc<dyn Storage>,
    /// Its ID, in hexadecimal digits.
    pub(crate) member: String,
}

impl Reader {
    /// Opens the archive of each member that has one. Their order is the same in each call.
    ///
    /// # Errors
    /// If storage does not list its members, for example to a client without the role `root`.
    pub async fn of_members(storage: &Arc<dyn Storage>) -> pintle_storage::Result<Vec<Result<Reader>>> {
        let listed = storage.read_history(ReadRequest::default()).await?;
        let Some(Outcome::Directory(mut members)) = listed.outcome else { return Ok(Vec::new()) };
        members.names.sort_unstable();

        let open = |member| MemberFiles { storage: Arc::clone(storage), member }.open();
        let mut readers = join_all(members.names.into_iter().map(open)).await;
        readers.retain(|reader| !matches!(reader, Err(Error::Empty)));
        Ok(readers)
    }
}

impl MemberFiles {
    async fn open(self) -> Result<Reader> {
        let key = self.get(KEY_FILE).await?.ok_or(Error::Empty)?;
        let keys =
            Keys::parse(&String::from_utf8_lossy(&key)).ok_or_else(|| self.failure("its key is damaged"))?;
        Archive::at(Location::Member(self), keys).quick_reader().await
    }

    /// `None` if the file does not exist.
    pub(crate) async fn get(&self, name: &str) -> Result<Option<Bytes>> {
        let mut file = BytesMut::new();
        loop {
            let Some(Outcome::Chunk(chunk)) = self.read(name, file.len() as u64).await? else {
                return Ok(None);
            };
            file.extend_from_slice(&chunk.data);
            if chunk.is_last {
                return Ok(Some(file.freeze()));
            }
            if chunk.data.is_empty() || file.len() > FILE_BYTES_MAX {
                return Err(Damage::new(name, "has a wrong size").into());
            }
        }
    }

    /// Names of the files and directories in a directory.
    pub(crate) async fn names(&self, directory: &str) -> Result<Vec<String>> {
        match self.read(directory, 0).await? {
            Some(Outcome::Directory(directory)) => Ok(directory.names),
            _ => Ok(Vec::new()),
        }
    }

    async fn read(&self, path: &str, offset: u64) -> Result<Option<Outcome>> {
        let request = ReadRequest { path: format!("{}/{path}", self.member), offset };
        match self.storage.read_history(request).await.map_err(|error| self.failure(error))?.outcome {
            Some(Outcome::Failure(reason)) => Err(self.failure(reason)),
            outcome => Ok(outcome),
        }
    }

    pub(crate) fn failure(&self, reason: impl ToString) -> Error {
        Error::Member { member: self.member.clone(), reason: reason.to_string() }
    }
}
