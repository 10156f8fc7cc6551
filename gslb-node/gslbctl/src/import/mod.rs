//! `gslbctl import`: the crate `gslb-import` with the file system around it.

mod disk;
mod report;

pub(crate) use disk::{refuse_existing, write_files};

use crate::{CtlError, Result, Session};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use disk::Disk;
use gslb_import::{FORMATS, Input, NameServer, NoteKind, Options};
use gslb_model::DnsName;
use report::Report;
use std::path::PathBuf;

/// Convert the configuration of Route 53, F5, gdnsd and others into a traffic file.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes traffic.toml and zone files that `apply` accepts, and lists what it left out or had to guess; \
the same notes stand in traffic.toml as comments. Works offline.

Examples:
  gslbctl import route53 records.json health-checks.json --out prod
  gslbctl import f5 bigip_gtm.conf --zone gslb.example.com
  gslbctl import table names.csv --name-server ns1.example.com=192.0.2.53")]
pub struct Import {
    /// Where the configuration comes from.
    #[arg(ignore_case = true, value_parser = formats())]
    format: String,
    /// Its files or folders; `-` is standard input.
    #[arg(required = true)]
    files: Vec<String>,
    /// The folder to write into.
    #[arg(long, short, default_value = ".", value_name = "FOLDER")]
    out: PathBuf,
    /// A zone that names are in, where the files do not say; can be repeated.
    #[arg(long = "zone", value_name = "ZONE")]
    zones: Vec<DnsName>,
    /// A node for the NS records of all zones, with its addresses if it is inside one; can be repeated.
    #[arg(long = "name-server", value_name = "NAME[=ADDRESS,..]")]
    name_servers: Vec<NameServer>,
    /// Replace files that exist.
    #[arg(long)]
    force: bool,
    /// Exit with 1 if anything was left out.
    #[arg(long)]
    strict: bool,
}

fn formats() -> PossibleValuesParser {
    FORMATS.iter().map(|format| PossibleValue::new(format.word).help(format.files)).into()
}

impl Import {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let format = FORMATS.iter().find(|of| of.word.eq_ignore_ascii_case(&self.format));
        let format = format.ok_or_else(|| CtlError::Usage(format!("no format {}", self.format)))?;
        let options = Options { zones: self.zones, name_servers: self.name_servers };
        let input = Input { paths: &self.files, files: &Disk::default(), options };
        let imported = format.import(&input).map_err(|faults| CtlError::Faults(faults.0))?;
        let files = write_files(&self.out, &imported.files, self.force)?;
        let report = Report::of(&imported, files);
        session.output.show(&report, |output| report.print(output))?;
        let is_whole = imported.notes.iter().all(|note| note.kind != NoteKind::LeftOut);
        if self.strict && !is_whole { Err(CtlError::Told) } else { Ok(()) }
    }
}
