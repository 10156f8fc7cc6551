//! The findings of safety checks that a caller can accept one by one.

use crate::{Generation, OldFeature, Proposal, RefusalCode, Reply, Role};
use serde::{Deserialize, Serialize};

macro_rules! risks {
    ($($(#[$doc:meta])* $name:ident = $code:literal, $role:ident, $refusal:ident;)+) => {
        /// The kind of a finding. The order is part of the log format, so only append variants.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Risk { $($(#[$doc])* $name,)+ }

        impl Risk {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Returns the argument of `--accept`.
            pub fn code(self) -> &'static str {
                match self { $(Self::$name => $code,)+ }
            }

            /// Returns the role that may accept the risk.
            pub fn role(self) -> Role {
                match self { $(Self::$name => Role::$role,)+ }
            }

            pub fn refusal_code(self) -> RefusalCode {
                match self { $(Self::$name => RefusalCode::$refusal,)+ }
            }
        }
    };
}

risks! {
    Freeze = "freeze", Admin, SafetyRule;
    AtLeast = "at-least", Admin, SafetyRule;
    NeverTogether = "never-together", Admin, SafetyRule;
    WeightStep = "max-weight-step", Admin, SafetyRule;
    LastRegion = "last-region", Admin, SafetyRule;
    /// An override leaves a pool with only regions of weight 0.
    StandbyOnly = "standby-only", Operator, SafetyRule;
    NothingMoves = "nothing-moves", Admin, SafetyRule;
    /// The change conflicts with a drill. Accepting this risk aborts the drill.
    RunningDrill = "running-drill", Admin, Drill;
    DrillDuringOutage = "drill-during-outage", Admin, Drill;
    Overload = "overload", Admin, Overload;
    Budget = "budget", Admin, Limit;
    Removal = "removal", Operator, SafetyRule;
    LostAnswers = "lost-answers", Operator, SafetyRule;
    FailingEndpoints = "failing-endpoints", Operator, SafetyRule;
    EndsDrain = "ends-drain", Operator, SafetyRule;
    SwitchesSite = "switches-site", Operator, SafetyRule;
    /// Unless this risk is accepted, an endpoint keeps its previous CNAME target. No change is refused for it.
    UnresolvedHosts = "unresolved-hosts", Admin, SafetyRule;
}

/// A risk that the replicated state shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub risk: Risk,
    pub problem: String,
    /// The end of the refusal before generation 16. Refusals are replicated, so all members must word them alike.
    pub(crate) released_advice: String,
}

impl Violation {
    pub fn refusal(&self, generation: Generation) -> Reply {
        let Self { risk, problem, released_advice } = self;
        let message = match generation.has(OldFeature::Acceptance) {
            true => format!(
                "{problem}. If this is intended, an {} can add --accept {}",
                risk.role(),
                risk.code()
            ),
            false => format!("{problem}{released_advice}"),
        };
        Reply::refused(risk.refusal_code(), message)
    }
}

impl Proposal {
    pub fn accepts(&self, risk: Risk) -> bool {
        self.overrides_safety() || self.details.accepted.contains(&risk)
    }

    /// Returns whether the proposal waives a check that only an admin may waive.
    pub fn needs_admin(&self) -> bool {
        self.has_safety_override()
            || self.details.accepted.iter().any(|risk| risk.role() == Role::Admin)
    }
}
