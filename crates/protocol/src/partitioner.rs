//! The partition that clients choose for a key.

/// The hashes of a key that common clients divide by the number of partitions: murmur2 (Java, franz-go), CRC-32
/// (librdkafka) and FNV-1a (Sarama).
pub fn key_hashes(key: &[u8]) -> [u32; 3] {
    let mut crc = flate2::Crc::new();
    crc.update(key);
    let fnv = key.iter().fold(0x811c_9dc5_u32, |hash, &byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    [
        murmur2(key) & 0x7fff_ffff,
        crc.sum(),
        (fnv as i32).unsigned_abs(),
    ]
}

/// The partition of a key in a topic of `partitions` partitions, as the Java client chooses it.
pub fn partition_for_key(key: &[u8], partitions: usize) -> usize {
    // Java takes the hash as a signed number and clears the sign.
    let positive = murmur2(key) & 0x7fff_ffff;
    positive as usize % partitions.max(1)
}

/// The 32-bit MurmurHash 2 of `bytes`, with the seed that Kafka uses.
pub fn murmur2(bytes: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const MULTIPLIER: u32 = 0x5bd1_e995;
    const SHIFT: u32 = 24;

    // The length enters as Java's 32-bit int; longer keys do not exist there.
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks();
    for word in words {
        let mut mixed = u32::from_le_bytes(*word);
        mixed = mixed.wrapping_mul(MULTIPLIER);
        mixed ^= mixed >> SHIFT;
        mixed = mixed.wrapping_mul(MULTIPLIER);
        hash = hash.wrapping_mul(MULTIPLIER) ^ mixed;
    }
    if !rest.is_empty() {
        let shifted = rest
            .iter()
            .rev()
            .fold(0u32, |word, &byte| word << 8 | u32::from(byte));
        hash = (hash ^ shifted).wrapping_mul(MULTIPLIER);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(MULTIPLIER);
    hash ^ hash >> 15
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hashes_of_a_key_are_the_published_ones() {
        let fnv = (0xbf9c_f968_u32 as i32).unsigned_abs();
        let murmur = -790_332_482_i32 as u32 & 0x7fff_ffff;
        assert_eq!(key_hashes(b"foobar"), [murmur, 0x9ef6_1f95, fnv]);
    }
}
