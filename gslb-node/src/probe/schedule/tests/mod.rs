//! Tests of the scheduler. `tasks` covers single targets, and `sites` covers many of them in simulated time.

mod sites;
mod tasks;
