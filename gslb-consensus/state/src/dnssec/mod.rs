//! DNSSEC state: the signed zones and their keys.
//!
//! ```text
//! SignZone --> signed: every node answers with signatures --cached unsigned answers expire--> the parent may
//!                |                                            publish the DS record (AllowDs)
//!                '--- DisableZone, after cached DS and DNSKEY records expire; UnsignZone, immediately --> unsigned
//! ```
//!
//! [`rollover`] replaces the KSK, on request or as scheduled by a [`KeyPlan`]. The KSK also signs all records, unless
//! the zone has a separate ZSK ([`ZoneSigning`]). Private keys are encrypted with the cluster key. The DNSSEC state is
//! retained when a zone is removed from the traffic file, so a zone that was removed by mistake returns with its key.

mod allow_ds;
mod cached;
mod disable_zone;
mod hide_names;
mod key_command;
mod ksk;
mod seal_zone_keys;
mod secrets;
mod sign_zone;
mod signed_zone;
mod takeover;
mod unsign_zone;
mod zsk;

#[cfg(test)]
mod tests;

pub use ksk::rollover;

pub use allow_ds::AllowDs;
pub use disable_zone::{DisableStep, DisableZone, Disabling};
pub use hide_names::HideNames;
pub use ksk::abandon_rollover::AbandonRollover;
pub use ksk::change_algorithm::ChangeAlgorithm;
pub use ksk::confirm_ds::ConfirmDs;
pub use ksk::plan_rollovers::{KeyPlan, PlanRollovers};
pub use ksk::start_rollover::StartRollover;
pub use ksk::step_rollover::StepRollover;
pub use rollover::{Rollover, Stage};
pub use seal_zone_keys::SealZoneKeys;
pub use sign_zone::SignZone;
pub use signed_zone::{SignedZone, SignedZones};
pub use takeover::kept_keys::KeptKey;
pub(crate) use takeover::kept_keys::PublishedKeys;
pub use takeover::release::ReleaseKeptKeys;
pub use unsign_zone::UnsignZone;
pub use zsk::set_zone_signing::SetZoneSigning;
pub use zsk::step_zone_signing::StepZoneSigning;
pub use zsk::zone_signing::{ZoneSigning, Zsk};
