//! Reads the settings of a network device with `ioctl`. The numbers and layouts are those of `linux/ethtool.h`.

use super::checked;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;

#[derive(Clone, Copy)]
enum Ethtool {
    GetFlags = 0x25,
    GetChannels = 0x3c,
}

pub(crate) struct DeviceControl {
    /// Any socket can carry the requests. It selects the network namespace.
    socket: UnixDatagram,
    request: libc::ifreq,
}

impl DeviceControl {
    pub(crate) fn open(name: &str) -> io::Result<Self> {
        // SAFETY: an `ifreq` consists of integers and pointers, for which zero is valid.
        let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
        for (to, byte) in request.ifr_name.iter_mut().zip(name.bytes().take(libc::IFNAMSIZ - 1)) {
            *to = byte as libc::c_char;
        }
        Ok(Self { socket: UnixDatagram::unbound()?, request })
    }

    pub(crate) fn mtu(&self) -> io::Result<u32> {
        let mut request = self.request;
        // SAFETY: the call takes an `ifreq`, and stores an integer in its union.
        unsafe {
            checked(libc::ioctl(self.socket.as_raw_fd(), libc::SIOCGIFMTU as _, &raw mut request))?;
            Ok(request.ifr_ifru.ifru_mtu as u32)
        }
    }

    pub(crate) fn receive_queues(&self) -> io::Result<u32> {
        let [.., receive_only, _, _, combined] = self.ethtool(Ethtool::GetChannels)?;
        Ok(receive_only + combined)
    }

    pub(crate) fn strips_vlan_tags(&self) -> io::Result<bool> {
        const RECEIVE_VLAN_OFFLOAD: u32 = 1 << 8;
        let [_, flags, ..] = self.ethtool(Ethtool::GetFlags)?;
        Ok(flags & RECEIVE_VLAN_OFFLOAD != 0)
    }

    fn ethtool(&self, command: Ethtool) -> io::Result<[u32; 9]> {
        let (mut request, mut words) = (self.request, [command as u32, 0, 0, 0, 0, 0, 0, 0, 0]);
        request.ifr_ifru.ifru_data = words.as_mut_ptr().cast();
        // SAFETY: the request points to nine words, which is the size of the larger of the two replies.
        checked(unsafe {
            libc::ioctl(self.socket.as_raw_fd(), libc::SIOCETHTOOL as _, &raw mut request)
        })?;
        Ok(words)
    }
}
