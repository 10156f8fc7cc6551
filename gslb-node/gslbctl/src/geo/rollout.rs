//! The `gslbctl geo rollout` command.

use super::place_table;
use super::status::other_data_warning;
use crate::change::{Wait, check_served, print_wait, retry_until};
use crate::client::Client;
use crate::print::{Output, Tone};
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::LoadFault;
use geo::load::MAX_FILE_BYTES;
use gslb_api::operations::{GetGeoIp, Operation, UploadGeoIp};
use gslb_api::{Applied, ChangeRequest, PlaceDataReply, PlaceDataRequest, PlaceFileLine};
use gslb_model::document::units::parse_ms;
use gslb_state::Revision;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Switch all nodes to new GeoIP databases at the same time.
#[derive(Debug, Args)]
#[command(after_help = "\
The command uploads the files to one node, and the other nodes copy them from there. When every reachable node has \
loaded the files, all nodes switch at the same revision. A node that was unreachable loads the files before it \
answers queries again.

The files replace those of the last rollout, and those in `[place] databases` of node.toml. The safety rule \
protect-answers refuses files that lack an address family of the last rollout, or a field that a policy uses. \
--accept lost-answers allows that.

Examples:
  gslbctl geo rollout GeoLite2-City.mmdb GeoLite2-ASN.mmdb --wait
  gslbctl geo rollout --node-files   # each node uses its own files again")]
pub struct Rollout {
    /// MaxMind DB files, highest priority first.
    #[arg(required_unless_present = "node_files", conflicts_with = "node_files")]
    files: Vec<PathBuf>,
    /// Make each node use the files in its node.toml again.
    #[arg(long)]
    node_files: bool,
    /// Succeed without a change if the nodes already use these files.
    #[arg(long)]
    if_changed: bool,
    /// The reason, for `geo status` and the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    /// Ignore the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    wait: WaitForNodes,
}

impl Rollout {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        check(&self.files)?;
        let mut files = Vec::new();
        for path in &self.files {
            files.push(send(&client, path).await?);
        }
        let now: PlaceDataReply = client.get(GetGeoIp).await?;
        if self.if_changed && is_served(&now, &files) {
            return session.output.show(&now, |o| o.line("the nodes already use this GeoIP data"));
        }

        // An outdated script can send the previous files, and thereby drop one that was added since.
        let are_previous_files = now.before.as_ref() == Some(&files) && now.active.files != files;
        let is_new = are_previous_files && !files.is_empty();
        let Self { reason, override_safety, wait, .. } = self;
        let request = PlaceDataRequest { files, reason, override_safety, is_new };
        wait.roll_out(session, &client, request, None).await
    }
}

/// Returns whether `files` are the GeoIP files of the active rollout and all reachable nodes use them.
fn is_served(reply: &PlaceDataReply, files: &[PlaceFileLine]) -> bool {
    reply.next.is_none()
        && reply.active.files == files
        && reply.nodes.iter().all(|node| !node.places.lacks_rollout)
}

/// Validates the GeoIP files, which must contain countries. A rollout replaces all files, so rolling out only an ASN
/// file would leave every client without a location.
pub(super) fn check(files: &[PathBuf]) -> Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    file_sizes(files)?;
    let table = place_table(files)?;
    if table.places().iter().all(|place| place.country.is_none()) {
        let message = "these files have no countries: add the City or Country file, since a rollout replaces all files";
        return Err(CtlError::Usage(message.to_owned()));
    }
    Ok(())
}

/// Returns the sizes of the files without reading them. Fails if a file is too large or is not a regular file.
pub(super) fn file_sizes(files: &[PathBuf]) -> Result<Vec<u64>> {
    let size = |path: &PathBuf| {
        let reason = match fs::metadata(path) {
            Err(error) => LoadFault::Read(error).to_string(),
            // Pipes do not work, because each file is read twice: once to validate it and once to send it.
            Ok(file) if !file.is_file() => "is not a regular file".to_owned(),
            Ok(file) if file.len() > MAX_FILE_BYTES => {
                LoadFault::TooLarge(MAX_FILE_BYTES).to_string()
            }
            Ok(file) => return Ok(file.len()),
        };
        Err(CtlError::File(format!("{}: {reason}", path.display())))
    };
    files.iter().map(size).collect()
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>> {
    fs::read(path)
        .map_err(|error| CtlError::File(format!("cannot read {}: {error}", path.display())))
}

async fn send(client: &Client, path: &Path) -> Result<PlaceFileLine> {
    let bytes = read(path)?;
    let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let name = name.trim_start_matches('.').replace(|letter| !is_plain(letter), "_");
    client.upload(UploadGeoIp.at(name), &(), bytes).await
}

/// Options for waiting until all nodes use the new GeoIP files.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct WaitForNodes {
    /// Wait until all nodes use the files.
    #[arg(long)]
    wait: bool,
    /// The time after which --wait fails with exit code 1.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "5m")]
    timeout: String,
}

/// The interval for polling whether the nodes use the files.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl WaitForNodes {
    /// Sends the rollout request and prints the result. If the request cancels a pending rollout, `cancelled` lists the
    /// files of that rollout.
    pub(super) async fn roll_out(
        &self,
        session: &Session,
        client: &Client,
        request: PlaceDataRequest,
        cancelled: Option<&[PlaceFileLine]>,
    ) -> Result<()> {
        let files = request.files.clone();
        let applied: Applied = client.change(&ChangeRequest::PlaceData(request)).await?;
        let status = match self.wait {
            true => Some(self.until_used(client, applied.revision, &files, session.output).await?),
            false => None,
        };
        session.output.show(&applied, |o| {
            let change = cancelled
                .map_or_else(|| applied.change.clone(), |pending| cancellation(pending, &files));
            o.line(&format!("{change}: committed at revision {}", applied.revision));
            for note in &applied.notes {
                o.paragraph(Tone::Warn, &format!("warning: {note}"));
            }
            match (cancelled, &status) {
                (None, Some(status)) => print_coverage(status, o),
                (None, None) => o.line(
                    "it takes effect once the nodes have loaded the files: gslbctl geo status",
                ),
                (Some(_), _) => {}
            }
        })
    }

    /// Waits until the reachable members use `files`, and returns the status at that time.
    async fn until_used(
        &self,
        client: &Client,
        revision: Revision,
        files: &[PlaceFileLine],
        output: Output,
    ) -> Result<PlaceDataReply> {
        let timeout = Duration::from_millis(parse_ms(&self.timeout).unwrap_or_default());
        let began = Instant::now();
        loop {
            let request = || client.get(GetGeoIp);
            let now =
                retry_until(revision, timeout.saturating_sub(began.elapsed()), request).await?;
            if is_served(&now, files) {
                let wait = Wait { wait: true, timeout: self.timeout.clone() };
                let served = wait.until_served(client, now.revision).await?;
                if served.as_ref().is_some_and(|reply| !reply.done) {
                    print_wait(served.as_ref(), output);
                }
                return check_served(served.as_ref()).map(|()| now);
            }
            if began.elapsed() > timeout {
                super::status::print_status(&now, output);
                let message = "the nodes do not use the GeoIP data yet; they continue to load it";
                return Err(CtlError::Response(message.to_owned()));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Prints which nodes use the files after a rollout.
fn print_coverage(status: &PlaceDataReply, output: Output) {
    match other_data_warning(status) {
        Some(warning) => {
            output.line("the reachable members use the GeoIP data");
            output.paragraph(Tone::Warn, &warning);
        }
        None if status.unreachable.is_empty() => output.line("all nodes use the GeoIP data"),
        None => output.line("the reachable nodes use the GeoIP data"),
    }
}

/// Describes the cancellation of a pending rollout.
fn cancellation(pending: &[PlaceFileLine], active: &[PlaceFileLine]) -> String {
    let [pending, active] = [pending, active].map(|files| match files {
        [] => "the nodes' own files".to_owned(),
        _ => files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", "),
    });
    format!("cancel the rollout of {pending} and keep {active}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cancellation_names_pending_and_active_files() {
        let file =
            |name: &str| PlaceFileLine { name: name.to_owned(), sha256: String::new(), bytes: 1 };
        let text = cancellation(&[file("city"), file("asn")], &[file("old")]);
        assert_eq!(text, "cancel the rollout of city, asn and keep old");
        let text = cancellation(&[file("city")], &[]);
        assert_eq!(text, "cancel the rollout of city and keep the nodes' own files");
    }
}
