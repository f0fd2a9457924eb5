//! Node port range with a bit for each allocated port.

use std::fmt;

/// Range of node ports with the allocated ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePortRange {
    first: u16,
    last: u16,
    /// A bit for each port; the first port is the lowest bit of the first byte.
    bits: Vec<u8>,
}

/// Why a node port cannot be allocated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodePortError {
    /// The port is allocated.
    Taken,
    /// The port is not in this range.
    OutOfRange(String),
    /// All ports are allocated.
    Full,
}

/// The texts of kube-apiserver.
impl fmt::Display for NodePortError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodePortError::Taken => f.write_str("provided port is already allocated"),
            NodePortError::OutOfRange(range) => {
                write!(f, "provided port is not in the valid range. The range of valid ports is {range}")
            }
            NodePortError::Full => f.write_str("range is full"),
        }
    }
}

/// Size of the lower band, which is reserved for explicitly requested ports while the upper one has free ports.
const STATIC_MIN: usize = 16;
const STATIC_MAX: usize = 128;
/// The lower band has one of this number of ports, within these limits.
const STATIC_STEP: usize = 32;

impl NodePortRange {
    /// Range from `first` to `last` without allocated ports.
    pub fn new(first: u16, last: u16) -> NodePortRange {
        let size = usize::from(last.saturating_sub(first)) + 1;
        NodePortRange { first, last, bits: vec![0; size.div_ceil(8)] }
    }

    /// Sets the allocated ports from `data`: a big-endian number with a bit for each port.
    #[must_use]
    pub fn with_allocated(mut self, data: &[u8]) -> NodePortRange {
        for (bits, byte) in self.bits.iter_mut().zip(data.iter().rev()) {
            *bits = *byte;
        }

        // The last byte can have bits beyond the end of the range.
        let unused = self.bits.len() * 8 - self.size();
        if let Some(last) = self.bits.last_mut() {
            *last &= u8::MAX >> unused;
        }
        self
    }

    /// Allocated ports in the format of [`with_allocated`](Self::with_allocated), without leading zeros.
    pub fn data(&self) -> Vec<u8> {
        self.bits.iter().rev().skip_while(|byte| **byte == 0).copied().collect()
    }

    /// `first-last`
    pub fn range(&self) -> String {
        format!("{}-{}", self.first, self.last)
    }

    /// Allocates this port.
    ///
    /// # Errors
    /// The port is allocated or out of range.
    pub fn allocate(&mut self, port: i64) -> Result<(), NodePortError> {
        let offset = self.index_of(port).ok_or_else(|| NodePortError::OutOfRange(self.range()))?;
        if self.is_taken(offset) {
            return Err(NodePortError::Taken);
        }

        self.bits[offset / 8] |= 1 << (offset % 8);
        Ok(())
    }

    /// Allocates a free port, starting at a random one. `random` returns a number below its argument.
    ///
    /// # Errors
    /// All ports are allocated.
    pub fn allocate_next(&mut self, random: &mut dyn FnMut(u64) -> u64) -> Result<i64, NodePortError> {
        let static_size = match self.size() {
            size if size <= STATIC_MIN => 0,
            size => (size / STATIC_STEP).clamp(STATIC_MIN, STATIC_MAX),
        };

        // The upper band comes first, so that the lower one stays free for ports that clients request.
        let bands = [(static_size, self.size()), (0, static_size)];
        let free = bands.into_iter().find_map(|(from, to)| {
            let count = to - from;
            let start = random(count.max(1) as u64) as usize;
            (0..count).map(|step| from + (start + step) % count).find(|offset| !self.is_taken(*offset))
        });

        let offset = free.ok_or(NodePortError::Full)?;
        self.bits[offset / 8] |= 1 << (offset % 8);
        Ok(i64::from(self.first) + offset as i64)
    }

    /// Releases a port. Ports that are not allocated are ignored.
    pub fn release(&mut self, port: i64) {
        if let Some(offset) = self.index_of(port) {
            self.bits[offset / 8] &= !(1 << (offset % 8));
        }
    }

    /// Whether the port is allocated.
    pub fn has(&self, port: i64) -> bool {
        self.index_of(port).is_some_and(|offset| self.is_taken(offset))
    }

    /// Allocated ports.
    pub fn iter(&self) -> impl Iterator<Item = i64> {
        (0..self.size())
            .filter(|offset| self.is_taken(*offset))
            .map(|offset| i64::from(self.first) + offset as i64)
    }

    fn size(&self) -> usize {
        usize::from(self.last.saturating_sub(self.first)) + 1
    }

    fn index_of(&self, port: i64) -> Option<usize> {
        let port = u16::try_from(port).ok().filter(|port| (self.first..=self.last).contains(port))?;
        Some(usize::from(port - self.first))
    }

    fn is_taken(&self, offset: usize) -> bool {
        self.bits[offset / 8] & (1 << (offset % 8)) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Random numbers that are the same for the same seed.
    fn seeded(mut seed: u64) -> impl FnMut(u64) -> u64 {
        move |below| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (seed >> 33) % below
        }
    }

    #[test]
    fn lower_band_is_reserved_while_upper_has_free_ports() {
        let mut ports = NodePortRange::new(30_000, 32_767);
        let mut random = seeded(1);

        // kube-apiserver keeps 86 of the usual range.
        let mut allocated: Vec<i64> =
            (0..2768 - 86).map(|_| ports.allocate_next(&mut random).unwrap()).collect();
        assert!(allocated.iter().all(|port| (30_086..=32_767).contains(port)));
        allocated.sort_unstable();
        allocated.dedup();
        assert_eq!(allocated.len(), 2768 - 86);

        assert_eq!(ports.allocate(30_000), Ok(()));
        for _ in 0..85 {
            assert!((30_001..30_086).contains(&ports.allocate_next(&mut random).unwrap()));
        }
        assert_eq!(ports.allocate_next(&mut random), Err(NodePortError::Full));

        ports.release(31_000);
        assert_eq!(ports.allocate_next(&mut random), Ok(31_000));
    }

    #[test]
    fn allocates_all_ports_of_small_range() {
        for size in [1, 2, 16, 17, 40] {
            let mut ports = NodePortRange::new(100, 99 + size);
            let mut random = seeded(2);
            let mut allocated: Vec<i64> =
                (0..size).map(|_| ports.allocate_next(&mut random).unwrap()).collect();
            allocated.sort_unstable();
            assert!(allocated.into_iter().eq(100..100 + i64::from(size)));
            assert_eq!(ports.allocate_next(&mut random), Err(NodePortError::Full));
        }
    }

    #[test]
    fn stores_allocated_ports_like_kube_apiserver() {
        let mut ports = NodePortRange::new(30_000, 30_011);
        assert!(ports.data().is_empty());

        for port in [30_000, 30_009] {
            ports.allocate(port).unwrap();
        }
        assert_eq!(ports.allocate(30_009), Err(NodePortError::Taken));
        assert_eq!(
            ports.allocate(30_012).unwrap_err().to_string(),
            "provided port is not in the valid range. The range of valid ports is 30000-30011"
        );
        assert!(
            [-1, 65_536, 29_999].into_iter().all(|port| ports.allocate(port).is_err() && !ports.has(port))
        );

        assert_eq!(ports.data(), [0b10, 0b1]);
        assert_eq!(NodePortRange::new(30_000, 30_011).with_allocated(&[0b10, 0b1]), ports);
        assert!(ports.iter().eq([30_000, 30_009]));

        // Bits beyond the end of the range are ignored.
        let all = NodePortRange::new(30_000, 30_011).with_allocated(&[0xff; 5]);
        assert_eq!((all.iter().count(), all.data()), (12, vec![0xf, 0xff]));
    }
}
