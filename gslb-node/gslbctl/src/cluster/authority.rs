//! Loads the cluster's CA for the commands that sign certificates.

use crate::{CtlError, Result};
use gslb_identity::Authority;
use std::path::Path;

/// Loads the CA from the cluster directory. If the CA key is missing, the error includes `hint`, which describes an
/// alternative.
///
/// Only the directory that `cluster init` created has the CA key; the directories of other admins do not.
pub(crate) fn load(dir: &Path, hint: &str) -> Result<Authority> {
    if dir.join("ca.key").exists() {
        return Ok(Authority::load(dir)?);
    }
    let dir = dir.display();
    let message = format!(
        "{dir} has no ca.key, which is needed to sign certificates. It is in the directory that `gslbctl cluster \
         init` created: name that directory with --dir"
    );
    Err(CtlError::File(if hint.is_empty() { message } else { format!("{message}.\n{hint}") }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster;

    #[test]
    fn missing_ca_key_error_includes_hint() {
        let dir = tempfile::tempdir().unwrap();
        let (own, ann) = (dir.path().join("prod"), dir.path().join("ann"));
        cluster::init(&own, "prod", "first").unwrap();
        cluster::add_admin(&own, "ann", &ann).unwrap();
        load(&own, "").unwrap();
        let Err(error) = load(&ann, "Or do this.") else { panic!("ann has the CA key") };
        let error = error.to_string();
        assert!(error.contains("ca.key") && error.contains("--dir"), "{error}");
        assert!(error.ends_with("\nOr do this."), "{error}");
    }
}
