//! Private address ranges, which have no location.

/// RFC 1918, shared (RFC 6598), loopback and link-local space: first address and length.
pub(crate) const V4: [(u32, u8); 6] = [
    (0x0A00_0000, 8),
    (0x6440_0000, 10),
    (0x7F00_0000, 8),
    (0xA9FE_0000, 16),
    (0xAC10_0000, 12),
    (0xC0A8_0000, 16),
];

/// Unique local (RFC 4193) and link-local space, by the top 64 bits.
pub(crate) const V6: [(u64, u8); 2] = [(0xFC00 << 48, 7), (0xFE80 << 48, 10)];
