//! The source's name for a group of servers, and the value of that name as evidence for a site.

use std::collections::HashSet;
use std::sync::LazyLock;

/// Words that describe the function of a server. The same word refers to different sites in different names.
const ROLES: &str = "a active all alt alternate b backup beta blue c canary catchall cold default dr failover fallback \
    first global green hot live main maintenance master new old other others passive prd pri primary prod production \
    red replica reserve rest row sec second secondary slave sorry spare stable staging standby tertiary third world \
    bak bck bkp def dflt fb fo prim stby";

/// Words that describe the kind of an object in the source.
const KINDS: &str = "aaaa alb api app cname dualstack elb endpoint geo group host ip ipv4 ipv6 latency lb member nlb \
    node origin pool record server set share srv v4 v6 value values vip web weight weighted www";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Label {
    /// A data centre, cluster or cloud region. The name has the same meaning in the whole source.
    Site(String),
    /// Free text that may mention a site, such as a set identifier or the name of a pool.
    Free(String),
    /// The source gives the server only a role, such as `primary`, or no name at all.
    #[default]
    Role,
}

impl Label {
    /// Builds the label for a data centre that the source declares separately for each name. Operators also use such
    /// data centres for roles.
    pub fn site_unless_role(name: &str) -> Self {
        let name_in_lower_case = name.to_lowercase();
        let mut words = name_in_lower_case.split(['-', '_', '.', ' ']);
        match words.all(is_role) && name.len() > 1 {
            true => Self::Role,
            false => Self::Site(name.to_owned()),
        }
    }

    pub(crate) fn site(&self) -> Option<&str> {
        if let Self::Site(name) = self { Some(name) } else { None }
    }
}

/// Returns whether a word in lower case is a role or a kind of object, with or without a number at its end.
pub(crate) fn is_role(word: &str) -> bool {
    static WORDS: LazyLock<HashSet<&str>> =
        LazyLock::new(|| ROLES.split(' ').chain(KINDS.split(' ')).collect());
    let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
    WORDS.contains(word) || WORDS.contains(stem)
}
