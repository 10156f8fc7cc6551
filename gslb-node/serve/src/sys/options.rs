//! Socket options for DNS sockets.

#![expect(unsafe_code, reason = "getsockopt and setsockopt take raw pointers")]

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

use super::process::usable_cpus;

/// Sets the optional tuning options of a DNS socket. Failures are harmless and are ignored.
pub(crate) fn tune(socket: BorrowedFd<'_>, v6: bool) {
    const RECEIVE_BUFFER: i32 = 4 << 20;
    if set_option(socket, libc::SOL_SOCKET, libc::SO_RCVBUFFORCE, &RECEIVE_BUFFER).is_err() {
        let _ = set_option(socket, libc::SOL_SOCKET, libc::SO_RCVBUF, &RECEIVE_BUFFER);
    }
    if v6 {
        // Turn off path MTU discovery. With anycast, the ICMPv6 "packet too big" message that it depends on may reach
        // another node.
        let (level, omit) = (libc::IPPROTO_IPV6, libc::IPV6_PMTUDISC_OMIT);
        let _ = set_option(socket, level, libc::IPV6_MTU_DISCOVER, &omit);
        let _ = set_option(socket, level, libc::IPV6_MTU, &1280);
    } else {
        let omit = libc::IP_PMTUDISC_OMIT;
        let _ = set_option(socket, libc::IPPROTO_IP, libc::IP_MTU_DISCOVER, &omit);
    }
}

/// Makes the kernel report the local address of each datagram. Sockets bound to a wildcard address need this.
pub(crate) fn enable_packet_info(socket: BorrowedFd<'_>, v6: bool) -> io::Result<()> {
    if v6 {
        set_option(socket, libc::IPPROTO_IPV6, libc::IPV6_RECVPKTINFO, &1)
    } else {
        set_option(socket, libc::IPPROTO_IP, libc::IP_PKTINFO, &1)
    }
}

/// Makes the kernel deliver each datagram to the socket whose thread is pinned to the CPU that received the datagram.
/// Call this function for one socket only. It affects all `sockets` that share the port, which are numbered in the
/// order in which they were bound.
///
/// A CPU without its own thread is served by the socket whose index is the CPU number modulo the number of sockets.
pub(crate) fn steer_by_cpu(socket: BorrowedFd<'_>, sockets: usize) -> io::Result<()> {
    let step = |code: u32, jf: u8, k: u32| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let cpu = (libc::SKF_AD_OFF + libc::SKF_AD_CPU) as u32;
    let mut steps = vec![step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, cpu)];
    for (position, cpu) in usable_cpus().into_iter().take(sockets).enumerate() {
        steps.push(step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, cpu as u32));
        steps.push(step(libc::BPF_RET | libc::BPF_K, 0, position as u32));
    }
    steps.push(step(libc::BPF_ALU | libc::BPF_MOD | libc::BPF_K, 0, sockets.max(1) as u32));
    steps.push(step(libc::BPF_RET | libc::BPF_A, 0, 0));
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    set_option(socket, libc::SOL_SOCKET, libc::SO_ATTACH_REUSEPORT_CBPF, &program)
}

/// Returns the number of datagrams that the kernel has dropped at this socket since it was opened, mostly because the
/// receive buffer was full.
///
/// SO_RXQ_OVFL reports the same counter with every datagram. Reading it on demand adds no cost per query, and works
/// even if no more datagrams arrive.
pub(crate) fn drops(socket: BorrowedFd<'_>) -> u32 {
    /// Index of SK_MEMINFO_DROPS in the SO_MEMINFO array, from linux/sock_diag.h.
    const DROPS: usize = 8;
    let mut numbers = [0_u32; DROPS + 1];
    let mut size = size_of_val(&numbers) as libc::socklen_t;
    // SAFETY: the pointer refers to a local array, and the call receives the size of that array.
    let result = unsafe {
        let to = numbers.as_mut_ptr().cast();
        libc::getsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_MEMINFO, to, &raw mut size)
    };
    if result == 0 { numbers[DROPS] } else { 0 }
}

/// Sets a socket option to the in-memory representation of `value`.
pub fn set_option<T>(socket: BorrowedFd<'_>, level: i32, name: i32, value: &T) -> io::Result<()> {
    // SAFETY: the pointer refers to a value of the size that is passed, and the kernel only reads it.
    let result = unsafe {
        let pointer = std::ptr::from_ref(value).cast();
        libc::setsockopt(socket.as_raw_fd(), level, name, pointer, size_of::<T>() as u32)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
