//! The changes that operators make, and the traffic file and credentials to which they refer.

use gslb_consensus::raft::Origin;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, document};
use gslb_state::command::{
    AfterExpiry, ClearOverride, PutToken, PutUser, RemoveNode, RemoveToken, RemoveUser,
    SetOverride, SetWeight, TimeLimit,
};
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::tsig::{KeyScope, NewTsigKey, SetTsigKey, TsigAlgorithm};
use gslb_state::{Caller, Command, Grant, OverrideKind, OverrideTarget, Proof, Role, State};
use gslb_test_traffic::TrafficFile;

pub(super) const REGIONS: [&str; 3] = ["fra", "iad", "sin"];

/// The regions of each pool. Two drains are enough to empty the second pool.
pub(super) const POOLS: [(&str, &[&str]); 2] = [("web", &REGIONS), ("api", &["fra", "iad"])];

/// The duration of a change that outlasts every run, in ms.
pub(super) const LONG_MS: u64 = 4 * 3_600_000;

const ZONE: &str = "shop.example.";

pub(super) fn config() -> Config {
    let mut file = TrafficFile::default();
    file.zone("shop.example")
        .records("@ 300 SOA ns1 host 1 2 3 4 5\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
    for region in REGIONS {
        file.region(region).weight(100);
    }
    for (pool, regions) in POOLS {
        file.pool(pool);
        for (number, region) in regions.iter().enumerate() {
            file.endpoint(format!("{pool}-{region}"), region)
                .address(format!("192.0.2.{}", number + 1));
        }
        file.name(format!("{pool}.shop.example"), pool);
    }
    document::read(&file.finish(), None, &|path| Err(path.to_owned()))
        .unwrap_or_else(|errors| panic!("{errors}"))
}

fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

pub(super) fn serial(state: &State) -> Option<u32> {
    state.serials.get(&name(ZONE)).copied()
}

/// Returns whether the state has the record that the DNS update with this tag adds.
pub(super) fn has_record(state: &State, tag: &str) -> bool {
    let (zone, owner) = (name(ZONE), name(&format!("{tag}.{ZONE}")));
    state.dynamic_records.at_and_below(&zone, &owner).next().is_some()
}

/// A credential that exists at the start of a run, and may be revoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Credential {
    Admin,
    User,
    Token,
    TsigKey,
}

impl Credential {
    pub(super) const ALL: [Self; 4] = [Self::Admin, Self::User, Self::Token, Self::TsigKey];

    fn name(self) -> &'static str {
        match self {
            Self::Admin => "bob",
            Self::User => "olga",
            Self::Token => "pipeline",
            Self::TsigKey => "acme.",
        }
    }

    pub(super) fn grant(self) -> Command {
        let (name, reason) = (self.name().to_owned(), String::new());
        let grant = Grant::new(if self == Self::Admin { Role::Admin } else { Role::Operator });
        match self {
            Self::Admin | Self::User => {
                Command::PutUser(PutUser { name, grant, expect: None, reason })
            }
            Self::Token => {
                Command::PutToken(PutToken { name, sha256: [7; 32], grant, for_ms: None, reason })
            }
            Self::TsigKey => {
                let (algorithm, may) = (TsigAlgorithm::HmacSha256, KeyScope::default());
                let key = Some(NewTsigKey { algorithm, sealed: vec![7; 32], may });
                Command::SetTsigKey(SetTsigKey { name: name.parse().unwrap(), key, reason })
            }
        }
    }

    fn revoke(self, reason: String) -> Command {
        let name = self.name().to_owned();
        match self {
            Self::Admin | Self::User => {
                Command::RemoveUser(RemoveUser { with_tokens: false, name, expect: None, reason })
            }
            Self::Token => Command::RemoveToken(RemoveToken { name, reason }),
            Self::TsigKey => {
                Command::SetTsigKey(SetTsigKey { name: name.parse().unwrap(), key: None, reason })
            }
        }
    }

    pub(super) fn is_valid(self, state: &State) -> bool {
        match self {
            Self::Admin | Self::User => {
                state.access.users.get(self.name()).is_some_and(|user| user.grant.is_some())
            }
            Self::Token => state.access.tokens.contains_key(self.name()),
            Self::TsigKey => state.tsig_keys.contains_key(&name(self.name())),
        }
    }

    /// Returns the origin of a request with this credential. A node proposes DNS updates on behalf of a TSIG key.
    pub(super) fn origin(self) -> Origin {
        let proof = match self {
            Self::Admin | Self::User => Proof::UserCertificate,
            Self::Token => Proof::Token,
            Self::TsigKey => Proof::Node,
        };
        Origin { caller: Caller { proof, ..Caller::default() }, ..Origin::new(self.name()) }
    }
}

/// Returns the origin of a request with an admin certificate that is never revoked.
pub(crate) fn admin(name: &str) -> Origin {
    let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
    Origin { caller, ..Origin::new(name) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Override { region: &'static str, kind: OverrideKind, for_ms: u64 },
    Clear { region: &'static str },
    Weight { region: &'static str, weight: u16, for_ms: u64 },
    DnsUpdate,
    Revoke(Credential),
    RemoveNode(u64),
}

/// A setting that an emergency change can replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Override(&'static str),
    Weight(&'static str),
}

pub(super) fn region_target(region: &str) -> OverrideTarget {
    OverrideTarget::Region(region.parse().unwrap())
}

impl Change {
    pub(super) const fn drain(region: &'static str) -> Self {
        Self::Override { region, kind: OverrideKind::Drain, for_ms: LONG_MS }
    }

    /// Builds the command. `tag` identifies the request, and becomes the reason.
    pub(super) fn command(self, tag: &str) -> Command {
        let reason = tag.to_owned();
        match self {
            Self::Override { region, kind, for_ms } => {
                let (target, for_ms) = (region_target(region), Some(for_ms));
                Command::SetOverride(SetOverride { target, kind, reason, for_ms })
            }
            Self::Clear { region } => {
                Command::ClearOverride(ClearOverride { target: region_target(region), reason })
            }
            Self::Weight { region, weight, for_ms } => Command::SetWeight(SetWeight {
                region: region.parse().unwrap(),
                pool: None,
                weight: Some(weight),
                reason,
                dial: false,
                limit: Some(TimeLimit { for_ms, then: AfterExpiry::Previous }),
                app: None,
                earlier: Vec::new(),
            }),
            Self::DnsUpdate => {
                let (owner, data) = (name(&format!("{tag}.{ZONE}")), b"\x01x".to_vec());
                Command::UpdateRecords(UpdateRecords {
                    zone: name(ZONE),
                    conditions: Vec::new(),
                    edits: vec![Edit::Add { name: owner, rtype: rtype::TXT, ttl: 60, data }],
                    is_dns_update: true,
                    reason,
                })
            }
            Self::Revoke(credential) => credential.revoke(reason),
            Self::RemoveNode(id) => Command::RemoveNode(RemoveNode { id }),
        }
    }

    pub(super) fn target(self) -> Option<Target> {
        match self {
            Self::Override { region, .. } | Self::Clear { region } => {
                Some(Target::Override(region))
            }
            Self::Weight { region, .. } => Some(Target::Weight(region)),
            _ => None,
        }
    }

    pub(super) fn for_ms(self) -> Option<u64> {
        match self {
            Self::Override { for_ms, .. } | Self::Weight { for_ms, .. } => Some(for_ms),
            _ => None,
        }
    }

    /// Returns whether `state` has the effect of the request with this change and tag.
    pub(super) fn is_in_effect(self, tag: &str, state: &State) -> bool {
        match self {
            Self::Override { region, kind, .. } => {
                let all = state.overrides_on(&region_target(region));
                all.iter().any(|set| set.kind == kind && set.reason == tag)
            }
            Self::Clear { region } => !state.overrides.contains_key(&region_target(region)),
            Self::Weight { region, weight, .. } => {
                state.weights.regions.get(region).is_some_and(|set| set.weight == weight)
            }
            Self::DnsUpdate => has_record(state, tag),
            Self::Revoke(credential) => !credential.is_valid(state),
            Self::RemoveNode(id) => !state.nodes.contains_key(&id),
        }
    }
}

/// Returns whether a region takes traffic. No endpoint has a monitor, so only operators take regions out.
pub(super) fn takes_traffic(state: &State, region: &str) -> bool {
    let set = state.overrides.get(&region_target(region));
    set.is_none_or(|set| set.kind == OverrideKind::ForceUp)
        && state.weights.regions.get(region).is_none_or(|set| set.weight > 0)
}
