//! Receives and sends batches of datagrams with recvmmsg and sendmmsg.
//!
//! Invariants: [`Batch`] passes the kernel pointers into one heap allocation, which is neither moved nor freed while
//! the batch exists. The arrays of pointers have the same length as the arrays that they point to.

#![expect(unsafe_code, reason = "recvmmsg and sendmmsg take raw pointers; see the file's headline")]
#![expect(
    clippy::indexing_slicing,
    reason = "numbers of datagrams are below WIDTH, the length of every array; a panic would be \
              right before a kernel call"
)]

use super::poll::wait_writable;
use gslb_data_path::answer::Incoming;
use std::io;
use std::mem::{size_of, zeroed};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr::NonNull;
use std::time::Duration;

/// Maximum number of datagrams per system call.
pub(crate) const WIDTH: usize = 64;

/// Buffer size for one datagram, in bytes. It exceeds both the size that a query needs and the maximum size of a UDP
/// answer.
pub(crate) const BUFFER_SIZE: usize = 2048;

/// Buffer size for the control messages of one datagram: one in_pktinfo or in6_pktinfo.
const CONTROL_SIZE: usize = 64;

/// Placeholder for a source that is not an IP address.
const UNKNOWN_SOURCE: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// A control message with the local address on which a datagram arrived, ready to be sent with the answer.
#[derive(Clone, Copy)]
#[repr(C, align(8))]
pub(crate) struct Control {
    bytes: [u8; CONTROL_SIZE],
    length: usize,
}

impl Control {
    /// Creates a control message that makes `local` the source address of a datagram.
    pub(crate) fn with_local(local: IpAddr) -> Self {
        const HEADER: usize = size_of::<libc::cmsghdr>();
        // The layouts are those of `in_pktinfo` and `in6_pktinfo`. Interface index 0 leaves the route to the kernel.
        let (level, kind, info) = match local {
            IpAddr::V4(v4) => {
                (libc::IPPROTO_IP, libc::IP_PKTINFO, [[0; 4], v4.octets(), v4.octets()].concat())
            }
            IpAddr::V6(v6) => {
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, [&v6.octets()[..], &[0; 4]].concat())
            }
        };
        let mut control = Self { bytes: [0; CONTROL_SIZE], length: HEADER + info.len() };
        let header = [&control.length.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes()];
        control.bytes[..control.length].copy_from_slice(&[header.concat(), info].concat());
        control
    }

    /// Returns the local address, or `None` if the socket is bound to a specific address.
    pub(crate) fn local(&self) -> Option<IpAddr> {
        let info = self.bytes.get(size_of::<libc::cmsghdr>()..self.length)?;
        // Tell IPv4 from IPv6 by the length. An `in_pktinfo` (IPv4) holds the interface index and two addresses. An
        // `in6_pktinfo` (IPv6) is longer and starts with the address.
        match info.first_chunk::<16>() {
            Some(v6) if info.len() > 16 => Some(IpAddr::from(*v6)),
            _ => info.get(8..)?.first_chunk::<4>().map(|v4| IpAddr::from(*v4)),
        }
    }
}

/// A datagram buffer, padded so that consecutive buffers map to different CPU cache sets. With a power-of-two stride,
/// all buffers would compete for a few sets.
#[repr(C, align(64))]
struct Buffer {
    bytes: [u8; BUFFER_SIZE],
    gap: [u8; 64],
}

/// Buffers for `WIDTH` datagrams, and the headers and addresses that the kernel needs for them.
#[repr(C)]
struct Storage {
    headers: [libc::mmsghdr; WIDTH],
    vectors: [libc::iovec; WIDTH],
    sources: [libc::sockaddr_storage; WIDTH],
    controls: [Control; WIDTH],
    buffers: [Buffer; WIDTH],
    /// For each datagram that a proxy relayed, the address of the proxy. The answer is sent to the proxy instead of the
    /// client.
    proxies: [libc::sockaddr_storage; WIDTH],
}

/// A batch of datagrams that are received, answered in place, and sent.
pub(crate) struct Batch {
    storage: NonNull<Storage>,
    /// Whether the kernel reports the local address of each datagram, which is then used as the source of the answer.
    wildcard: bool,
    received: usize,
    queued: usize,
    /// Whether the pointers in the message headers must be reset, because a header was moved or points to a proxy
    /// address.
    moved: bool,
}

pub(crate) struct Datagram<'a> {
    /// Buffer that contains the datagram and receives its answer.
    pub(crate) buffer: &'a mut [u8],
    pub(crate) length: usize,
    pub(crate) source: SocketAddr,
}

// SAFETY: the storage is owned by the batch alone, and nothing in it is tied to a thread.
unsafe impl Send for Batch {}

impl Batch {
    /// Creates an empty batch. Set `wildcard` for sockets configured with [`enable_packet_info`].
    pub(crate) fn new(wildcard: bool) -> Self {
        // SAFETY: all fields are integers, byte arrays or pointers, for which zero is a valid value.
        let storage: Box<Storage> = unsafe { Box::<Storage>::new_zeroed().assume_init() };
        let storage = NonNull::from(Box::leak(storage));
        let mut batch = Self { storage, wildcard, received: WIDTH, queued: 0, moved: true };
        batch.reset();
        batch
    }

    /// Points every header of the last batch at its own I/O vector, source address and control buffer.
    fn link_headers(&mut self) {
        let raw = self.storage.as_ptr();
        for n in 0..self.received {
            // SAFETY: n is below the length of each array. The pointers are derived from the raw pointer to the whole
            // storage and stay valid as long as the batch exists.
            unsafe {
                let vector = &raw mut (*raw).vectors[n];
                (*vector).iov_base = (&raw mut (*raw).buffers[n].bytes).cast();
                let header = &raw mut (*raw).headers[n].msg_hdr;
                (*header).msg_name = (&raw mut (*raw).sources[n]).cast();
                (*header).msg_iov = vector;
                (*header).msg_iovlen = 1;
                if self.wildcard {
                    (*header).msg_control = (&raw mut (*raw).controls[n].bytes).cast();
                }
            }
        }
    }

    /// Receives a batch and returns the number of datagrams, which is 0 if none is available. If `wait` is set, blocks
    /// for the first datagram until the socket's read timeout expires.
    pub(crate) fn receive(&mut self, socket: BorrowedFd<'_>, wait: bool) -> io::Result<usize> {
        self.reset();
        let flags = if wait { libc::MSG_WAITFORONE } else { libc::MSG_DONTWAIT };
        // SAFETY: `headers` has WIDTH entries, whose pointers and lengths were set by `new` and `reset`.
        let count = unsafe {
            let headers = (&raw mut (*self.storage.as_ptr()).headers).cast();
            libc::recvmmsg(
                socket.as_raw_fd(),
                headers,
                WIDTH as u32,
                flags as _,
                std::ptr::null_mut(),
            )
        };
        match usize::try_from(count) {
            Ok(count) => self.received = count,
            Err(_) => {
                let error = io::Error::last_os_error();
                // ICMP errors caused by earlier answers may be reported here. They can be ignored.
                return match error.kind() {
                    io::ErrorKind::WouldBlock
                    | io::ErrorKind::Interrupted
                    | io::ErrorKind::ConnectionRefused
                    | io::ErrorKind::HostUnreachable
                    | io::ErrorKind::NetworkUnreachable => Ok(0),
                    _ => Err(error),
                };
            }
        }
        if self.wildcard {
            for n in 0..self.received {
                self.clear_interface(n);
            }
        }
        Ok(self.received)
    }

    /// Returns all received datagrams. A source that is not an IP address is reported as `0.0.0.0`.
    #[inline]
    pub(crate) fn messages(&self) -> impl Iterator<Item = Incoming<'_>> + Clone {
        (0..self.received).map(|n| {
            // SAFETY: n is below WIDTH, and the borrow of `self` prevents concurrent writes.
            let (length, bytes, source) = unsafe {
                let raw = self.storage.as_ptr();
                let length = (&raw const (*raw).headers[n].msg_len).read();
                (length, &(*raw).buffers[n].bytes, &(*raw).sources[n])
            };
            let source =
                read_address(source).map_or(UNKNOWN_SOURCE, |source| source.ip().to_canonical());
            Incoming { bytes: &bytes[..(length as usize).min(BUFFER_SIZE)], source }
        })
    }

    /// Returns datagram `n`, or `None` if `n` is out of range or the source is not an IP address.
    ///
    /// Must be called before [`keep`](Self::keep) is called for this datagram or a later one.
    #[inline]
    pub(crate) fn datagram(&mut self, n: usize) -> Option<Datagram<'_>> {
        if n >= self.received {
            return None;
        }
        // SAFETY: n is below WIDTH, and the mutable borrow of `self` gives exclusive access to the storage.
        unsafe {
            let raw = self.storage.as_ptr();
            let length = (&raw const (*raw).headers[n].msg_len).read();
            Some(Datagram {
                buffer: &mut (*raw).buffers[n].bytes,
                length: (length as usize).min(BUFFER_SIZE),
                source: read_address(&(*raw).sources[n])?,
            })
        }
    }

    /// Removes `header` bytes from the start of datagram `n` and makes `client` its source. The answer still goes to
    /// the original sender. Must be called at most once per datagram, and before any call to [`keep`](Self::keep).
    pub(crate) fn strip_header(&mut self, n: usize, header: usize, client: SocketAddr) {
        let Some(Datagram { buffer, length, .. }) = self.datagram(n) else { return };
        let header = header.min(length);
        buffer.copy_within(header..length, 0);
        let client = socket2::SockAddr::from(client);
        // SAFETY: n is below WIDTH, because datagram n exists. A sockaddr_storage can hold any address. The sender's
        // address is copied to `proxies[n]` and `msg_name` is pointed at that copy, so `msg_namelen` remains correct.
        unsafe {
            let raw = self.storage.as_ptr();
            let (source, proxy) = (&raw mut (*raw).sources[n], &raw mut (*raw).proxies[n]);
            proxy.write(source.read());
            source.cast::<u8>().copy_from(client.as_ptr().cast(), client.len() as usize);
            (*raw).headers[n].msg_hdr.msg_name = proxy.cast();
            (*raw).headers[n].msg_len = (length - header) as u32;
        }
        self.moved = true;
    }

    /// Returns the destination of the answer to datagram `n`. Like [`datagram`](Self::datagram), this must be called
    /// before `keep` is called for this datagram or a later one.
    pub(crate) fn sender(&self, n: usize) -> Option<SocketAddr> {
        // SAFETY: the index is below WIDTH, and every header points to a sockaddr_storage in the batch.
        read_address(unsafe {
            &*(*self.storage.as_ptr()).headers[n.min(WIDTH - 1)].msg_hdr.msg_name.cast()
        })
    }

    /// Returns the control message with the local address of datagram `n`. Like [`datagram`](Self::datagram), this must
    /// be called before `keep` is called for this datagram or a later one.
    pub(crate) fn control(&self, n: usize) -> Control {
        let n = n.min(WIDTH - 1);
        // SAFETY: n is below WIDTH. The control buffer and `msg_controllen` are plain data.
        unsafe {
            let raw = self.storage.as_ptr();
            let mut control = (&raw const (*raw).controls[n]).read();
            let length = (&raw const (*raw).headers[n].msg_hdr.msg_controllen).read();
            control.length = if self.wildcard { length as _ } else { 0 };
            control
        }
    }

    /// Queues the first `length` bytes in the buffer of datagram `n` as the answer to its sender.
    ///
    /// Datagrams must be queued in ascending order.
    #[inline]
    pub(crate) fn keep(&mut self, n: usize, length: usize) {
        if n >= self.received || self.queued > n {
            return;
        }
        // SAFETY: `n` and `self.queued` are below WIDTH. The I/O vector of datagram n is no longer than its buffer. The
        // header of datagram n is still at index n, because only lower indexes were overwritten.
        unsafe {
            let raw = self.storage.as_ptr();
            (*raw).vectors[n].iov_len = length.min(BUFFER_SIZE);
            if self.queued < n {
                // An earlier datagram gets no answer, so move this header down to keep the queued headers contiguous.
                let header = (&raw const (*raw).headers[n]).read();
                (&raw mut (*raw).headers[self.queued]).write(header);
                self.moved = true;
            }
        }
        self.queued += 1;
    }

    /// Returns the answer queued for datagram `n`, or an empty slice if there is no answer. The answer is available
    /// until the next batch is received.
    pub(crate) fn answer(&self, n: usize) -> &[u8] {
        let n = n.min(WIDTH - 1);
        // SAFETY: n is below WIDTH, and the borrow of `self` prevents concurrent writes.
        let (length, bytes) = unsafe {
            let raw = self.storage.as_ptr();
            ((*raw).vectors[n].iov_len, &(*raw).buffers[n].bytes)
        };
        // A length of `BUFFER_SIZE` means that no answer was queued. The I/O vector spans the whole buffer until an
        // answer is queued, and every answer is shorter than the buffer.
        if length < BUFFER_SIZE { &bytes[..length] } else { &[] }
    }

    /// Returns the whole buffer of datagram `n`. It starts with the answer if one was written, whether or not the answer
    /// was queued.
    pub(crate) fn buffer(&self, n: usize) -> &[u8] {
        // SAFETY: the index is below WIDTH, and the borrow of `self` prevents concurrent writes.
        unsafe { &(*self.storage.as_ptr()).buffers[n.min(WIDTH - 1)].bytes }
    }

    /// Sends the queued answers. Returns the number of datagrams that the kernel did not accept.
    pub(crate) fn send(&mut self, socket: BorrowedFd<'_>) -> usize {
        let (mut done, mut unsent, mut waited) = (0, 0, false);
        while done < self.queued {
            // SAFETY: the headers in done..queued were prepared by `keep`.
            let count = unsafe {
                let first =
                    (&raw mut (*self.storage.as_ptr()).headers).cast::<libc::mmsghdr>().add(done);
                let left = (self.queued - done) as u32;
                libc::sendmmsg(socket.as_raw_fd(), first, left, libc::MSG_DONTWAIT as _)
            };
            if let Ok(count @ 1..) = usize::try_from(count) {
                done += count;
                continue;
            }
            let full = io::Error::last_os_error().kind() == io::ErrorKind::WouldBlock;
            if full && !waited {
                // The send buffer is full. Wait briefly for the network card, at most once per batch.
                waited = true;
                wait_writable(socket, Duration::from_millis(5));
                continue;
            }
            // Skip the datagram that cannot be sent, and try the next one.
            done += 1;
            unsent += 1;
        }
        self.queued = 0;
        unsent
    }

    /// Restores the headers that the last batch used, so that the kernel can fill them again.
    fn reset(&mut self) {
        if std::mem::take(&mut self.moved) {
            self.link_headers();
        }
        for n in 0..self.received {
            // SAFETY: n is below WIDTH, and each length matches the buffer that its pointer refers to.
            unsafe {
                let raw = self.storage.as_ptr();
                (*raw).vectors[n].iov_len = BUFFER_SIZE;
                let header = &raw mut (*raw).headers[n].msg_hdr;
                (*header).msg_namelen = size_of::<libc::sockaddr_storage>() as u32;
                (*header).msg_controllen = if self.wildcard { CONTROL_SIZE as _ } else { 0 };
            }
        }
        (self.received, self.queued) = (0, 0);
    }

    /// Prepares the control message of datagram `n` for sending. The local address is kept as the source, but the
    /// interface index is cleared, or else the answer would bypass the routing table.
    fn clear_interface(&mut self, n: usize) {
        // SAFETY: n is below WIDTH; the kernel wrote well-formed control messages of msg_controllen
        // bytes, and CMSG_FIRSTHDR returns one of them or null.
        unsafe {
            let header = &raw mut (*self.storage.as_ptr()).headers[n].msg_hdr;
            let message = libc::CMSG_FIRSTHDR(header);
            if message.is_null() {
                (*header).msg_controllen = 0;
                return;
            }
            let data = libc::CMSG_DATA(message);
            match ((*message).cmsg_level, (*message).cmsg_type) {
                (libc::IPPROTO_IP, libc::IP_PKTINFO) => {
                    let info = data.cast::<libc::in_pktinfo>();
                    (&raw mut (*info).ipi_ifindex).write_unaligned(0);
                }
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                    let info = data.cast::<libc::in6_pktinfo>();
                    let address = (&raw const (*info).ipi6_addr).read_unaligned();
                    if !Ipv6Addr::from(address.s6_addr).is_unicast_link_local() {
                        (&raw mut (*info).ipi6_ifindex).write_unaligned(0);
                    }
                }
                _ => (*header).msg_controllen = 0,
            }
        }
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        // SAFETY: the pointer came from a leaked box, and the batch is its only owner.
        drop(unsafe { Box::from_raw(self.storage.as_ptr()) });
    }
}

/// Sends one datagram from the local address in `control`.
pub(crate) fn send_one(
    socket: BorrowedFd<'_>,
    bytes: &[u8],
    to: SocketAddr,
    mut control: Control,
) -> io::Result<()> {
    let address = socket2::SockAddr::from(to);
    let mut vector =
        libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
    // SAFETY: the header points at locals that outlive the call, which only reads them.
    let sent = unsafe {
        let mut header: libc::msghdr = zeroed();
        header.msg_name = address.as_ptr().cast_mut().cast();
        header.msg_namelen = address.len();
        header.msg_iov = &raw mut vector;
        header.msg_iovlen = 1;
        if control.length > 0 {
            header.msg_control = control.bytes.as_mut_ptr().cast();
            header.msg_controllen = control.length.min(CONTROL_SIZE) as _;
        }
        libc::sendmsg(socket.as_raw_fd(), &raw const header, libc::MSG_DONTWAIT)
    };
    if sent < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Converts a socket address that the kernel wrote. Returns `None` if it is neither IPv4 nor IPv6.
#[inline]
fn read_address(storage: &libc::sockaddr_storage) -> Option<SocketAddr> {
    let pointer = std::ptr::from_ref(storage);
    // SAFETY: a sockaddr_storage has sufficient size and alignment for each address type, and the family field
    // identifies the type. All address types consist of plain integers.
    unsafe {
        match i32::from(storage.ss_family) {
            libc::AF_INET => {
                let v4 = &*pointer.cast::<libc::sockaddr_in>();
                let address = Ipv4Addr::from_bits(u32::from_be(v4.sin_addr.s_addr));
                Some(SocketAddr::new(IpAddr::V4(address), u16::from_be(v4.sin_port)))
            }
            libc::AF_INET6 => {
                let v6 = &*pointer.cast::<libc::sockaddr_in6>();
                let (address, port) =
                    (Ipv6Addr::from(v6.sin6_addr.s6_addr), u16::from_be(v6.sin6_port));
                let scope = v6.sin6_scope_id;
                Some(std::net::SocketAddrV6::new(address, port, v6.sin6_flowinfo, scope).into())
            }
            _ => None,
        }
    }
}
