//! Creates the identity of a new node: a directory with its key, certificate and `node.toml`.

use crate::client::Client;
use crate::cluster::load_authority;
use crate::context::{Context, FILE_NAME};
use crate::{CtlError, Result};
use geo::Continent;
use gslb_api::operations::{AddNode, GetNode, ListNodes};
use gslb_api::{
    MemberKind, NewNode as NewNodeRequest, NodeAdded, NodeLine, NodeReport, NodesReply,
    TimerProfile,
};
use gslb_identity::{Authority, ClusterKey, save_founders, save_members};
use gslb_identity::{Starter, host_of, hosts_of, starter_file};
use gslb_state::KnownNode;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// The ID of the node that founds a cluster.
const FOUNDER_ID: u64 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeKind {
    /// A member that answers queries and runs probes.
    Member,
    /// A member that only votes.
    Witness,
    /// A node that answers queries, outside Raft.
    Observer,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewNode {
    pub name: String,
    /// The address at which other nodes reach this node, as `host:port`.
    pub raft: String,
    /// The address at which operators reach this node's API, as `host:port`.
    pub api: String,
    pub dns_port: u16,
    /// The machine's local address, if it is behind NAT.
    pub listen: Option<IpAddr>,
    pub kind: NodeKind,
    /// The value of `site` in the generated `node.toml`.
    pub site: Option<String>,
    pub continent: Option<Continent>,
    /// The directory to create for the node's identity.
    pub out: PathBuf,
}

/// Creates the identity of the node that founds the cluster in `dir`. Works offline, and returns the node's ID.
pub fn add_founder(dir: &Path, new: &NewNode) -> Result<u64> {
    add_founders(dir, std::slice::from_ref(new), None)?;
    Ok(FOUNDER_ID)
}

/// Creates the identities of the initial nodes of the cluster in `dir`, with consecutive IDs. The first node founds the
/// cluster and admits the others. No identity is written if any name is invalid.
pub(crate) fn add_founders(
    dir: &Path,
    all: &[NewNode],
    timers: Option<TimerProfile>,
) -> Result<()> {
    let timers = timers.or_else(|| default_timers(all));
    let authority = load_authority(dir, "")?;
    all.iter().try_for_each(|new| prepare_dir(&authority, new))?;
    let known: Vec<KnownNode> =
        all.iter().zip(FOUNDER_ID..).map(|(new, id)| new.to_known_node(id)).collect();
    for (new, id) in all.iter().zip(FOUNDER_ID..) {
        if id == FOUNDER_ID {
            save_founders(&known, &new.out)?;
        } else {
            save_members(&known, &new.out)?;
        }
        issue(dir, &authority, new, id, timers.as_ref())?;
    }
    Ok(())
}

/// Returns the Raft timers of a new cluster. The distance between its nodes is unknown, so these are the timers that
/// work at any distance. Returns `None` if all nodes run on this machine, where the default of `node.toml` fits.
fn default_timers(all: &[NewNode]) -> Option<TimerProfile> {
    let is_local =
        |new: &NewNode| host_of(&new.raft).parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    (!all.iter().all(is_local)).then_some(TimerProfile::Global)
}

/// Registers a new node with the running cluster of `dir`, creates the node's identity, and returns its ID.
///
/// `context` is the context file whose servers are contacted. The default is the one in `dir`.
pub async fn add(dir: &Path, context: Option<&Path>, new: &NewNode) -> Result<u64> {
    // Run the local steps that can fail first, because a node ID is never reused once it is assigned.
    let authority = load_authority(dir, &new.invite_hint())?;
    let client = Client::new(&Context::load(context.unwrap_or(&dir.join(FILE_NAME)))?)?;
    let listed: NodesReply = client.get(ListNodes).await?;
    refuse_taken_name(&listed.nodes, &new.name)?;
    let report: NodeReport = client.get(GetNode).await?;
    let timers = Some(report.settings.timers);
    prepare_dir(&authority, new)?;
    let members = listed.nodes.into_iter().filter(|node| node.member != MemberKind::Observer);
    // An observer cannot follow a witness.
    let members = members.filter(|node| node.serves() || new.kind != NodeKind::Observer);
    let members =
        members.map(|NodeLine { id, name, raft, api, .. }| KnownNode { id, name, raft, api });
    let mut members: Vec<KnownNode> = members.collect();
    let added: NodeAdded = client.submit(AddNode, &new.to_request()).await?;
    if new.kind == NodeKind::Observer {
        return issue_observer(&authority, new, added.id, &members, timers.as_ref());
    }
    members.push(new.to_known_node(added.id));
    save_members(&members, &new.out)?;
    issue(dir, &authority, new, added.id, timers.as_ref())
}

impl NewNode {
    /// Returns the request that registers the node with the cluster.
    pub(super) fn to_request(&self) -> NewNodeRequest {
        NewNodeRequest {
            name: self.name.clone(),
            raft: self.raft.clone(),
            api: self.api.clone(),
            observer: self.kind == NodeKind::Observer,
            witness: self.kind == NodeKind::Witness,
        }
    }

    /// Checks that `authority` can issue a certificate with the node's name and addresses.
    pub(crate) fn check_issuable(&self, authority: &Authority) -> Result<()> {
        authority.issue_node(FOUNDER_ID, &self.name, false, &hosts_of(&self.api, &self.raft))?;
        Ok(())
    }

    /// Returns the entry by which the other nodes refer to this node, given its ID.
    fn to_known_node(&self, id: u64) -> KnownNode {
        KnownNode { id, name: self.name.clone(), raft: self.raft.clone(), api: self.api.clone() }
    }

    /// Returns the hint to show if the CA key is unavailable: how to add this node with an invite instead. Returns an
    /// empty string for an observer.
    fn invite_hint(&self) -> String {
        let flag = match self.kind {
            NodeKind::Member => "",
            NodeKind::Witness => " --witness",
            NodeKind::Observer => return String::new(),
        };
        let Self { name, raft, api, .. } = self;
        format!(
            "Without it, use a token; the nodes then sign the certificate of {name}:\n  \
             gslbctl node invite {name}{flag} --raft {raft} --api {api} --out {name}.token"
        )
    }
}

/// Returns an error if a node with this name already exists. The error suggests commands that the user may have meant.
pub(super) fn refuse_taken_name(nodes: &[NodeLine], name: &str) -> Result<()> {
    let Some(NodeLine { raft, .. }) = nodes.iter().find(|node| node.name == name) else {
        return Ok(());
    };
    Err(CtlError::File(format!(
        "node {name} already exists, at {raft}\n  \
         to renew its key and certificate:  gslbctl node renew {name} --out DIR\n  \
         to replace it by a new machine:    add that with a new name, then\n                                     \
         gslbctl node replace {name} --by NAME\n  \
         if its data or files are lost:     gslbctl node remove {name}, then add it again"
    )))
}

/// Checks that the node's identity can be issued, and then creates its directory.
fn prepare_dir(authority: &Authority, new: &NewNode) -> Result<()> {
    let shown = new.out.display();
    if new.out.join("identity.toml").exists() {
        let message = "already contains the identity of a node: choose another --out";
        return Err(CtlError::File(format!("{shown} {message}")));
    }
    // Reject an invalid name before a node ID is used up.
    new.check_issuable(authority)?;
    std::fs::create_dir_all(&new.out)
        .map_err(|error| CtlError::File(format!("cannot create {shown}: {error}")))
}

fn issue(
    dir: &Path,
    authority: &Authority,
    new: &NewNode,
    id: u64,
    timers: Option<&TimerProfile>,
) -> Result<u64> {
    authority
        .issue_node(id, &new.name, id == FOUNDER_ID, &hosts_of(&new.api, &new.raft))?
        .with_witness(new.kind == NodeKind::Witness)
        .save(&new.out)?;
    // Copy the cluster key only if it exists, because cluster directories from older releases have none.
    if let Some(key) = ClusterKey::load(dir)? {
        key.save(&new.out)?;
    }
    write_config(new, timers, &[])?;
    // A witness handles no changes, so it is not added to the context file.
    if new.kind == NodeKind::Member {
        Context::load(&dir.join(FILE_NAME))?.add_server(&new.api)?;
    }
    Ok(id)
}

/// Creates the identity of an observer that follows `members`. An observer decrypts no secrets, so it gets no cluster
/// key. It handles no changes, so it is not added to the context file.
fn issue_observer(
    authority: &Authority,
    new: &NewNode,
    id: u64,
    members: &[KnownNode],
    timers: Option<&TimerProfile>,
) -> Result<u64> {
    let hosts = hosts_of(&new.api, &new.raft);
    authority.issue_observer(id, &new.name, &hosts)?.save(&new.out)?;
    let upstreams: Vec<String> = members.iter().map(|member| member.raft.clone()).collect();
    write_config(new, timers, &upstreams)?;
    Ok(id)
}

fn write_config(new: &NewNode, timers: Option<&TimerProfile>, upstreams: &[String]) -> Result<()> {
    let config = new.out.join("node.toml");
    let NewNode { name, raft, api, dns_port, listen, .. } = new;
    let (dns_port, listen, timers) = (*dns_port, *listen, timers.map(TimerProfile::as_str));
    let (site, witness) = (new.site.as_deref(), new.kind == NodeKind::Witness);
    let text = starter_file(Starter {
        name,
        raft,
        api,
        dns_port,
        listen,
        timers,
        upstreams,
        site,
        continent: new.continent.map(Continent::as_str),
        witness,
    });
    std::fs::write(&config, text).map_err(|error| CtlError::unwritable(&config, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster;
    use gslb_identity::DNS_PORT;

    fn new(dir: &Path, name: &str, api: &str) -> NewNode {
        NewNode {
            name: name.into(),
            raft: "10.0.0.1:8054".into(),
            kind: NodeKind::Member,
            site: None,
            continent: None,
            api: api.into(),
            dns_port: DNS_PORT,
            listen: None,
            out: dir.join(name),
        }
    }

    #[test]
    fn founder_is_created_offline_and_added_to_context() {
        let dir = tempfile::tempdir().unwrap();
        cluster::init(dir.path(), "prod", "ann").unwrap();
        let founder = new(dir.path(), "n1", "10.0.0.1:8053");
        assert_eq!(add_founder(dir.path(), &founder).unwrap(), 1);
        let context = Context::load(&dir.path().join(FILE_NAME)).unwrap();
        assert_eq!(context.servers(), ["https://10.0.0.1:8053"]);
        context.tls().unwrap();
        let identity = gslb_identity::Identity::load(&founder.out).unwrap();
        assert!(identity.founder);
        let again = add_founder(dir.path(), &founder).unwrap_err().to_string();
        assert!(again.contains("choose another --out"), "{again}");
    }

    #[test]
    fn invalid_name_is_rejected_before_writing() {
        let dir = tempfile::tempdir().unwrap();
        cluster::init(dir.path(), "prod", "ann").unwrap();
        let error =
            add_founder(dir.path(), &new(dir.path(), "N_1", "h:1")).unwrap_err().to_string();
        assert!(error.contains("lower-case letters"), "{error}");
        assert!(!dir.path().join("N_1/identity.toml").exists());
    }
}
