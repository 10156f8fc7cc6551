//! The DNSSEC keys during and after a takeover.
//!
//! ```text
//! nodes are lost --> pause: no key rollover starts or advances
//! a node rejoins --> kept_keys: the keys that only its side had are published too; its KSKs also sign the key RRsets
//!                      '--> ReleaseKeptKeys: the parent has no DS record for the key --caches expire--> removed
//! ```

pub(super) mod kept_keys;
mod pause;
pub(super) mod release;
