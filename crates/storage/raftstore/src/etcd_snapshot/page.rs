//! Pages of a bbolt file. All numbers are little-endian.
//!
//! ```text
//! page     id u64 | flags u16 | count u16 | overflow u32 (number of further pages) | elements | keys, values
//! branch   element: offset of the key u32, key length u32, page u64
//! leaf     element: flags u32 (1: a bucket), offset of the key u32, key length u32, value length u32
//! bucket   value: root page u64 (0: its only page follows inline), sequence u64
//! meta     magic u32 | version u32 | page size u32 | flags u32 | root bucket | free list u64
//!          | pages u64 | txid u64 | FNV-1a u64
//! ```
//! Offsets are relative to the element. Pages 0 and 1 are both meta pages; the valid one with the higher transaction ID
//! is current.

use bytes::Buf;

pub(super) const BRANCH: u16 = 0x01;
pub(super) const LEAF: u16 = 0x02;
pub(super) const META: u16 = 0x04;
pub(super) const FREE_LIST: u16 = 0x10;

/// Length in bytes of a page header, an element and a bucket's value.
pub(super) const HEAD: usize = 16;
pub(super) const ELEMENT: usize = 16;
pub(super) const BUCKET: usize = 16;
/// Flag of a leaf element that contains a bucket.
pub(super) const IS_BUCKET: u32 = 1;

pub(crate) const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;
/// Length of a meta page's content without its checksum.
const META_CHECKED: usize = 56;
/// Length of a meta page with header and checksum.
pub(super) const META_LENGTH: usize = HEAD + META_CHECKED + 8;

/// Header of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PageHead {
    pub(super) id: u64,
    pub(super) flags: u16,
    pub(super) count: u16,
    pub(super) overflow: u32,
}

impl PageHead {
    pub(super) fn decode(mut bytes: &[u8]) -> Option<PageHead> {
        Some(PageHead {
            id: bytes.try_get_u64_le().ok()?,
            flags: bytes.try_get_u16_le().ok()?,
            count: bytes.try_get_u16_le().ok()?,
            overflow: bytes.try_get_u32_le().ok()?,
        })
    }

    pub(super) fn encode(&self) -> [u8; HEAD] {
        let mut bytes = [0; HEAD];
        bytes[..8].copy_from_slice(&self.id.to_le_bytes());
        bytes[8..10].copy_from_slice(&self.flags.to_le_bytes());
        bytes[10..12].copy_from_slice(&self.count.to_le_bytes());
        bytes[12..].copy_from_slice(&self.overflow.to_le_bytes());
        bytes
    }
}

/// Content of a meta page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Meta {
    pub(super) page_size: u32,
    /// Page of the root bucket.
    pub(super) root: u64,
    pub(super) free_list: u64,
    /// Number of pages in the file.
    pub(super) pages: u64,
    pub(super) transaction: u64,
}

impl Meta {
    /// Decodes a meta page. `None` if it is invalid or incomplete.
    pub(super) fn decode(page: &[u8]) -> Option<Meta> {
        let content = page.get(HEAD..META_LENGTH)?;
        let (checked, mut sum) = content.split_at(META_CHECKED);
        if fnv(checked) != sum.get_u64_le() {
            return None;
        }

        let mut rest = checked;
        let magic = rest.get_u32_le();
        let version = rest.get_u32_le();
        let page_size = rest.get_u32_le();
        let _flags = rest.get_u32_le();
        let root = rest.get_u64_le();
        let _sequence = rest.get_u64_le();
        let free_list = rest.get_u64_le();
        let pages = rest.get_u64_le();
        let transaction = rest.get_u64_le();

        if magic != MAGIC || version != VERSION {
            return None;
        }
        Some(Meta { page_size, root, free_list, pages, transaction })
    }

    /// Encodes the meta page.
    pub(super) fn encode(&self) -> [u8; META_LENGTH] {
        let mut page = [0; META_LENGTH];
        let head = PageHead { id: self.transaction % 2, flags: META, count: 0, overflow: 0 };
        page[..HEAD].copy_from_slice(&head.encode());

        let words = [MAGIC, VERSION, self.page_size, 0];
        let longs = [self.root, 0, self.free_list, self.pages, self.transaction];
        let content = words.iter().flat_map(|word| word.to_le_bytes());
        let content: Vec<u8> = content.chain(longs.iter().flat_map(|long| long.to_le_bytes())).collect();

        page[HEAD..HEAD + META_CHECKED].copy_from_slice(&content);
        page[HEAD + META_CHECKED..].copy_from_slice(&fnv(&content).to_le_bytes());
        page
    }
}

/// 64-bit FNV-1a hash.
fn fnv(bytes: &[u8]) -> u64 {
    let add = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, add)
}
