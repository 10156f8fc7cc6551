//! The reasons why a device cannot use AF_XDP.

use crate::device::MTU_MIN;
use std::{fmt, io};

#[derive(Debug)]
pub enum XdpError {
    NoDevice,
    NotEthernet,
    Down,
    SmallMtu(u32),
    StripsVlanTags,
    /// The kernel did not report the settings of the device.
    Inspect(io::Error),
    /// The kernel refused the program or an operation on its maps.
    Load(io::Error),
    Attach(io::Error),
    Open {
        queue: u32,
        error: io::Error,
    },
    Detached,
    Stalled {
        queue: u32,
    },
}

impl XdpError {
    /// Returns the usual cause of a system error, with its remedy.
    fn advice(&self) -> Option<&'static str> {
        let (Self::Load(error) | Self::Attach(error) | Self::Open { error, .. }) = self else {
            return None;
        };
        Some(match (self, error.raw_os_error()?) {
            (_, libc::EPERM) => {
                "the node needs CAP_BPF, CAP_NET_ADMIN, CAP_NET_RAW and CAP_IPC_LOCK (systemd drop-in xdp.conf)"
            }
            (Self::Load(_), libc::EACCES) => "kernels before Linux 6.6 may also need CAP_PERFMON",
            (_, libc::EAFNOSUPPORT) => "the kernel or the systemd unit does not allow AF_XDP",
            (_, libc::ENOBUFS) => "the node needs CAP_IPC_LOCK to lock 8 MiB per queue",
            (Self::Attach(_), libc::EBUSY | libc::EEXIST) => "another XDP program is attached",
            (Self::Attach(_), libc::EOPNOTSUPP) => "the driver has no native XDP support",
            (Self::Attach(_), libc::ERANGE | libc::EINVAL) => {
                "the driver may need a lower MTU, fewer queues or fewer offloads"
            }
            (Self::Open { .. }, libc::EBUSY) => "another AF_XDP socket uses the queue",
            _ => return None,
        })
    }
}

impl fmt::Display for XdpError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoDevice => f.write_str("the interface does not exist"),
            Self::NotEthernet => f.write_str("the interface is not an Ethernet device"),
            Self::Down => f.write_str("the interface is down"),
            Self::SmallMtu(mtu) => write!(f, "the MTU is {mtu}, but answers need {MTU_MIN}"),
            Self::StripsVlanTags => f.write_str(
                "the machine has VLANs, and the interface removes their tags; run `ethtool -K INTERFACE rxvlan off`",
            ),
            Self::Inspect(error) => write!(f, "cannot read the settings of the interface: {error}"),
            Self::Load(error) => write!(f, "cannot load the XDP program: {error}"),
            Self::Attach(error) => write!(f, "cannot attach the XDP program: {error}"),
            Self::Open { queue, error } => write!(f, "cannot open queue {queue}: {error}"),
            Self::Detached => f.write_str("another process detached the XDP program"),
            Self::Stalled { queue } => write!(f, "queue {queue} stopped receiving or sending"),
        }?;
        self.advice().map_or(Ok(()), |advice| write!(f, "; {advice}"))
    }
}

impl std::error::Error for XdpError {}
