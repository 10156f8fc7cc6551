//! CA rotation, in two steps. The first step creates a new CA, and nodes trust both CAs while their certificates are
//! replaced. The second step retires the old CA.
//!
//! ```text
//!  ca.pem: old          ca.key: old
//!     | rotate             the old key is kept as ca.key.old
//!  ca.pem: new, old     ca.key: new     every node gets this ca.pem, then a certificate from the new CA
//!     | retire
//!  ca.pem: new          ca.key: new     every node gets this ca.pem and stops trusting the old CA
//! ```

use std::path::Path;

use crate::files::{PUBLIC, SECRET, read, replace_pair, write};
use crate::{Authority, IdentityError};

const OLD_KEY: &str = "ca.key.old";

const PEM_END: &str = "-----END CERTIFICATE-----";

impl Authority {
    /// Creates a new CA that replaces the CA in `dir`, and saves it there. `ca.pem` then contains both certificates.
    pub fn succeed(dir: &Path) -> Result<Self, IdentityError> {
        let old = Self::load(dir)?;
        if certificates(&old.cert_pem).len() > 1 {
            let reason = "a change to a new authority is already in progress: finish it first (cluster \
                       successor --retire)";
            return Err(IdentityError::broken(&dir.join("ca.pem"), reason));
        }
        let mut new = Self::create_for(&old.cluster, old.cluster_uuid)?;
        new.cert_pem.push_str(&old.cert_pem);
        write(dir, OLD_KEY, &read(dir, "ca.key")?, SECRET)?;
        replace_pair(dir, "ca.pem", &new.cert_pem, "ca.key", &new.key_pem)?;
        Ok(new)
    }

    pub fn retire(dir: &Path) -> Result<Self, IdentityError> {
        let mut authority = Self::load(dir)?;
        let mut all = certificates(&authority.cert_pem);
        if all.len() < 2 {
            let reason = "it contains only one authority, so there is none to retire";
            return Err(IdentityError::broken(&dir.join("ca.pem"), reason));
        }
        authority.cert_pem = all.swap_remove(0);
        write(dir, "ca.pem", &authority.cert_pem, PUBLIC)?;
        Ok(authority)
    }
}

fn certificates(pem: &str) -> Vec<String> {
    let whole = pem.split_inclusive(PEM_END).filter(|part| part.ends_with(PEM_END));
    whole.map(|part| format!("{}\n", part.trim_start())).collect()
}

#[cfg(test)]
mod tests {
    use super::super::authority::tests::{authority, node};
    use super::*;
    use crate::{AdminIdentity, Identity};

    #[test]
    fn old_ca_is_trusted_until_retired() {
        let dir = tempfile::tempdir().unwrap();
        let old = authority(dir.path());
        let (first, key) = (old.certificate_pem().to_owned(), read(dir.path(), "ca.key").unwrap());
        let new = Authority::succeed(dir.path()).unwrap();
        assert_eq!(new.cluster_uuid(), old.cluster_uuid());
        assert!(new.certificate_pem().ends_with(&first) && new.certificate_pem() != first);
        assert_eq!(read(dir.path(), OLD_KEY).unwrap(), key);
        let node_dir = dir.path().join("n1");
        let one = node(&Authority::load(dir.path()).unwrap(), &node_dir, 1);
        assert_eq!(one.tls().credentials.authorities.len(), 2);
        assert!(Authority::succeed(dir.path()).is_err(), "only one rotation can run at a time");
        let alone = Authority::retire(dir.path()).unwrap();
        assert_eq!(alone.certificate_pem().to_owned() + &first, new.certificate_pem());
        // Certificates from the new CA stay valid without the old CA.
        write(&node_dir, "ca.pem", alone.certificate_pem(), PUBLIC).unwrap();
        Identity::load(&node_dir).unwrap().reload(std::time::SystemTime::now()).unwrap();
        alone.issue_admin("ann").unwrap().save(dir.path()).unwrap();
        assert_eq!(AdminIdentity::load(dir.path()).unwrap().name, "ann");
        assert!(Authority::retire(dir.path()).is_err(), "only one CA is left");
    }
}
