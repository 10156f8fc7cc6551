//! The tests, which all use real time.

mod listeners;
mod loopback;
mod proxy;
mod rfc7766;
mod rfc7828;
mod rfc7858;
mod rfc8467;
mod rfc9103;
mod rfc9660;
mod taps;
