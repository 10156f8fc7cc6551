//! Runs `gslb-node` for the commands that need a node's data directory.

use crate::{CtlError, Result};
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;

const PROGRAM: &str = "gslb-node";

/// Runs `gslb-node ctl` with the same arguments, and passes on its exit code.
pub(super) fn to_node(args: &[OsString]) -> Result<()> {
    let status = Command::new(program()).arg("ctl").args(args.iter().skip(1)).status();
    let status = status.map_err(|error| {
        CtlError::File(match error.kind() {
            ErrorKind::NotFound => {
                "this is done on the machine of a node, by gslb-node, which is not \
                                    installed here: run the command there"
                    .to_owned()
            }
            _ => format!("{PROGRAM} cannot be started: {error}"),
        })
    })?;
    if status.success() {
        return Ok(());
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Err(CtlError::Ended(code.unwrap_or(1)))
}

/// Returns the path of the `gslb-node` binary next to this executable, or else its bare name for a lookup in `PATH`.
fn program() -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(PROGRAM));
    beside.filter(|path| path.exists()).unwrap_or_else(|| PROGRAM.into())
}
