//! Writes a bbolt file sequentially: for each bucket the leaves with the keys in order, then the branches above them.

use super::page::{BRANCH, BUCKET, ELEMENT, FREE_LIST, HEAD, IS_BUCKET, LEAF, Meta, PageHead};
use std::io::{self, Seek, SeekFrom, Write};

const PAGE_SIZE: u32 = 4096;
const SIZE: usize = PAGE_SIZE as usize;
/// Elements per branch page. With short keys this fills a page.
const CHILDREN: usize = 64;

/// A bbolt file that is being written.
#[derive(Debug)]
pub(super) struct BoltWriter<W> {
    file: W,
    /// Number of the next page.
    next: u64,
    /// Names and root pages of the buckets.
    buckets: Vec<(Vec<u8>, u64)>,
}

/// Key and value, or key and page number.
type Element = (Vec<u8>, Vec<u8>);

/// A bucket that is being written.
#[derive(Debug)]
pub(super) struct Bucket<'a, W> {
    writer: &'a mut BoltWriter<W>,
    name: &'static str,
    leaf: Vec<Element>,
    bytes: usize,
    /// First key and number of each page on the level below.
    pages: Vec<(Vec<u8>, u64)>,
}

impl<W: Write + Seek> BoltWriter<W> {
    /// Begins an empty file.
    pub(super) fn begin(mut file: W) -> io::Result<BoltWriter<W>> {
        // The meta pages are written last, when all pages they refer to exist.
        file.write_all(&[0; 2 * SIZE])?;
        Ok(BoltWriter { file, next: 2, buckets: Vec::new() })
    }

    /// Begins a bucket.
    pub(super) fn bucket(&mut self, name: &'static str) -> Bucket<'_, W> {
        Bucket { writer: self, name, leaf: Vec::new(), bytes: HEAD, pages: Vec::new() }
    }

    /// Completes the file.
    pub(super) fn finish(mut self) -> io::Result<W> {
        // The root bucket is a leaf like any other, whose keys must be in order.
        self.buckets.sort();
        let buckets = std::mem::take(&mut self.buckets);
        let value = |root: u64| [root.to_le_bytes(), [0; 8]].concat();
        let elements: Vec<Element> = buckets.into_iter().map(|(name, root)| (name, value(root))).collect();
        let root = self.leaf(&elements, IS_BUCKET)?;

        let free_list = self.page(FREE_LIST, 0, &[])?;

        self.file.seek(SeekFrom::Start(0))?;
        for transaction in 0..2 {
            let meta = Meta { page_size: PAGE_SIZE, root, free_list, pages: self.next, transaction };
            let mut page = meta.encode().to_vec();
            page.resize(SIZE, 0);
            self.file.write_all(&page)?;
        }

        self.file.flush()?;
        Ok(self.file)
    }

    fn leaf(&mut self, elements: &[Element], flags: u32) -> io::Result<u64> {
        let mut heads = Vec::new();
        let mut bodies = Vec::new();
        for (at, (key, value)) in elements.iter().enumerate() {
            let position = (elements.len() - at) * ELEMENT + bodies.len();
            for number in [flags, to_u32(position)?, to_u32(key.len())?, to_u32(value.len())?] {
                heads.extend_from_slice(&number.to_le_bytes());
            }
            bodies.extend_from_slice(key);
            bodies.extend_from_slice(value);
        }

        heads.append(&mut bodies);
        self.page(LEAF, elements.len(), &heads)
    }

    fn branch(&mut self, children: &[(Vec<u8>, u64)]) -> io::Result<u64> {
        let mut heads = Vec::new();
        let mut bodies = Vec::new();
        for (at, (key, page)) in children.iter().enumerate() {
            let position = (children.len() - at) * ELEMENT + bodies.len();
            heads.extend_from_slice(&to_u32(position)?.to_le_bytes());
            heads.extend_from_slice(&to_u32(key.len())?.to_le_bytes());
            heads.extend_from_slice(&page.to_le_bytes());
            bodies.extend_from_slice(key);
        }

        heads.append(&mut bodies);
        self.page(BRANCH, children.len(), &heads)
    }

    /// Writes a page, with overflow pages if necessary, and returns its number.
    fn page(&mut self, flags: u16, count: usize, content: &[u8]) -> io::Result<u64> {
        let pages = (HEAD + content.len()).div_ceil(SIZE);
        let count = u16::try_from(count).map_err(io::Error::other)?;
        let head = PageHead { id: self.next, flags, count, overflow: to_u32(pages - 1)? };

        self.file.write_all(&head.encode())?;
        self.file.write_all(content)?;
        self.file.write_all(&vec![0; pages * SIZE - HEAD - content.len()])?;

        self.next += pages as u64;
        Ok(head.id)
    }
}

impl<W: Write + Seek> Bucket<'_, W> {
    /// Adds a key, which must be greater than all others.
    pub(super) fn add(&mut self, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        debug_assert!(self.leaf.last().is_none_or(|(last, _)| *last < key), "keys must be added in order");
        let bytes = ELEMENT + key.len() + value.len();
        if self.bytes + bytes > SIZE && !self.leaf.is_empty() {
            self.end_leaf()?;
        }

        self.bytes += bytes;
        self.leaf.push((key, value));
        Ok(())
    }

    /// Completes the bucket.
    pub(super) fn finish(mut self) -> io::Result<()> {
        if !self.leaf.is_empty() || self.pages.is_empty() {
            self.end_leaf()?;
        }

        let mut level = self.pages;
        while level.len() > 1 {
            let mut above = Vec::new();
            let mut rest = level.as_slice();
            while !rest.is_empty() {
                // A branch needs at least two children.
                let count = if rest.len() == CHILDREN + 1 { CHILDREN - 1 } else { CHILDREN.min(rest.len()) };
                let (children, others) = rest.split_at(count);
                above.push((children[0].0.clone(), self.writer.branch(children)?));
                rest = others;
            }
            level = above;
        }

        self.writer.buckets.push((self.name.as_bytes().to_vec(), level[0].1));
        Ok(())
    }

    fn end_leaf(&mut self) -> io::Result<()> {
        let elements = std::mem::take(&mut self.leaf);
        self.bytes = HEAD;
        let first = elements.first().map(|(key, _)| key.clone()).unwrap_or_default();
        let page = self.writer.leaf(&elements, 0)?;
        self.pages.push((first, page));
        Ok(())
    }
}

fn to_u32(number: usize) -> io::Result<u32> {
    u32::try_from(number).map_err(io::Error::other)
}

const _: () = assert!(
    BUCKET == 2 * size_of::<u64>(),
    "a bucket's value consists of its root page and a sequence number"
);
