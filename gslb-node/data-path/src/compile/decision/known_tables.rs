//! Tables of one compilation, for pools that are decided alike: most differ in nothing but their addresses.

use super::all_down_answer::AllDownAnswer;
use super::answer_source::Decider;
use super::decisions::{LedTo, Rows};
use super::table::{Table, TableFault};
use crate::steer::{Ranks, RegionStatus, Serving};
use std::collections::HashMap;
use std::sync::Arc;

/// All that decides which answers the classes of a map are led to, but not what these are.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(in crate::compile) struct Form {
    /// Where the policy and the classes stand: both outlive the compilation.
    policy: Option<usize>,
    classes: usize,
    regions: Vec<u16>,
    status: Vec<RegionStatus>,
    serving: [Option<Serving>; 2],
    all_down: Option<AllDownAnswer>,
}

impl Form {
    /// That of a decision between regions that are counted by these numbers.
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

/// Tables by what decided them, with the answers that they lead to.
#[derive(Debug, Default)]
pub(in crate::compile) struct KnownTables(HashMap<Form, (Arc<Table>, Vec<LedTo>)>);

impl KnownTables {
    /// The table of that form, if the answers of another pool have the same ids in it; `rows` has encoded them then.
    pub(in crate::compile) fn find(
        &self,
        form: &Form,
        rows: &mut Rows<'_>,
    ) -> Result<Option<Arc<Table>>, TableFault> {
        let Some((table, led_to)) = self.0.get(form) else { return Ok(None) };
        for (given, answers) in led_to {
            if rows.answers(*given)? != *answers {
                rows.begin_again();
                return Ok(None);
            }
        }
        Ok(Some(Arc::clone(table)))
    }

    pub(in crate::compile) fn add(&mut self, form: Form, table: Arc<Table>, led_to: Vec<LedTo>) {
        self.0.insert(form, (table, led_to));
    }
}
