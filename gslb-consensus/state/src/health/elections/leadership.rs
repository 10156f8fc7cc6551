//! Whether a pool has exactly one leader, and since when it has not.
