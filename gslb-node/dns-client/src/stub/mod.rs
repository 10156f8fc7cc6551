//! A stub resolver that looks up addresses as the system resolver does, but returns each address family separately,
//! with its TTL.
//!
//! ```text
//! name --[hosts_file]--> addresses
//!    `--[servers of resolv_conf, in order: UDP, TCP]--> message --[response: follow CNAMEs]--> answer or error
//! ```

mod hosts_file;
mod resolv_conf;
mod response;
mod servers;
#[cfg(test)]
mod tests;

pub use resolv_conf::ResolvConf;

use gslb_data_path::wire::code::{rcode, rtype};
use gslb_model::DnsName;
use hosts_file::HostsFile;
use parking_lot::Mutex;
use response::{CNAMES_MAX, ChainEnd};
use servers::{Question, Servers};
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// Minimum time between two checks for changes of the system's files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The data that a name has for one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// At least one address.
    Addresses(BTreeSet<IpAddr>),
    NoData,
    NxDomain,
}

/// The reason why no resolver returned an answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LookupError {
    #[error("the resolver did not respond in time")]
    Timeout,
    #[error("the resolver is unreachable: {0}")]
    Io(io::ErrorKind),
    #[error("this node has {}", .0.describe())]
    Shortage(gslb_state::nodes::Shortage),
    #[error("over TCP, {0}")]
    OverTcp(Box<Self>),
    #[error("the resolver returned {}", rcode::name(*.0))]
    Rcode(u16),
    #[error("the resolver does not offer recursion")]
    NoRecursion,
    #[error("the resolver returned a malformed response")]
    Malformed,
    #[error("the CNAME chain is a loop, or longer than {CNAMES_MAX} records")]
    CnameLoop,
}

/// A stub resolver without a cache. It follows changes of `/etc/resolv.conf` and `/etc/hosts`.
pub struct StubResolver {
    load_conf: Box<dyn Fn() -> ResolvConf + Send + Sync>,
    /// The loaded files, and the time at which they were last checked for changes.
    files: Mutex<Option<(Instant, Arc<Files>)>>,
    servers: Servers,
}

struct Files {
    /// The length and modification time of each file before it was read.
    versions: [Option<(u64, SystemTime)>; 2],
    conf: ResolvConf,
    hosts: HostsFile,
}

impl StubResolver {
    /// Creates a resolver that calls `load_conf` before the first lookup and after the system's files have changed.
    pub fn new(load_conf: impl Fn() -> ResolvConf + Send + Sync + 'static) -> Self {
        Self {
            load_conf: Box::new(load_conf),
            files: Mutex::default(),
            servers: Servers::default(),
        }
    }

    /// Looks up the records of `record_type`, which is A or AAAA, and returns by the `deadline`. The duration is the TTL
    /// of the addresses, and has no meaning for a negative answer.
    pub async fn look_up(
        &self,
        name: &DnsName,
        record_type: u16,
        deadline: Instant,
    ) -> Result<(Answer, Duration), LookupError> {
        let files = self.files();
        if let Some(mut addresses) = files.hosts.addresses(name) {
            addresses.retain(|address| address.is_ipv4() == (record_type == rtype::A));
            let answer =
                if addresses.is_empty() { Answer::NoData } else { Answer::Addresses(addresses) };
            return Ok((answer, Duration::ZERO));
        }
        let (mut name, mut cnames, mut ttl) = (name.clone(), 0, Duration::MAX);
        loop {
            let question = Question { name: &name, rtype: record_type, deadline };
            let response = self.servers.query(&files.conf, question).await?;
            (cnames, ttl) = (cnames + response.cnames, ttl.min(response.ttl));
            match response.end {
                _ if cnames > CNAMES_MAX => return Err(LookupError::CnameLoop),
                ChainEnd::Answer(answer) => return Ok((answer, ttl)),
                ChainEnd::Unresolved(target) => name = target,
            }
        }
    }

    fn files(&self) -> Arc<Files> {
        let mut loaded = self.files.lock();
        if let Some((checked, files)) = &*loaded
            && checked.elapsed() < RELOAD_INTERVAL
        {
            return Arc::clone(files);
        }
        let versions = [resolv_conf::PATH, hosts_file::PATH].map(|path| {
            let metadata = std::fs::metadata(path).ok()?;
            Some((metadata.len(), metadata.modified().ok()?))
        });
        let files = match loaded.take() {
            Some((_, files)) if files.versions == versions => files,
            _ => Arc::new(Files { versions, conf: (self.load_conf)(), hosts: HostsFile::system() }),
        };
        *loaded = Some((Instant::now(), Arc::clone(&files)));
        files
    }
}
