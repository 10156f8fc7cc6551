//! What a worker counts. One writer each; anybody may read at any time.

use crate::wire::code::{rcode, rtype};
use crate::wire::cookie::Sender;
use std::sync::atomic::{AtomicU64, Ordering};

/// The labels of [`Counters::by_type`], in order.
pub const TYPES: [&str; 14] = [
    "A", "AAAA", "CNAME", "NS", "SOA", "MX", "TXT", "PTR", "SRV", "DS", "HTTPS", "SVCB", "ANY",
    "other",
];

/// The labels of [`Counters::by_code`], in order.
pub const CODES: [&str; 8] =
    ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "BADVERS", "BADCOOKIE"];

/// The labels of [`Counters::by_cookie`], in order.
pub const COOKIES: [&str; 3] = ["new", "known", "unknown"];

/// Regions that are counted; those numbered beyond share the last count. Numbers are never reused,
/// so this bounds the regions that a process ever saw, not those of one configuration.
const COUNTED: usize = 1024;

/// A number that one thread moves and others read.
///
/// A load and a store are enough for one writer, and cheaper than an atomic addition.
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    /// Adds one. Only the worker that owns the counters may.
    #[inline]
    pub fn add(&self) {
        self.add_many(1);
    }

    #[inline]
    pub fn add_many(&self, count: u64) {
        self.0.store(self.0.load(Ordering::Relaxed).wrapping_add(count), Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The counters of one worker, on cache lines of their own.
#[derive(Debug, Default)]
#[repr(align(128))]
pub struct Counters {
    types: [Count; TYPES.len()],
    codes: [Count; CODES.len()],
    cookies: [Count; COOKIES.len()],
    regions: Regions,
    /// Answers that did not fit and went out with TC.
    pub truncated: Count,
    pub subnet: Count,
    /// Queries for an alias that ends at a steered name: they count for both names.
    pub aliased: Count,
    pub slow: Count,
    /// Queries for the slow path that found it full.
    pub slow_full: Count,
    /// Packets that are no query: too short, or a response.
    pub dropped: Count,
    /// Answers above what a network gets in a second.
    pub above_limit: Count,
    /// Those of them that were cut short or dropped.
    pub limited: Count,
    /// Answers that the kernel did not take.
    pub unsent: Count,
    /// Queries whose handling panicked: a bug, answered with SERVFAIL.
    pub panics: Count,
    /// What came to anycast addresses, in whole batches.
    pub anycast: Count,
    /// Datagrams and connections of a proxy without a sound PROXY header.
    pub bad_proxy_header: Count,
}

#[derive(Debug)]
struct Regions(Box<[Count]>);

impl Default for Regions {
    fn default() -> Self {
        Self((0..COUNTED).map(|_| Count::default()).collect())
    }
}

impl Counters {
    pub fn by_type(&self) -> impl Iterator<Item = (&'static str, u64)> {
        TYPES.into_iter().zip(self.types.iter().map(Count::get))
    }

    pub fn by_code(&self) -> impl Iterator<Item = (&'static str, u64)> {
        CODES.into_iter().zip(self.codes.iter().map(Count::get))
    }

    pub fn by_cookie(&self) -> impl Iterator<Item = (&'static str, u64)> {
        COOKIES.into_iter().zip(self.cookies.iter().map(Count::get))
    }

    /// Steered answers that gave this region.
    pub fn of_region(&self, region: u16) -> u64 {
        self.region(region).map_or(0, Count::get)
    }

    /// Steered answers in all.
    pub fn steered(&self) -> u64 {
        self.regions.0.iter().map(Count::get).fold(0, u64::wrapping_add)
    }

    #[inline]
    pub(super) fn count_type(&self, qtype: u16) {
        let index = match qtype {
            rtype::A => 0,
            rtype::AAAA => 1,
            rtype::CNAME => 2,
            rtype::NS => 3,
            rtype::SOA => 4,
            rtype::MX => 5,
            rtype::TXT => 6,
            rtype::PTR => 7,
            rtype::SRV => 8,
            rtype::DS => 9,
            rtype::HTTPS => 10,
            rtype::SVCB => 11,
            rtype::ANY => 12,
            _ => 13,
        };
        if let Some(count) = self.types.get(index) {
            count.add();
        }
    }

    #[inline]
    pub(super) fn count_code(&self, code: u16) {
        let index = match code {
            ..=rcode::REFUSED => usize::from(code),
            rcode::BADCOOKIE => 7,
            _ => 6,
        };
        if let Some(count) = self.codes.get(index) {
            count.add();
        }
    }

    pub(super) fn count_cookie(&self, sender: Sender) {
        let [new, known, unknown] = &self.cookies;
        match sender {
            Sender::New => new.add(),
            Sender::Known => known.add(),
            Sender::Unverified => unknown.add(),
        }
    }

    #[inline]
    pub(super) fn count_region(&self, region: u16) {
        if let Some(count) = self.region(region) {
            count.add();
        }
    }

    #[inline]
    fn region(&self, region: u16) -> Option<&Count> {
        self.regions.0.get(usize::from(region).min(COUNTED - 1))
    }
}
