//! The scripts of the days. The clients check every answer throughout, so a script adds only the checks of its day.

pub(crate) mod calm;
pub(crate) mod edits;
pub(crate) mod maintenance;
pub(crate) mod nodes;
pub(crate) mod outages;
pub(crate) mod secondary;
