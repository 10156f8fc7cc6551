//! Runs `gslb-node` for the commands that need a node's data directory.

use crate::{CtlError, Result};
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;

const NODE_BINARY: &str = "gslb-node";

/// Runs `gslb-node ctl` with the same arguments, and passes on its exit code.
pub(super) fn run_node_binary(args: &[OsString]) -> Result<()> {
    let status = Command::new(node_binary_path()).arg("ctl").args(args.iter().skip(1)).status();
    let status = status.map_err(|error| {
        CtlError::File(match error.kind() {
            ErrorKind::NotFound => {
                "this is done on the machine of a node, by gslb-node, which is not \
                                    installed here: run the command there"
                    .to_owned()
            }
            _ => format!("{NODE_BINARY} cannot be started: {error}"),
        })
    })?;
    if status.success() {
        return Ok(());
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Err(CtlError::ChildExited(code.unwrap_or(1)))
}

/// Returns the path of the `gslb-node` binary next to this executable, or else its bare name for a lookup in `PATH`.
fn node_binary_path() -> PathBuf {
    let sibling = std::env::current_exe().ok().map(|own| own.with_file_name(NODE_BINARY));
    sibling.filter(|path| path.exists()).unwrap_or_else(|| NODE_BINARY.into())
}
