//! Seeded random numbers for tests, so that each run has the same inputs.

/// Advances `seed` and returns it (Marsaglia's xorshift64).
pub fn advance(seed: &mut u64) -> u64 {
    *seed ^= *seed << 13;
    *seed ^= *seed >> 7;
    *seed ^= *seed << 17;
    *seed
}

/// A random one of `choices`.
pub fn pick<T: Copy>(seed: &mut u64, choices: &[T]) -> T {
    choices[(advance(seed) % choices.len() as u64) as usize]
}
