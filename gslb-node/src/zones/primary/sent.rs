//! Keeps the zone copies that this node sent last. An IXFR is computed as the difference from such a copy.
//!
//! The copies are kept separately for each server. Nodes create different ECDSA signatures for the same records, so the
//! serial alone does not identify the data that a server has.

use crate::zones::Zones;
use gslb_api::TransferLine;
use gslb_data_path::compile::ZoneCopy;
use gslb_model::DnsName;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

pub(crate) const PEER_PATH: &str = "/v1/transfers";

/// Memory limit for all copies, in bytes. The oldest copies are evicted first.
const BYTES_MAX: usize = 256 << 20;
/// Number of bytes that each entry counts towards the memory limit, in addition to its records. This overhead also
/// limits the number of entries.
const OVERHEAD: usize = 1 << 10;

/// The recipient of a transfer: a secondary server at one address, for one zone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Recipient {
    pub(crate) secondary: String,
    pub(crate) zone: DnsName,
    pub(crate) address: IpAddr,
}

/// The serial of the last transfer by any member, by the names of the secondary and the zone.
pub(in crate::zones) type TransferredSerials = BTreeMap<(String, String), u32>;

#[derive(Default)]
pub(crate) struct SentCopies {
    all: BTreeMap<Recipient, LastTransfer>,
    /// The recipients in `all`, ordered by the time of their last transfer.
    by_age: BTreeSet<(u64, Recipient)>,
    bytes: usize,
}

struct LastTransfer {
    copy: Arc<ZoneCopy>,
    /// The zone copy that the last IXFR started from. The secondary server still has this copy if that transfer was
    /// interrupted near its end.
    before: Option<Arc<ZoneCopy>>,
    at_ms: u64,
}

impl LastTransfer {
    fn copies(&self) -> impl Iterator<Item = &Arc<ZoneCopy>> {
        [&self.copy].into_iter().chain(&self.before)
    }

    fn bytes(&self) -> usize {
        OVERHEAD + self.copies().map(|copy| copy.bytes()).sum::<usize>()
    }
}

impl SentCopies {
    fn remove(&mut self, recipient: &Recipient) -> Option<LastTransfer> {
        let last = self.all.remove(recipient)?;
        self.by_age.remove(&(last.at_ms, recipient.clone()));
        self.bytes -= last.bytes();
        Some(last)
    }
}

impl Zones {
    pub(crate) fn sent_copy(&self, recipient: &Recipient, serial: u32) -> Option<Arc<ZoneCopy>> {
        let sent = self.sent.lock();
        sent.all.get(recipient)?.copies().find(|copy| copy.serial == serial).cloned()
    }

    /// Records that `copy` was sent to a server. `before` is the copy that the server had previously.
    pub(crate) fn note_sent(
        &self,
        recipient: Recipient,
        copy: Arc<ZoneCopy>,
        before: Option<Arc<ZoneCopy>>,
    ) {
        let last = LastTransfer { copy, before, at_ms: gslb_clock::unix_ms() };
        let mut sent = self.sent.lock();
        sent.remove(&recipient);
        while sent.bytes + last.bytes() > BYTES_MAX
            && let Some((_, oldest)) = sent.by_age.pop_first()
        {
            sent.remove(&oldest);
        }
        sent.bytes += last.bytes();
        sent.by_age.insert((last.at_ms, recipient.clone()));
        sent.all.insert(recipient, last);
    }

    /// Returns the last transfer of each zone to each server, among the transfers of all reachable members.
    pub(in crate::zones) async fn transfers_of_members(&self) -> Vec<TransferLine> {
        let mut transfers: Vec<TransferLine> = self.context.collect_from_peers(PEER_PATH).await;
        transfers.extend(self.transfers_sent());
        let recipient = |transfer: &TransferLine| {
            (transfer.secondary.clone(), transfer.zone.clone(), transfer.address)
        };
        transfers.sort_by_cached_key(|transfer| (recipient(transfer), Reverse(transfer.at_ms)));
        transfers.dedup_by_key(|transfer| recipient(transfer));
        transfers
    }

    /// Returns the serials that the members last sent, as collected at most `age_max` before this call. Concurrent
    /// callers share one request to each member.
    pub(super) async fn transferred_serials(&self, age_max: Duration) -> Arc<TransferredSerials> {
        let called = Instant::now();
        let mut cached = self.transferred_serials.lock().await;
        if let Some((at, serials)) = &*cached
            && *at + age_max >= called
        {
            return Arc::clone(serials);
        }
        let (at, mut transfers) = (Instant::now(), self.transfers_of_members().await);
        transfers.sort_by_key(|transfer| transfer.at_ms);
        let mut serials = TransferredSerials::new();
        for transfer in transfers {
            serials.insert((transfer.secondary, transfer.zone), transfer.serial);
        }
        Arc::clone(&cached.insert((at, Arc::new(serials))).1)
    }

    pub(crate) fn transfers_sent(&self) -> Vec<TransferLine> {
        let line = |(recipient, last): (&Recipient, &LastTransfer)| TransferLine {
            secondary: recipient.secondary.clone(),
            zone: recipient.zone.to_string(),
            address: recipient.address,
            serial: last.copy.serial,
            node: self.context.identity.name.clone(),
            at_ms: last.at_ms,
        };
        self.sent.lock().all.iter().map(line).collect()
    }
}
