//! Why a client gets the answer that it gets.

use super::{Explanation, PlaceEdition, StepFilter, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/explain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExplainParams {
    /// The name that is asked for.
    pub name: String,
    /// The client's address; of a prefix, its first address counts. Or its country, such as `DE`.
    pub client: String,
    /// The client's resolver, which sends no client subnet; none: it sends that of the client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolver: Option<String>,
    /// The type that is asked for; `A` or `AAAA` by the client's family if none.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub rtype: Option<String>,
    /// A region that is taken to be down; none: as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without: Option<String>,
}

/// The answer to `GET /v1/explain`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExplainReply {
    /// The name that was asked for.
    pub name: String,
    /// The type that was asked for.
    #[serde(rename = "type")]
    pub rtype: String,
    /// The client.
    pub client: String,
    /// Its resolver, if one was named.
    pub resolver: Option<String>,
    /// Whose address decided.
    #[serde(default)]
    pub decided_by: DecidedBy,
    /// What the client would get if its resolver sent its subnet, in one sentence; none: the same, or it does.
    pub with_subnet: Option<String>,
    /// What a query from the client's own address would get, in one sentence, if its subnet holds several places and
    /// most of it is answered otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_own_address: Option<String>,
    /// The node that tells.
    pub node: String,
    /// The agreed state that this was told from.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// The zone that answers; none: the nodes refuse the name.
    pub zone: Option<String>,
    /// What decides the answer.
    pub kind: AnswerKind,
    /// In one sentence.
    pub summary: String,
    /// The place data that was used.
    pub places: PlaceEdition,
    /// For each filter in turn, why each region stands where it does.
    pub reasons: Vec<StepReasons>,
    /// The decision of a steered name, step by step.
    pub decision: Option<Explanation>,
    /// The records of a static name, as in a zone file.
    pub records: Vec<String>,
    /// The anycast sites that queries from the same country reach, if some came lately.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteShare>,
}

/// A part of the queries that an anycast site gets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteShare {
    /// The site.
    pub site: String,
    /// Its part, from 0 to 1.
    pub share: f64,
}

impl ExplainReply {
    /// Which anycast sites answer such clients, in one sentence; none: that is not known.
    pub fn answering_sites(&self) -> Option<String> {
        let name = |of: &SiteShare| format!("{} ({:.0} %)", of.site, of.share * 100.0);
        let sites: Vec<String> = self.sites.iter().map(name).collect();
        (!sites.is_empty()).then(|| {
            format!("queries from the same country reach the anycast site {}", sites.join(", "))
        })
    }
}

/// Whose address decides an answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DecidedBy {
    /// The client's, as its resolver sends it.
    #[default]
    Client,
    /// The resolver's, which sends no client subnet.
    Resolver,
    /// Nobody's: whoever asks is answered alike.
    Nobody,
}

/// What decides an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AnswerKind {
    /// A policy, for each client.
    Steered,
    /// The records of a zone, the same for everybody.
    Static,
    /// Nothing: the name lies in no zone of the nodes and is refused.
    Outside,
}

/// Why each region stands where it does after one filter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepReasons {
    /// The filter's word.
    pub filter: StepFilter,
    /// A line for each region.
    pub regions: Vec<RegionReason>,
}

/// Why one region stands where it does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionReason {
    /// Its id.
    pub region: String,
    /// Whether it is in the best tier that this filter left.
    pub kept: bool,
    /// Why.
    pub why: String,
}
