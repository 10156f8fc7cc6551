//! `gslbctl doctor`: what is wrong between this machine, the nodes and the parents of the zones, and what to do.
//!
//! ```text
//! context file --> api: port, TLS, sign-in and clock of each server --> status of one that answers
//!                                                                          |
//!   dns: UDP, TCP, EDNS and a large answer at each address  <--------------+  (without it: the hosts of the context file)
//!   zones: the delegation of each                           <--------------+
//!   reports: what the nodes say of each other, their disks, place data and certificates
//! ```
//!
//! What cannot be looked at is a finding of its own, and fails the command as a fault does.

mod api;
mod command;
mod dns;
mod ports;
mod reports;
mod zones;

pub(crate) use command::Doctor;
