//! The history of one period, as a request sees it: this node's files, and the records that only other members have.
//!
//! A member whose disk is full or hangs has no records of that time, and cannot store copies either. Each request
//! therefore borrows them.

use super::fill::Page;
use super::record::Record;
use super::spans::Spans;
use super::{DAY_MS, History, Span};
use crate::incidents::Incidents;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A shorter period without data is not reported, in ms. The current moment is always in such a period.
const REPORTED_GAP_MS: u64 = 5_000;
/// How long a request waits for the records of other members.
const BORROW_TIMEOUT: Duration = Duration::from_secs(3);
/// The most records that one request borrows, apart from its last page.
const BORROWED_RECORDS_MAX: usize = 50_000;

pub(super) struct Excerpt {
    history: Arc<History>,
    pub(super) period: Span,
    /// The name of this node.
    pub(super) node: String,
    /// The parts of the period for which the records are complete.
    pub(super) recorded: Spans,
    borrowed: Vec<Record>,
    /// The periods that the borrowed records cover.
    borrowed_spans: Spans,
}

impl Excerpt {
    pub(super) fn new(history: &Arc<History>, period: Span, node: &str) -> Self {
        Self {
            history: Arc::clone(history),
            period,
            node: node.to_owned(),
            recorded: history.recorded().within(period),
            borrowed: Vec::new(),
            borrowed_spans: Spans::default(),
        }
    }

    /// Adds the records of another member.
    pub(super) fn add(&mut self, page: Page) {
        self.recorded.add(page.span);
        self.borrowed_spans.add(page.span);
        self.borrowed.extend(page.records);
    }

    /// Returns the parts of the period without complete records.
    pub(super) fn gaps(&self) -> Vec<Span> {
        let mut gaps = self.recorded.gaps(self.period);
        gaps.retain(|gap| gap.1 - gap.0 >= REPORTED_GAP_MS);
        gaps
    }

    pub(super) fn is_missing_everywhere(&self, gap: Span) -> bool {
        self.history.is_missing_everywhere(gap)
    }

    /// Returns the gaps for which another member may have records.
    pub(super) fn own_gaps(&self) -> Vec<Span> {
        let mut gaps = self.gaps();
        gaps.retain(|gap| !self.is_missing_everywhere(*gap));
        gaps
    }

    /// Calls `each` with the records before the end of the period. It starts early enough to include a baseline.
    pub(super) fn replay(&self, mut each: impl FnMut(Record)) -> io::Result<()> {
        let Span(from_ms, to_ms) = self.period;
        let first_day = (from_ms.max(self.history.floor_ms()) / DAY_MS).saturating_sub(1);
        for day in first_day..=to_ms / DAY_MS {
            let mut records = self.history.day(day)?;
            // `fill` may have stored a borrowed period meanwhile. No other member has the records of a lone node.
            records.retain(|record| record.alone || !self.borrowed_spans.contains(record.at_ms));

            let borrowed = self.borrowed.iter().filter(|record| record.at_ms / DAY_MS == day);
            records.extend(borrowed.cloned());
            records.sort_by_key(|record| record.at_ms);
            records.into_iter().filter(|record| record.at_ms < to_ms).for_each(&mut each);
        }
        Ok(())
    }
}

impl Incidents {
    /// Returns the history of a period, and fills this node's gaps from the reachable members.
    pub(super) async fn excerpt(&self, period: Span) -> Excerpt {
        let mut excerpt = Excerpt::new(&self.history, period, &self.context.identity.name);
        let borrow_from_all = async {
            for member in self.context.other_serving_members() {
                if self.context.heartbeats.is_silent(member) {
                    continue;
                }
                if let Err(reason) = self.borrow(member, &mut excerpt).await {
                    tracing::debug!(member, reason, "cannot read the history of another member");
                }
            }
        };
        let _ = timeout(BORROW_TIMEOUT, borrow_from_all).await;
        excerpt
    }

    async fn borrow(&self, member: u64, excerpt: &mut Excerpt) -> Result<(), String> {
        // The newest records matter most.
        for mut gap in excerpt.own_gaps().into_iter().rev() {
            while excerpt.borrowed.len() < BORROWED_RECORDS_MAX
                && let Some(page) = self.fetch_page(member, gap).await?
            {
                gap.0 = page.span.1;
                excerpt.add(page);
            }
        }
        Ok(())
    }
}
