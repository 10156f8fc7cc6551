//! Macros for the texts that are part of the replicated state: refusals and audit records.
//!
//! Older versions word some of these texts differently, and all members must reach the same state. A cluster therefore
//! uses the old wording before format generation 13.

/// Selects a text by format generation: `worded!(generation, "current text", "text up to generation 2")`. Both texts
/// may contain variable names in braces.
macro_rules! worded {
    ($generation:expr, $now:literal, $before:literal) => {
        if $generation.has($crate::OldFeature::PlainWording) {
            format!($now)
        } else {
            format!($before)
        }
    };
}

/// Returns a refusal from the enclosing function: `refuse!(NotFound, "there is no region {id}")`. It also accepts a
/// format generation and two texts, like `worded!`.
macro_rules! refuse {
    ($code:ident, $what:literal $(, $value:expr)* $(,)?) => {
        refuse!($code, format!($what $(, $value)*))
    };
    ($code:ident, $generation:expr, $now:literal, $before:literal) => {
        refuse!($code, worded!($generation, $now, $before))
    };
    ($code:ident, $what:expr) => {
        return Err($crate::Reply::refused($crate::RefusalCode::$code, $what))
    };
}

#[cfg(test)]
mod tests {
    use crate::bench::{drain, overriding, region};
    use crate::{Command, DesiredRole, Generation, Proposal, SetLoadShedding};

    #[test]
    fn worded_selects_text_by_generation() {
        let reason = "x";
        let text = |generation: Generation| worded!(generation, "now {reason}", "before {reason}");
        assert_eq!(text(Generation::THIRTEENTH), "now x");
        assert_eq!(text(Generation::SECOND), "before x");
    }

    #[test]
    fn summaries_match_each_generations_wording() {
        let over = overriding("INC-1", drain(region("fra")));
        let kept = [("fra".parse().unwrap(), 405)].into();
        let shed = SetLoadShedding { kept, reason: String::new(), manual_shares: [].into() };
        let shed = Proposal::from(Command::SetLoadShedding(shed));
        let both = |generation| [&over, &shed].map(|command| command.summary_in(generation));
        let before = ["drain region fra, overruling safety", "for their capacity fra keeps 40.5 %"];
        let now = ["drain region fra, with --override-safety", "load shedding: fra sheds 59.5 %"];
        assert_eq!(both(Generation::SECOND), before);
        assert_eq!(both(Generation::THIRTEENTH), now);
    }

    #[test]
    fn role_descriptions_match_each_generations_wording() {
        let standby = DesiredRole { learner: true, drained: true, replaced_by: Some(4) };
        let both =
            |generation| [standby, DesiredRole::default()].map(|role| role.describe(generation));
        let before = ["stands by, drained, replaced by node 4", "votes"];
        assert_eq!(both(Generation::SECOND), before);
        let now = ["standby, drained, replaced by node 4", "voter"];
        assert_eq!(both(Generation::THIRTEENTH), now);
    }
}
