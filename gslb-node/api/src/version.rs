//! The version and commit of the running binary, and the versions of other nodes.
//!
//! Only the `main` function of each binary is compiled with the commit, so that a new commit rebuilds no library.

use std::sync::OnceLock;

/// The version of the running binary, such as `0.4.0`.
pub const NUMBER: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the commit of the running binary. `main` calls this function before any other.
pub fn set_commit(commit: Option<&'static str>) {
    if let Some(commit) = commit {
        COMMIT.get_or_init(|| commit);
    }
}

/// Returns the commit of the running binary, or `None` if the binary was built without Git.
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied()
}

/// Returns the version and commit of the running binary, as `--version` prints them.
pub fn text() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| describe(NUMBER, commit()))
}

/// Formats a version and its commit, such as `0.4.0 (1a2b3c4)`.
pub fn describe(version: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version} ({commit})"))
}

/// Returns the numbers of a version, in a form that sorts from oldest to newest. A suffix such as `-rc.1` is ignored.
pub fn sort_key(version: &str) -> [u64; 3] {
    let mut numbers = version.split(['.', '-', '+']).map_while(|part| part.parse().ok());
    [(); 3].map(|()| numbers.next().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_sort_by_number() {
        let versions = ["", "0.1", "0.3", "0.4.0", "0.4.1-rc.7", "0.10.0", "1.0.0+1a2b3c4"];
        assert!(versions.map(sort_key).is_sorted_by(|older, newer| older < newer));
        assert_eq!(sort_key("0.4"), sort_key("0.4.0"));
    }

    #[test]
    fn unknown_commit_is_omitted() {
        assert_eq!(describe("0.4.0", Some("1a2b3c4")), "0.4.0 (1a2b3c4)");
        assert_eq!(describe("0.4.0", None), "0.4.0");
    }
}
