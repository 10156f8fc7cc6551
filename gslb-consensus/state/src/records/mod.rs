//! Dynamic records, which are set individually in addition to the records of the traffic file.
//!
//! ```text
//! gslbctl record set, API --> UpdateRecords --> records by zone and name --+--> served zones
//!                                               configuration -------------+
//! ```
//!
//! An RRset that the traffic file defines cannot be set as a dynamic record. If a later file defines the same RRset,
//! the file takes precedence. The dynamic records are then hidden but retained, and are served again once the file no
//! longer defines the RRset.

mod clash;
mod condition;
mod dynamic_records;
mod edited_name;
mod pointers;
mod risky_edits;
mod rules;
mod served;
mod served_zone;
mod update_rcode;
pub(crate) mod update_records;

#[cfg(test)]
mod reference_tests;

pub use condition::Condition;
pub use dynamic_records::DynamicRecords;
pub use pointers::{PointerIndex, target_of};
pub(crate) use rules::RecordRules;
pub use served::DynamicRecordRef;
pub use served_zone::{ServedZone, ZoneAdditions};
pub use update_rcode::UpdateRcode;
pub use update_records::{Edit, UpdateRecords};
