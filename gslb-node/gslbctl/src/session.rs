//! The state of one `gslbctl` run: the selected context and the output settings.

use crate::Result;
use crate::client::Client;
use crate::context::{Context, FILE_NAME};
use crate::print::Output;
use crate::snapshot::Restore;
use gslb_api::Accepted;
use gslb_state::safety::Risk;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

pub struct Session {
    pub context: Option<PathBuf>,
    pub output: Output,
    /// The command-line arguments, starting with the binary name.
    pub args: Vec<OsString>,
    /// The function that restores a backup in this process. If `None`, the `gslb-node` binary is run instead.
    pub restore: Option<Restore>,
    /// The values of `--accept`.
    pub accepted: Option<Accepted>,
}

impl Session {
    pub(crate) fn context(&self) -> Result<Context> {
        Context::load(&Context::find(self.context.as_deref())?)
    }

    pub(crate) fn accepts(&self, risk: Risk) -> bool {
        self.accepted.as_ref().is_some_and(|accepted| accepted.risks.contains(&risk))
    }

    pub(crate) fn client(&self) -> Result<Client> {
        Ok(self.connect()?.1)
    }

    pub(crate) fn connect(&self) -> Result<(Context, Client)> {
        let context = self.context()?;
        let mut client = Client::new(&context)?.with_progress(self.output);
        client.accepted.clone_from(&self.accepted);
        Ok((context, client))
    }

    /// Returns a client for the context given with `--context`, or else for the context in the cluster directory `dir`.
    pub(crate) fn client_in(&self, dir: &Path) -> Result<Client> {
        if self.context.is_some() { self.client() } else { self.in_dir(dir).client() }
    }

    /// Returns a session that uses the context file in the cluster directory `dir`.
    pub(crate) fn in_dir(&self, dir: &Path) -> Self {
        let context = Some(dir.join(FILE_NAME));
        Self { context, output: self.output, args: Vec::new(), restore: None, accepted: None }
    }

    /// Returns the cluster directory: `dir` if given, and otherwise the directory of the context file.
    pub(crate) fn cluster_dir(&self, dir: Option<PathBuf>) -> Result<PathBuf> {
        if let Some(dir) = dir {
            return Ok(dir);
        }
        let context = Context::find(self.context.as_deref())?;
        Ok(context.parent().map_or_else(PathBuf::new, Path::to_path_buf))
    }
}
