//! Per-worker query counters. Each counter has a single writer, and any thread may read it at any time.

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

/// Number of per-region counters. Regions whose index is too high share the last counter. Region indexes are never
/// reused, so the limit counts every region that has existed since the process started.
const REGION_COUNTERS: usize = 1024;

/// A counter that one thread increments and other threads read.
///
/// A load and a store are enough for one writer, and cheaper than an atomic addition.
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    /// Increments the counter. Only the worker that owns the counter may call this.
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

/// The counters of one worker, aligned so that they share no cache line with other data.
#[derive(Debug, Default)]
#[repr(align(128))]
pub struct Counters {
    types: [Count; TYPES.len()],
    codes: [Count; CODES.len()],
    cookies: [Count; COOKIES.len()],
    regions: Regions,
    /// Responses that did not fit and were sent with the TC bit.
    pub truncated: Count,
    pub subnet: Count,
    /// Queries for a CNAME that resolves to a steered name. Such a query counts for both the CNAME owner and the
    /// steered name.
    pub aliased: Count,
    pub slow: Count,
    /// Queries that needed the slow path while its queue was full.
    pub slow_full: Count,
    /// Packets dropped because they are too short for a query, or are responses.
    pub dropped: Count,
    /// Responses that exceeded the rate limit of the client's network.
    pub above_limit: Count,
    /// Responses above the rate limit that were truncated or dropped.
    pub limited: Count,
    /// Responses that the kernel refused to send.
    pub unsent: Count,
    /// Queries whose handling panicked. A panic is a bug, and the client gets SERVFAIL.
    pub panics: Count,
    /// Queries received on anycast addresses, counted per batch.
    pub anycast: Count,
    /// Datagrams and connections from a proxy that lacked a valid PROXY header.
    pub bad_proxy_header: Count,
}

#[derive(Debug)]
struct Regions(Box<[Count]>);

impl Default for Regions {
    fn default() -> Self {
        Self((0..REGION_COUNTERS).map(|_| Count::default()).collect())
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

    /// Returns the number of steered answers that pointed to `region`.
    pub fn steered_to(&self, region: u16) -> u64 {
        self.region(region).map_or(0, Count::get)
    }

    /// Returns the total number of steered answers.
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
        self.regions.0.get(usize::from(region).min(REGION_COUNTERS - 1))
    }
}
