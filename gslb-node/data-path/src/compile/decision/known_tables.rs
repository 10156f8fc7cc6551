//! Shares decision tables between pools within one compilation. Most pools differ only in their addresses.

use super::all_down_answer::AllDownAnswer;
use super::answer_source::Decider;
use super::decisions::{CachedAnswers, Rows};
use super::table::{Table, TableError};
use crate::steer::{Ranks, RegionStatus, Serving};
use std::collections::HashMap;
use std::sync::Arc;

/// The inputs that determine the rows of a decision table. The contents of the answers are not included.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(in crate::compile) struct TableShape {
    /// Memory address of the policy. The policy and the client classes outlive the compilation, so their memory
    /// addresses can identify them.
    policy: Option<usize>,
    classes: usize,
    regions: Vec<u16>,
    status: Vec<RegionStatus>,
    serving: [Option<Serving>; 2],
    all_down: Option<AllDownAnswer>,
}

impl TableShape {
    /// Collects the inputs that determine the decision table of `decider`. `regions` holds the counter index of each
    /// region.
    pub(in crate::compile) fn new(
        decider: &Decider<'_>,
        regions: &[u16],
        classes: &Arc<[Ranks]>,
        all_down: Option<AllDownAnswer>,
    ) -> Self {
        Self {
            policy: decider.policy.map(|policy| std::ptr::from_ref(policy).addr()),
            classes: classes.as_ptr().addr(),
            regions: regions.to_vec(),
            status: decider.view.status.clone(),
            serving: decider.serving.clone(),
            all_down,
        }
    }
}

/// The decision tables built so far, keyed by their inputs. Each is stored with the answers that it refers to.
#[derive(Debug, Default)]
pub(in crate::compile) struct KnownTables(HashMap<TableShape, (Arc<Table>, Vec<CachedAnswers>)>);

impl KnownTables {
    /// Returns a decision table that was built from the same inputs, if the current pool can reuse it.
    ///
    /// Encodes the pool's answers in `rows` and compares their IDs with the IDs in the table. If the IDs differ,
    /// discards the encoded answers and returns `None`.
    pub(in crate::compile) fn find(
        &self,
        shape: &TableShape,
        rows: &mut Rows<'_>,
    ) -> Result<Option<Arc<Table>>, TableError> {
        let Some((table, region_answers)) = self.0.get(shape) else { return Ok(None) };
        for (key, answers) in region_answers {
            if rows.answers(*key)? != *answers {
                rows.reset_bodies();
                return Ok(None);
            }
        }
        Ok(Some(Arc::clone(table)))
    }

    pub(in crate::compile) fn add(
        &mut self,
        shape: TableShape,
        table: Arc<Table>,
        region_answers: Vec<CachedAnswers>,
    ) {
        self.0.insert(shape, (table, region_answers));
    }
}
