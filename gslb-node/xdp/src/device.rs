//! Reads the settings of network devices, and decides whether a device can carry answers.

use crate::error::XdpError;
use crate::sys::ioctl::DeviceControl;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use std::net::IpAddr;
use std::{fs, io};

/// The MTU that the largest answer needs over IPv6. AF_XDP cannot fragment.
pub(crate) const MTU_MIN: u32 = 1_280;

/// The state of a network device.
#[derive(Clone, Copy, Debug)]
pub struct Device {
    pub index: u32,
    pub mac: [u8; 6],
    /// The number of receive queues.
    pub queues: u32,
    pub mtu: u32,
    pub has_carrier: bool,
}

impl Device {
    /// Reads the settings of a device. Fails if the device cannot carry answers at present.
    pub fn find(name: &str) -> Result<Self, XdpError> {
        let entries = getifaddrs().map_err(|error| XdpError::Inspect(error.into()))?;
        let mut entries = entries.filter(|entry| entry.interface_name == name).peekable();
        let flags = entries.peek().ok_or(XdpError::NoDevice)?.flags;
        let link = entries.find_map(|entry| entry.address?.as_link_addr().copied());
        let link = link.filter(|link| link.hatype() == libc::ARPHRD_ETHER);
        let link = link.ok_or(XdpError::NotEthernet)?;
        if !flags.contains(InterfaceFlags::IFF_UP) {
            return Err(XdpError::Down);
        }
        let control = DeviceControl::open(name).map_err(XdpError::Inspect)?;
        let mtu = control.mtu().map_err(XdpError::Inspect)?;
        if mtu < MTU_MIN {
            return Err(XdpError::SmallMtu(mtu));
        }
        // The program cannot see a tag that the device has removed, so the answer would leave without it.
        if has_vlans() && control.strips_vlan_tags().map_err(XdpError::Inspect)? {
            return Err(XdpError::StripsVlanTags);
        }
        Ok(Self {
            index: link.ifindex() as u32,
            mac: link.addr().ok_or(XdpError::NotEthernet)?,
            // A driver that does not report its queues has at least one. The sockets serve any others.
            queues: control.receive_queues().unwrap_or(1).max(1),
            mtu,
            has_carrier: flags.contains(InterfaceFlags::IFF_RUNNING),
        })
    }

    /// Returns whether a program that was attached to `other` still suits this device.
    pub fn has_settings_of(&self, other: &Self) -> bool {
        (self.index, self.mac, self.queues, self.mtu)
            == (other.index, other.mac, other.queues, other.mtu)
    }
}

/// Returns whether the network namespace has a VLAN device. Its parent is irrelevant, because a bond or a bridge can
/// connect it to any device.
fn has_vlans() -> bool {
    let mut files = fs::read_dir("/proc/net/vlan").into_iter().flatten().flatten();
    files.any(|file| file.file_name() != "config")
}

/// Returns the IP addresses of all interfaces.
pub fn interface_addresses() -> io::Result<Vec<IpAddr>> {
    let addresses = getifaddrs()?.filter_map(|entry| entry.address).filter_map(|address| {
        let v4 = address.as_sockaddr_in().map(|v4| v4.ip().into());
        v4.or_else(|| address.as_sockaddr_in6().map(|v6| v6.ip().into()))
    });
    Ok(addresses.collect())
}
