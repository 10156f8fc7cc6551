//! Conformance tests, with one file for each RFC. Tests are named after the sections that they cover.

mod rfc1995;
mod rfc1996;
mod rfc2136;
mod rfc5936;
mod rfc7858;
mod rfc8945;
mod rfc9103;
mod rfc9432;
