//! Endpoints: the addresses and alias host names that answers can contain.

use crate::dns::name::DnsName;
use crate::id::{EndpointId, MonitorId, RegionId};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Target {
    Address(IpAddr),
    Alias(DnsName),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    pub id: EndpointId,
    pub region: RegionId,
    pub target: Target,
    /// Relative weight within the region, 0 to 1000. It applies when an answer contains only some of the region's
    /// endpoints.
    pub weight: u16,
    /// The address to probe instead of the target, if any.
    pub probe: Option<ProbeAddress>,
    /// The health check of this endpoint. Use `Pool::monitor_of` to get the monitor that applies.
    #[serde(default, skip_serializing_if = "EndpointMonitor::is_inherited")]
    pub monitor: EndpointMonitor,
    /// The region in which the endpoint physically is, if its pool ranks it under another region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<RegionId>,
}

/// The `monitor` setting of an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndpointMonitor {
    /// The endpoint uses the monitor of its pool.
    #[default]
    Inherited,
    /// The endpoint uses this monitor instead of the monitor of its pool.
    Own(MonitorId),
    /// The endpoint is not probed, and always counts as up.
    Off,
}

impl EndpointMonitor {
    pub fn is_inherited(&self) -> bool {
        *self == Self::Inherited
    }
}

impl Endpoint {
    /// Returns the region in which the endpoint physically is.
    pub fn physical_region(&self) -> &RegionId {
        self.site.as_ref().unwrap_or(&self.region)
    }

    /// Returns the regions whose overrides apply to the endpoint: its region, and then its site if it declares one.
    pub fn regions(&self) -> impl Iterator<Item = &RegionId> {
        std::iter::once(&self.region).chain(&self.site)
    }

    /// Returns whether `region` is the endpoint's region or its site.
    pub fn is_in(&self, region: &RegionId) -> bool {
        self.region == *region || self.has_site(region)
    }

    /// Returns whether the endpoint declares `site` as its site.
    pub fn has_site(&self, site: &RegionId) -> bool {
        self.site.as_ref() == Some(site)
    }

    /// Returns the probe target: an address, or a host name to resolve.
    pub fn probe_target(&self) -> Target {
        match &self.probe {
            Some(ProbeAddress { address: ProbeHost::Address(address), .. }) => {
                Target::Address(*address)
            }
            Some(ProbeAddress { address: ProbeHost::Name(name), .. }) => {
                Target::Alias(name.clone())
            }
            None => self.target.clone(),
        }
    }

    /// Returns whether the target or the probe address is a host name.
    pub fn has_host_name(&self) -> bool {
        matches!(self.target, Target::Alias(_))
            || matches!(self.probe, Some(ProbeAddress { address: ProbeHost::Name(_), .. }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProbeAddress {
    pub address: ProbeHost,
    /// The port to probe. `None` means the monitor's port.
    pub port: Option<u16>,
}

/// The host to probe. Older versions store an `IpAddr` here, so an address is serialized exactly like an `IpAddr`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProbeHost {
    Address(IpAddr),
    Name(DnsName),
}

/// The binary encoding of a probe host. The first two variants match those of `IpAddr`.
#[derive(Serialize, Deserialize)]
enum BinaryProbeHost {
    V4(Ipv4Addr),
    V6(Ipv6Addr),
    Name(DnsName),
}

impl Serialize for ProbeHost {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Address(address) => address.serialize(serializer),
            Self::Name(name) if serializer.is_human_readable() => serializer.collect_str(name),
            Self::Name(name) => BinaryProbeHost::Name(name.clone()).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ProbeHost {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            let address = text.parse().map(Self::Address);
            return address.or_else(|_| text.parse().map(Self::Name)).map_err(D::Error::custom);
        }
        Ok(match BinaryProbeHost::deserialize(deserializer)? {
            BinaryProbeHost::V4(address) => Self::Address(address.into()),
            BinaryProbeHost::V6(address) => Self::Address(address.into()),
            BinaryProbeHost::Name(name) => Self::Name(name),
        })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => write!(f, "{address}"),
            Self::Alias(name) => write!(f, "{name}"),
        }
    }
}

impl fmt::Display for ProbeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.address, self.port) {
            (ProbeHost::Address(IpAddr::V6(address)), Some(_)) => write!(f, "[{address}]"),
            (ProbeHost::Address(address), _) => write!(f, "{address}"),
            (ProbeHost::Name(name), _) => write!(f, "{name}"),
        }?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl FromStr for ProbeAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        if let Ok(address) = text.parse::<IpAddr>() {
            return Ok(Self { address: ProbeHost::Address(address), port: None });
        }
        if let Ok(socket) = text.parse::<SocketAddr>() {
            return Ok(Self {
                address: ProbeHost::Address(socket.ip()),
                port: Some(socket.port()),
            });
        }
        let expected = || "expected an address or a host name, with or without a port".to_owned();
        let (host, port) = match text.split_once(':') {
            Some((host, port)) => (host, Some(port.parse().map_err(|_| expected())?)),
            None => (text, None),
        };
        let name: DnsName = host.parse().map_err(|_| expected())?;
        let is_host = |label: &[u8]| {
            let is_host_byte = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
            label.iter().all(is_host_byte)
        };
        let is_number = |label: &[u8]| label.iter().all(u8::is_ascii_digit);
        if name.depth() == 0
            || !name.labels().all(is_host)
            || name.labels().last().is_some_and(is_number)
        {
            return Err(expected());
        }
        Ok(Self { address: ProbeHost::Name(name), port })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_address_encoding_is_backward_compatible() {
        for text in ["192.0.2.1", "[2001:db8::1]:80", "lb.example.net.:81", "localhost."] {
            let probe: ProbeAddress = text.parse().unwrap();
            assert_eq!(probe.to_string(), text);
            let json = serde_json::to_string(&probe).unwrap();
            assert_eq!(serde_json::from_str::<ProbeAddress>(&json).unwrap(), probe);
            let bytes = postcard::to_vec(&probe).unwrap();
            assert_eq!(postcard::from_bytes::<ProbeAddress>(&bytes).unwrap(), probe);
            if let ProbeHost::Address(address) = &probe.address {
                assert_eq!(bytes, postcard::to_vec(&(address, probe.port)).unwrap());
                assert!(json.starts_with(&format!("{{\"address\":\"{address}\"")), "{json}");
            }
        }
        for bad in ["", "http://x", "a b", "1.2.3", "x:99999", "x:80/health"] {
            assert!(bad.parse::<ProbeAddress>().is_err(), "{bad}");
        }
    }
}
