//! The commands for a cluster that has lost a site: `take-over`, `choose` and `takeovers`.
//!
//! ```text
//! take-over, choose: request the plan -> print it -> the cluster's name is typed -> send the request to one node
//! ```

mod choose;
mod discarded;
mod list;
mod take_over;

pub(super) use choose::Choose;
pub(super) use list::Takeovers;
pub(super) use take_over::TakeOver;

use crate::confirm::{is_interactive, read_answer};
use crate::print::Output;
use crate::{CtlError, Result};
use clap::Args;

/// The options of a command that needs the cluster's name typed out.
#[derive(Debug, Args)]
#[group(skip)]
struct Confirmation {
    /// Show the effect, and change nothing.
    #[arg(long, visible_alias = "dry-run")]
    plan: bool,
    /// The reason, for the audit trail.
    #[arg(long, required_unless_present = "plan")]
    reason: Option<String>,
    /// The cluster's name, to confirm without a prompt.
    #[arg(long, value_name = "CLUSTER")]
    confirm: Option<String>,
}

impl Confirmation {
    /// Returns an error unless the operator gives the name `cluster`. Without `--confirm`, prints the plan with
    /// `print_plan` and prompts for the name.
    fn require(
        &self,
        cluster: &str,
        output: Output,
        print_plan: impl FnOnce(Output),
    ) -> Result<()> {
        let typed = match &self.confirm {
            Some(name) => name.clone(),
            None if is_interactive() && !output.json => {
                print_plan(output);
                read_answer(&format!("Type the name of the cluster ({cluster}) to continue: "))?
            }
            None => String::new(),
        };
        if typed.trim() == cluster {
            return Ok(());
        }
        let problem = match typed.trim() {
            "" => format!("type the cluster's name at the prompt, or use --confirm {cluster}"),
            wrong => format!("the cluster's name is {cluster}, not {wrong:?}"),
        };
        Err(CtlError::Usage(format!("nothing was changed: {problem}")))
    }
}
