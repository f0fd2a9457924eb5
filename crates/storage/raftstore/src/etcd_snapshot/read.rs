//! Reads a closed bbolt file. Offsets, lengths and the shape of the tree are all checked, so a damaged file leads to an
//! error.

use super::EtcdSnapshotError;
use super::page::{BRANCH, BUCKET, ELEMENT, HEAD, IS_BUCKET, LEAF, META_LENGTH, Meta, PageHead};
use crate::files::File;
use bytes::Buf;

/// Possible page sizes, the usual one first.
const PAGE_SIZES: [u32; 6] = [4096, 8192, 16384, 32768, 65536, 1024];
/// Maximum depth of a tree. With two keys per page, a deeper tree has more pages than any file.
const DEPTH_MAX: usize = 64;

/// Called for each key and value, in key order.
pub(super) type VisitEntry<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), EtcdSnapshotError>;

/// An open bbolt file.
#[derive(Debug)]
pub(super) struct BoltFile<'a> {
    file: &'a dyn File,
    meta: Meta,
}

impl<'a> BoltFile<'a> {
    /// Opens a file at its newest transaction. `None` if it is not a bbolt file.
    pub(super) fn open(file: &'a dyn File) -> Result<Option<BoltFile<'a>>, EtcdSnapshotError> {
        let first = meta_at(file, 0)?;
        let second = match first {
            Some(meta) => meta_at(file, u64::from(meta.page_size))?,
            // A power failure may have damaged the first meta page. Find the page size with the second one.
            None => {
                let mut found = None;
                for size in PAGE_SIZES {
                    let meta = meta_at(file, u64::from(size))?;
                    found = found.or(meta.filter(|meta| meta.page_size == size));
                }
                found
            }
        };

        let newest = first.into_iter().chain(second).max_by_key(|meta| meta.transaction);
        let Some(meta) = newest else { return Ok(None) };

        if !PAGE_SIZES.contains(&meta.page_size) {
            return Err(damaged("invalid page size"));
        }
        let size = file.size().map_err(EtcdSnapshotError::Io)?;
        if meta.pages.checked_mul(u64::from(meta.page_size)).is_none_or(|needed| needed > size) {
            return Err(damaged("it is truncated"));
        }

        Ok(Some(BoltFile { file, meta }))
    }

    /// Passes the entries of a bucket to `visit`, in key order. A missing bucket is treated as empty.
    pub(super) fn bucket(&self, name: &[u8], visit: VisitEntry<'_>) -> Result<(), EtcdSnapshotError> {
        let mut bucket = None;
        let mut walk = Walk { bolt: self, left: self.meta.pages, buckets: true };
        walk.page(self.meta.root, 0, &mut |key, value| {
            if key == name {
                bucket = Some(value.to_vec());
            }
            Ok(())
        })?;
        let Some(bucket) = bucket else { return Ok(()) };

        let mut head = bucket.as_slice();
        let root = head.try_get_u64_le().map_err(|_| damaged("a bucket is truncated"))?;
        let mut walk = Walk { bolt: self, left: self.meta.pages, buckets: false };
        match root {
            0 => {
                let page = bucket.get(BUCKET..).ok_or_else(|| damaged("a bucket is truncated"))?;
                walk.content(page, 0, visit)
            }
            root => walk.page(root, 0, visit),
        }
    }

    fn read(&self, id: u64) -> Result<Vec<u8>, EtcdSnapshotError> {
        let size = u64::from(self.meta.page_size);
        if id < 2 || id >= self.meta.pages {
            return Err(damaged("it refers to a page beyond its end"));
        }

        let mut head = [0; HEAD];
        read_at(self.file, &mut head, id * size)?;
        let head = PageHead::decode(&head).ok_or_else(|| damaged("a page is truncated"))?;
        let pages = u64::from(head.overflow) + 1;
        if head.id != id || id + pages > self.meta.pages {
            return Err(damaged("a page has a wrong number"));
        }

        let length = usize::try_from(pages * size).map_err(|_| damaged("a page is too large"))?;
        let mut page = vec![0; length];
        read_at(self.file, &mut page, id * size)?;
        Ok(page)
    }
}

/// Traversal of a tree. It ends even if pages refer to each other in a cycle.
struct Walk<'a> {
    bolt: &'a BoltFile<'a>,
    /// Number of pages that may still be read.
    left: u64,
    /// Whether to visit buckets instead of keys.
    buckets: bool,
}

impl Walk<'_> {
    fn page(&mut self, id: u64, depth: usize, visit: VisitEntry<'_>) -> Result<(), EtcdSnapshotError> {
        self.left = self.left.checked_sub(1).ok_or_else(|| damaged("its pages form a cycle"))?;
        let page = self.bolt.read(id)?;
        self.content(&page, depth, visit)
    }

    fn content(&mut self, page: &[u8], depth: usize, visit: VisitEntry<'_>) -> Result<(), EtcdSnapshotError> {
        let head = PageHead::decode(page).ok_or_else(|| damaged("a page is truncated"))?;
        let mut elements = (0..usize::from(head.count)).map(|at| HEAD + at * ELEMENT);
        match head.flags {
            LEAF => elements.try_for_each(|at| {
                let mut element = page.get(at..).unwrap_or_default();
                let mut next_field = || element.try_get_u32_le().map_err(|_| damaged("a page is truncated"));
                let flags = next_field()?;
                let position = next_field()?;
                let key_length = next_field()?;
                let value_length = next_field()?;

                let start = at + position as usize;
                let key = slice(page, start, key_length)?;
                let value = slice(page, start + key_length as usize, value_length)?;

                let is_bucket = flags & IS_BUCKET != 0;
                if is_bucket == self.buckets { visit(key, value) } else { Ok(()) }
            }),
            BRANCH if depth < DEPTH_MAX => elements.try_for_each(|at| {
                let mut child = page.get(at + 8..).unwrap_or_default();
                let child = child.try_get_u64_le().map_err(|_| damaged("a page is truncated"))?;
                self.page(child, depth + 1, visit)
            }),
            _ => Err(damaged("a page has an unexpected type")),
        }
    }
}

fn slice(page: &[u8], start: usize, length: u32) -> Result<&[u8], EtcdSnapshotError> {
    page.get(start..)
        .and_then(|rest| rest.get(..length as usize))
        .ok_or_else(|| damaged("a key is truncated"))
}

fn meta_at(file: &dyn File, offset: u64) -> Result<Option<Meta>, EtcdSnapshotError> {
    let mut page = [0; META_LENGTH];
    if offset + META_LENGTH as u64 > file.size().map_err(EtcdSnapshotError::Io)? {
        return Ok(None);
    }
    read_at(file, &mut page, offset)?;
    Ok(Meta::decode(&page))
}

fn read_at(file: &dyn File, buffer: &mut [u8], offset: u64) -> Result<(), EtcdSnapshotError> {
    file.read_at(buffer, offset).map_err(EtcdSnapshotError::Io)
}

pub(super) fn damaged(reason: &'static str) -> EtcdSnapshotError {
    EtcdSnapshotError::Damaged(reason)
}
