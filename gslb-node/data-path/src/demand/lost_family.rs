//! Finds the address family of which a dual-stack name has no working address left.
//!
//! The other predictions omit an empty AAAA answer while IPv4 works, and count a CNAME as one answer for both families.

use crate::compile::pool_view::Kind;
use crate::outlook::{AnswerQuality, ClientClass, Outlook};
use gslb_api::AddressFamily;
use gslb_state::{Checks, State};

/// The answers of one group of names.
pub(super) struct Families<'a> {
    pub(super) state: &'a State,
    pub(super) checks: &'a Checks,
    pub(super) now: &'a Outlook,
    /// The answers while everything is up and in service.
    pub(super) usual: &'a Outlook,
    pub(super) classes: &'a [(ClientClass, f64)],
}

impl Families<'_> {
    /// Returns the family of which no client gets a working address, although the other family works.
    pub(super) fn lost(&self) -> Option<AddressFamily> {
        if !(self.is_declared(Kind::V4) && self.is_declared(Kind::V6)) {
            return None;
        }
        match (self.works(Kind::V4), self.works(Kind::V6)) {
            (true, false) if self.is_expected(Kind::V6) => Some(AddressFamily::Ipv6),
            (false, true) if self.is_expected(Kind::V4) => Some(AddressFamily::Ipv4),
            _ => None,
        }
    }

    fn is_declared(&self, family: Kind) -> bool {
        let mut sources = self.usual.with_nested().flat_map(Outlook::sources);
        sources.any(|source| source.view.kinds().contains(&family))
    }

    fn works(&self, family: Kind) -> bool {
        self.classes.iter().any(|(class, _)| self.works_for(class, family))
    }

    /// A working CNAME that cannot be followed counts for both families.
    fn works_for(&self, class: &ClientClass, family: Kind) -> bool {
        let (steps, _) = self.now.steps(class);
        for step in steps {
            for (answer, _) in step.outlook.answers_by_pool(&step.class, family) {
                let qualities = answer.qualities(self.checks);
                for ((endpoint, _), (quality, _)) in answer.endpoints.iter().zip(qualities) {
                    if quality <= AnswerQuality::Unchecked
                        && self.now.position_of(endpoint).is_none()
                    {
                        return true;
                    }
                }
            }
        }
        false
    }

    /// Returns whether clients would get a family without the failures. An idle standby alone does not add a family.
    fn is_expected(&self, family: Kind) -> bool {
        self.classes.iter().any(|(class, _)| self.is_usual_for(class, family))
            || self.has_excluded_address(family)
    }

    fn is_usual_for(&self, class: &ClientClass, family: Kind) -> bool {
        let (steps, _) = self.usual.steps(class);
        for step in steps {
            for (answer, _) in step.outlook.answers_by_pool(&step.class, family) {
                if answer.endpoints.iter().any(|(endpoint, _)| family.matches(&endpoint.target)) {
                    return true;
                }
            }
        }
        false
    }

    /// The failed addresses of host names are missing from the usual answers too.
    fn has_excluded_address(&self, family: Kind) -> bool {
        self.now.with_nested().flat_map(Outlook::sources).any(|source| {
            let pool = &source.view.pool;
            pool.endpoints.iter().any(|entry| {
                family.matches(&entry.target) && self.state.exclusion(pool, entry).is_some()
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demand::{Cells, ClientAnswers};
    use crate::tests::{self, set_health};
    use gslb_model::DnsName;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation};
    use gslb_test_traffic::TrafficFile;
    use std::collections::BTreeSet;

    /// `one` has the pool `blue`, and `two` also has `green`. `flat` and `outer` are aliases to `one`.
    fn dual_stack() -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        for (pool, host) in [("blue", 1), ("green", 2)] {
            file.pool(pool).monitor("m");
            file.endpoint(format!("{pool}-4"), "fra").address(format!("192.0.2.{host}"));
            file.endpoint(format!("{pool}-6"), "fra").address(format!("2001:db8::{host}"));
        }
        file.pool("flat").value("flatten", true);
        file.endpoint("flat-alias", "fra").alias("one.g.example");
        file.pool("outer");
        file.endpoint("outer-alias", "fra").alias("one.g.example");
        for (label, pool) in [("one", "blue"), ("flat", "flat"), ("outer", "outer")] {
            file.name(format!("{label}.g.example"), pool);
        }
        let two = r#"
[[names]]
name = "two.g.example"
pools = [{ pool = "blue", weight = 1 }, { pool = "green", weight = 1 }]
"#;
        let config = tests::state(&(file.finish() + two)).config;
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        empty.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
    }

    #[test]
    fn family_is_lost_once_no_pool_or_nested_name_serves_it() {
        for (down, expected) in [
            (&[][..], ""),
            // One pool without IPv6 denies all AAAA queries of `two`.
            (&["blue-6"][..], "flat ipv6, one ipv6, outer ipv6, two ipv6"),
            (&["green-6"][..], "two ipv6"),
            (&["blue-4"][..], "flat ipv4, one ipv4, outer ipv4"),
            (&["blue-4", "blue-6"][..], ""),
        ] {
            let mut state = dual_stack();
            set_health(&mut state, &["blue-4", "blue-6", "green-4", "green-6"], true);
            set_health(&mut state, down, false);
            let (cells, checks) = (Cells::uniform(&state), Checks::from_state(&state));
            let answers = ClientAnswers::new(&cells, &state, &checks, &BTreeSet::new()).unwrap();

            let mut lost = Vec::new();
            for (name, affected) in &answers.names {
                let label = name.to_string().replace(".g.example.", "");
                lost.extend(affected.lost_family.iter().map(|family| format!("{label} {family}")));
            }
            lost.sort();
            assert_eq!(lost.join(", "), expected, "{down:?}");

            let flat = answers.names.get(&"flat.g.example".parse::<DnsName>().unwrap());
            let is_harmed = flat.is_some_and(|flat| flat.shares.harmed() > 0.0);
            assert_eq!(is_harmed, down.contains(&"blue-4"), "{down:?}");
        }
    }
}
