//! Records that are set one by one, beside those of the traffic file.
//!
//! ```text
//! gslbctl record set, API --> UpdateRecords --> records by zone and name --+--> what is served
//!                                               configuration -------------+
//! ```
//!
//! What a name has of one type belongs to the traffic file if that declares it, and is refused here. If a later file
//! declares it, the file counts. What was set before is kept, and is served again once no file declares it.

mod clash;
mod condition;
mod edited_name;
mod served;
mod served_zone;
mod single_records;
mod update_rcode;
mod update_records;

pub use condition::Condition;
pub use served::SingleRecord;
pub use served_zone::{Beside, ServedZone};
pub use single_records::SingleRecords;
pub use update_rcode::UpdateRcode;
pub use update_records::{Edit, UpdateRecords};
