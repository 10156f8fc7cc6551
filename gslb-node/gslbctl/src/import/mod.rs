//! The `gslbctl import` command, which connects the `gslb-import` crate to the file system.

mod disk;
mod report;
mod sites;

pub(crate) use disk::{refuse_existing, write_files};

use crate::{CtlError, Result, Session};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use disk::Disk;
use gslb_import::sites::SITE_FILE;
use gslb_import::{FORMATS, Input, NameServer, Options};
use gslb_model::DnsName;
use report::Report;
use std::path::PathBuf;

/// Convert the configuration of Route 53, F5, gdnsd and others into a traffic file.
#[derive(Debug, Args)]
#[command(after_help = "\
The command writes traffic.toml and zone files that `apply` accepts. It lists every setting that it omitted or had \
to guess, starting with the differences that change what clients get. It adds the same notes to traffic.toml as \
comments. It works offline.

Each region is a site, so that one drain empties it. The command prints the sites that it inferred, and writes them \
to sites.map. To correct them, edit that file and repeat the command with --sites.

Examples:
  gslbctl import route53 records.json health-checks.json --out prod
  gslbctl import f5 bigip_gtm.conf --zone gslb.example.com
  gslbctl import route53 records.json --sites sites.map --force
  gslbctl import table names.csv --name-server ns1.example.com=192.0.2.53")]
pub struct Import {
    /// The source format.
    #[arg(ignore_case = true, value_parser = formats())]
    format: String,
    /// The input files or directories; `-` reads standard input.
    #[arg(required = true)]
    files: Vec<String>,
    /// The output directory.
    #[arg(long, short, default_value = ".", value_name = "DIR")]
    out: PathBuf,
    /// A zone that the names belong to, if the files do not specify it; repeatable.
    #[arg(long = "zone", value_name = "ZONE")]
    zones: Vec<DnsName>,
    /// A name server for the NS records of all zones; repeatable. Add its addresses if its name is inside one of the
    /// zones.
    #[arg(long = "name-server", value_name = "NAME[=ADDRESS,..]")]
    name_servers: Vec<NameServer>,
    /// A file that assigns addresses, prefixes and host names to sites, such as an edited sites.map.
    #[arg(long, value_name = "FILE")]
    sites: Option<String>,
    /// Overwrite existing files.
    #[arg(long)]
    force: bool,
    /// Exit with code 1 if a setting was omitted, or if a difference changes what clients get.
    #[arg(long)]
    strict: bool,
}

fn formats() -> PossibleValuesParser {
    FORMATS.iter().map(|format| PossibleValue::new(format.name).help(format.files)).into()
}

impl Import {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let format = FORMATS.iter().find(|format| format.name.eq_ignore_ascii_case(&self.format));
        let format = format.ok_or_else(|| CtlError::Usage(format!("no format {}", self.format)))?;
        let options =
            Options { zones: self.zones, name_servers: self.name_servers, ..Options::default() };
        let mut input = Input { paths: &self.files, files: &Disk::default(), options };
        if let Some(path) = &self.sites {
            input.options.sites = sites::read(&input, path)?;
            if let Some(warning) = input.options.sites.warning() {
                session.output.diagnostic(&format!("warning: {warning}"));
            }
        }
        let mut imported =
            format.import(&input).map_err(|errors| CtlError::InvalidConfig(errors.0))?;
        if self.sites.as_ref().is_some_and(|path| sites::is_output(&input, path, &self.out)) {
            // Keep the operator's prefixes and comments.
            imported.files.retain(|file| file.path != SITE_FILE);
        }
        let files = write_files(&self.out, &imported.files, self.force)?;
        let report = Report::new(&imported, files);
        session.output.show(&report, |output| report.print(output))?;
        if self.strict && !report.is_exact() { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}
