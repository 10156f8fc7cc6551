//! The `gslbctl cluster rotate-ca` command, which replaces the cluster's CA.

use crate::input::read_text;
use crate::print::{Output, now_ms};
use crate::{Result, Session};
use clap::Args;
use gslb_identity::{AdminIdentity, Authority, Validity};
use std::fmt::Display;
use std::path::{Path, PathBuf};

/// Replace the cluster's CA; the old and the new CA are both trusted during the change.
#[derive(Debug, Args)]
#[command(
    visible_alias = "successor",
    after_help = "\
Rotate the CA before it expires, or if ca.key may have leaked. The command changes only the cluster directory. You \
copy the files to the nodes, which load them without a restart.

  1. Run `gslbctl cluster rotate-ca`. The file ca.pem now contains both CAs.
     Copy it to the identity directory of every node, and to every other user.
  2. Run `gslbctl node renew NODE --out DIR` for every node and observer, and
     copy the new files to that node.
  3. Run `gslbctl cluster issuer`. Create new certificates for the users, with
     `cluster add-admin` or `user renew`.
  4. Run `gslbctl cluster rotate-ca --retire`, which removes the old CA from
     ca.pem. Copy ca.pem to every node.

Nodes that joined with a token renew their own certificates. Include these nodes in step 2 anyway, so that they have \
a certificate from the new CA before step 4.

Examples:
  gslbctl --context prod/ctl.toml cluster rotate-ca
  gslbctl --context prod/ctl.toml cluster rotate-ca --retire"
)]
pub struct RotateCa {
    /// Stop trusting the old CA; this is the last step.
    #[arg(long)]
    retire: bool,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl RotateCa {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let dir = session.cluster_dir(self.dir)?;
        let step = if self.retire { retire } else { start_rotation };
        step(&dir, session.output)
    }
}

fn start_rotation(dir: &Path, output: Output) -> Result<()> {
    let ca = dir.join("ca.pem");
    let old = read_text(&ca).ok().and_then(|pem| Validity::from_pem(pem.as_bytes()));
    let has_expired = old.is_some_and(|it| it.authority_ends_s < (now_ms() / 1_000).cast_signed());
    Authority::succeed(dir)?;
    output.show(&serde_json::json!({ "ca": ca, "old_key": dir.join("ca.key.old") }), |o| {
        let ca = ca.display();
        o.line(&format!("{ca} now contains both CAs; ca.key is the key of the new one"));
        if has_expired {
            print_recovery(dir, o);
        } else {
            print_next_steps(&ca, o);
        }
    })
}

fn print_next_steps(ca: &impl Display, o: Output) {
    let lines = [
        "next, in this order:",
        &format!(
            "  1. copy {ca} to the identity directory of every node and to the other operators;"
        ),
        "     gslbctl status names nodes that do not accept it",
        "  2. gslbctl node renew NODE --out DIR for every node and observer, and copy the files",
        "  3. gslbctl cluster issuer, and new certificates for the operators (cluster add-admin)",
        "  4. gslbctl cluster rotate-ca --retire, once no certificate of the old one is in use",
    ];
    for line in lines {
        o.line(line);
    }
}

/// Prints the steps that follow the rotation of an expired CA. No node is reachable until it has a new certificate.
fn print_recovery(dir: &Path, o: Output) {
    let dir = dir.display();
    let steps = format!(
        "the old CA has expired by this machine's clock; next, in this order:
  1. gslbctl cluster add-admin NAME --dir {dir} --out DIR, and use that context file from now on
  2. gslbctl node renew NODE --dir {dir} --from node.pem --out DIR for every node and observer,
     with a copy of its node.pem, and copy the new files to the node
  3. gslbctl cluster issuer --dir {dir}, and gslbctl user renew for each user
  4. gslbctl cluster rotate-ca --dir {dir} --retire"
    );
    steps.lines().for_each(|line| o.line(line));
}

/// Removes the old CA from `ca.pem`, and reissues the operator's own certificate with the new CA.
fn retire(dir: &Path, output: Output) -> Result<()> {
    let admin = AdminIdentity::load(dir)?.name;
    let authority = Authority::retire(dir)?;
    authority.issue_admin(&admin)?.save(dir)?;
    let ca = dir.join("ca.pem");
    output.show(&serde_json::json!({ "ca": ca, "admin": admin }), |o| {
        let ca = ca.display();
        o.line(&format!(
            "{ca} now contains only the new CA, which also signed the new admin.pem of {admin}"
        ));
        o.line(&format!(
            "next: copy {ca} to the identity directory of every node, and delete ca.key.old"
        ));
    })
}
