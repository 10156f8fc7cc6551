//! The `gslbctl rule` commands, which manage safety rules.

use crate::change::{Expect, Preview};
use crate::print::{Table, utc};
use crate::read::{Read, print_staleness};
use crate::values::canonical;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ListRules;
use gslb_api::{
    Applied, ChangeRequest, Consistency, DefaultRulesRequest, ReadParams, RemoveRuleRequest,
    RuleRequest, RulesReply,
};
use gslb_state::safety::{DEFAULT_RULES, Rule};
use jiff::Timestamp;

commands! {
    /// Manage the safety rules that refuse risky changes.
    pub enum RuleCommand {
        Add(Add),
        AddDefaults(AddDefaults),
        List(List),
        Remove(Remove),
    }
}

/// Create or replace a safety rule.
#[derive(Debug, Args)]
#[command(after_help = "\
RULE is one of the following, where R is a region and S is an anycast site:
  at-least N of R,R,..
      N of these regions must stay in service. A region is in service if, in at
      least one pool, it has a weight above 0, an endpoint that is up, and no
      running drill.
  never-together R,R,..
      Only one of these regions may be out of service at a time.
  at-least N of sites S,S,..
      N of these sites must stay announced.
  never-together sites S,S,..
      Only one of these sites may be withdrawn at a time.
  max-weight-step N [of R,R,..]
      One command may change a weight by at most N.
  max-removal
      An apply needs confirmation to remove names that receive queries, or to
      remove more than 10 names and over 30 % of all names.
  protect-answers
      An apply needs confirmation to break other answers that receive queries.
      A zone transfer that removes most zones or answers is held.
      A GeoIP rollout needs confirmation to lose a kind of data.
  probe-first
      An apply may not leave a working name with only failing endpoints.
  protect-regions
      An apply may not leave a working region with only failing endpoints, and
      `force down` may not switch a working name with single_site.
  freeze DAY HH:MM-DAY HH:MM [+HH:MM]
      No changes are allowed in this part of each week, in UTC or at the offset.
  freeze FROM/UNTIL
      No changes are allowed in this period, such as
      2026-12-20T00:00Z/2027-01-02T06:00Z.

The rules apply to `apply`, `set-weight`, `force`, `drain`, `clear`, `failback`, `switchover`, `anycast` and the \
start of a drill. \
They never block health checks or the end of a drill. If a rule is already violated, it refuses only changes that \
make the violation worse. An admin can waive one rule with --accept CODE and a reason.

Examples:
  gslbctl rule add two-left 'at-least 2 of fra,iad,sin' --reason \"capacity\"
  gslbctl rule add weekend 'freeze fri 16:00-mon 06:00 +01:00' \\
    --reason \"no staff on weekends\"
  gslbctl rule add slowly 'max-weight-step 20' --reason \"INC-12\"")]
pub struct Add {
    /// The rule's name.
    name: String,
    /// The rule, in quotes; see below.
    rule: String,
    /// The reason, which is shown to users whose changes the rule refuses.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    expect: Expect,
    #[command(flatten)]
    preview: Preview,
}

impl Add {
    async fn run(self, session: &Session) -> Result<()> {
        let Ok(rule) = canonical::<Rule>(&to_api_form(&self.rule)?);
        let rule =
            RuleRequest { name: self.name, rule, reason: self.reason, expect: self.expect.expect };
        session.set(&ChangeRequest::Rule(rule), self.preview, "").await
    }
}

/// Add the safety rules that every new cluster has.
#[derive(Debug, Args)]
#[command(after_help = "\
The default rules are max-removal, protect-answers, probe-first and protect-regions. The command adds those that the \
cluster lacks. Without these rules, the same checks only print warnings. `gslbctl rule add --help` describes each rule.

Examples:
  gslbctl rule add-defaults --plan
  gslbctl rule add-defaults --reason \"CHG-12\"")]
pub struct AddDefaults {
    /// The reason, which is shown to users whose changes the rules refuse.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    preview: Preview,
}

impl AddDefaults {
    async fn run(self, session: &Session) -> Result<()> {
        if !self.preview.plan {
            let latest = ReadParams { consistency: Consistency::Linearizable };
            let reply: RulesReply = session.client()?.get_with(ListRules, &latest).await?;
            if includes_defaults(reply.rules.iter().map(|line| line.rule.as_str())) {
                if !session.output.json {
                    session
                        .output
                        .line("the cluster already has all default rules; nothing was changed");
                }
                let unchanged = Applied::new(reply.revision, "no changes".to_owned());
                return session.finish_change(&unchanged, None);
            }
        }
        let defaults = DefaultRulesRequest { reason: self.reason };
        session.set(&ChangeRequest::DefaultRules(defaults), self.preview, "").await
    }
}

/// Returns whether every default rule is among the rule expressions.
fn includes_defaults<'r>(expressions: impl Iterator<Item = &'r str>) -> bool {
    let rules: Vec<Rule> = expressions.filter_map(|text| text.parse().ok()).collect();
    DEFAULT_RULES.iter().all(|rule| rules.contains(rule))
}

/// Remove a safety rule.
#[derive(Debug, Args)]
#[command(
    alias = "clear",
    after_help = "Examples:\n  gslbctl rule remove weekend --reason \"INC-13\""
)]
pub struct Remove {
    /// The rule's name.
    name: String,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    expect: Expect,
    #[command(flatten)]
    preview: Preview,
}

impl Remove {
    async fn run(self, session: &Session) -> Result<()> {
        let remove =
            RemoveRuleRequest { name: self.name, reason: self.reason, expect: self.expect.expect };
        session.set(&ChangeRequest::RemoveRule(remove), self.preview, "").await
    }
}

/// List the safety rules.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl rule list\n  gslbctl rule list --json | jq '.rules[].name'"
)]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    async fn run(self, session: &Session) -> Result<()> {
        let mut reply: RulesReply =
            session.client()?.get_with(ListRules, &self.read.params()).await?;
        reply.rules.iter_mut().for_each(|rule| rule.text = to_display_form(&rule.rule));
        session.output.show(&reply, |o| {
            let headings = ["RULE", "SAYS", "WHO", "WHY"];
            let mut table = Table::new(&headings).if_empty("no safety rules");
            for rule in &reply.rules {
                table.row(&[&rule.name, &rule.text, &rule.owner, &rule.reason]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Converts the dates of a one-time freeze to ms since the Unix epoch, as the API expects. Other rules are returned
/// unchanged.
fn to_api_form(rule: &str) -> Result<String> {
    let (word, rest) = rule.trim().split_once(' ').unwrap_or((rule, ""));
    let once = rest.split_once('/').filter(|_| word.eq_ignore_ascii_case("freeze"));
    let Some((from, until)) = once else { return Ok(rule.to_owned()) };
    let ms = |text: &str| {
        let text = text.trim();
        if text.bytes().all(|b| b.is_ascii_digit()) {
            return Ok(text.to_owned());
        }
        let moment = text.parse::<Timestamp>().map_err(|reason| {
            CtlError::Usage(format!(
                "{text:?}: expected a date and time, such as 2026-12-20T00:00Z: {reason}"
            ))
        });
        moment.map(|moment| moment.as_millisecond().to_string())
    };
    Ok(format!("freeze {}/{}", ms(from)?, ms(until)?))
}

/// Formats a rule for display, with the times of a one-time freeze in UTC.
fn to_display_form(rule: &str) -> String {
    let once = rule.strip_prefix("freeze ").and_then(|rest| rest.split_once('/'));
    let moments = once.and_then(|(from, until)| Some((from.parse().ok()?, until.parse().ok()?)));
    match moments {
        Some((from, until)) => format!("freeze {} / {}", utc(from), utc(until)),
        None => rule.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freeze_dates_convert_to_ms_and_back() {
        let sent = to_api_form("freeze 2026-12-20T00:00Z/2027-01-02T06:00+01:00").unwrap();
        assert_eq!(sent, "freeze 1797724800000/1798866000000");
        assert_eq!(to_display_form(&sent), "freeze 2026-12-20 00:00:00Z / 2027-01-02 05:00:00Z");
        assert_eq!(to_api_form("freeze 5/6").unwrap(), "freeze 5/6");
        for same in ["freeze fri 16:00-mon 06:00 +01:00", "at-least 2 of fra,iad"] {
            assert_eq!(
                (to_api_form(same).unwrap(), to_display_form(same)),
                (same.to_owned(), same.to_owned())
            );
        }
        assert!(to_api_form("freeze tomorrow/never").is_err());
    }

    #[test]
    fn defaults_are_complete_only_with_all_four_rules() {
        let rules =
            ["max-removal", "freeze 5/6", "probe-first", "protect-answers", "protect-regions"];
        assert!(includes_defaults(rules.into_iter()));
        assert!(!includes_defaults(rules.into_iter().take(4)));
    }
}
