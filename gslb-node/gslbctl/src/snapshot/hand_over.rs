//! Runs `gslb-node` for the work that needs a node's data folder.

use crate::{CtlError, Result};
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;

const PROGRAM: &str = "gslb-node";

/// Has `gslb-node ctl` do what was typed, and ends as it ends.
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

/// The one that lies beside this program, or else the one that the shell would find.
fn program() -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(PROGRAM));
    beside.filter(|path| path.exists()).unwrap_or_else(|| PROGRAM.into())
}
