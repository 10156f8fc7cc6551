//! Raises the limit on open files. A probe that cannot open a socket has no result.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Number of file descriptors that probes, TCP clients and the cluster may need at the same time.
const RECOMMENDED_LIMIT: u64 = 16_384;

/// Raises the soft limit of this process to the hard limit, because shells usually allow only 1,024 files. Warns if the
/// limit is still low.
pub(crate) fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).is_err()
    {
        tracing::warn!(?current, "cannot raise the limit of open files");
    }
    if let Some(most) = getrlimit(Resource::Nofile).current.filter(|most| *most < RECOMMENDED_LIMIT)
    {
        tracing::warn!(
            most,
            "the limit of open files is low, so probes of many endpoints may fail. Allow at least \
             {RECOMMENDED_LIMIT} (ulimit -n, LimitNOFILE=)"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soft_limit_is_raised_to_hard_limit() {
        raise_limit();
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        assert_eq!(current, maximum);
    }
}
