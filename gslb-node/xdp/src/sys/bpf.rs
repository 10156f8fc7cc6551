//! The `bpf` system call: maps, programs and links. The numbers and layouts are those of `linux/bpf.h`.

use super::checked;
use crate::assembler::Assembler;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};

#[derive(Clone, Copy)]
enum Command {
    CreateMap = 0,
    Lookup = 1,
    Update = 2,
    Delete = 3,
    LoadProgram = 5,
    GetInfo = 15,
    CreateLink = 28,
}

enum MapType {
    Hash = 1,
    Array = 2,
    Sockets = 17,
}

/// Calls `bpf` with the leading fields of `union bpf_attr`. The kernel treats the remaining fields as zero.
///
/// # Safety
/// Each pointer among the fields must be valid for the access that the command makes.
unsafe fn bpf(command: Command, fields: &mut [u64]) -> io::Result<libc::c_long> {
    let size = size_of_val(fields);
    // SAFETY: the size is that of the slice, and the caller guarantees the pointers in it.
    checked(unsafe { libc::syscall(libc::SYS_bpf, command as i32, fields.as_mut_ptr(), size) })
}

/// Runs a command that creates an object.
///
/// # Safety
/// The command must return a new file descriptor, and the conditions of [`bpf`] apply.
unsafe fn create(command: Command, fields: &mut [u64]) -> io::Result<OwnedFd> {
    // SAFETY: the caller guarantees the pointers, and that nothing else owns the descriptor.
    unsafe { bpf(command, fields).map(|fd| OwnedFd::from_raw_fd(fd as i32)) }
}

/// Packs two consecutive 32-bit fields.
fn pair(first: u32, second: u32) -> u64 {
    let (low, high) =
        if cfg!(target_endian = "little") { (first, second) } else { (second, first) };
    u64::from(low) | u64::from(high) << 32
}

#[derive(Debug)]
pub struct Map {
    fd: OwnedFd,
    key_size: usize,
    value_size: usize,
}

impl Map {
    /// Size of a counter's value. Each counter fills a cache line, because a different CPU increments it.
    pub const COUNTER_SIZE: usize = 64;

    /// Creates an array of counters for [`Assembler::count`].
    pub fn counters(count: u32) -> io::Result<Self> {
        Self::new(MapType::Array, 4, Self::COUNTER_SIZE, count)
    }

    /// Creates a hash table whose values are one unused byte.
    pub(crate) fn set(key_size: usize, capacity: u32) -> io::Result<Self> {
        Self::new(MapType::Hash, key_size, 1, capacity)
    }

    /// Creates an array of AF_XDP sockets. The kernel removes a socket from the array when it is closed.
    pub(crate) fn sockets(count: u32) -> io::Result<Self> {
        Self::new(MapType::Sockets, 4, 4, count)
    }

    fn new(kind: MapType, key_size: usize, value_size: usize, capacity: u32) -> io::Result<Self> {
        let mut fields = [pair(kind as u32, key_size as u32), pair(value_size as u32, capacity)];
        // SAFETY: the command returns a descriptor, and its fields are integers.
        Ok(Self { fd: unsafe { create(Command::CreateMap, &mut fields) }?, key_size, value_size })
    }

    pub fn counter(&self, index: u32) -> io::Result<u64> {
        let mut value = [[0; 8]; Self::COUNTER_SIZE / 8];
        self.access(Command::Lookup, &index.to_ne_bytes(), Some(value.as_flattened_mut()))?;
        Ok(u64::from_ne_bytes(value[0]))
    }

    pub fn insert(&self, key: &[u8], value: &[u8]) -> io::Result<()> {
        self.access(Command::Update, key, Some(&mut value.to_vec()))
    }

    pub(crate) fn remove(&self, key: &[u8]) -> io::Result<()> {
        self.access(Command::Delete, key, None)
    }

    fn access(&self, command: Command, key: &[u8], value: Option<&mut [u8]>) -> io::Result<()> {
        if key.len() != self.key_size || value.as_ref().is_some_and(|v| v.len() != self.value_size)
        {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        let value = value.map_or(0, |value| value.as_mut_ptr() as u64);
        let mut fields = [pair(self.fd.as_raw_fd() as u32, 0), key.as_ptr() as u64, value];
        // SAFETY: the key and the value have the sizes with which the map was created, and the value is writable.
        unsafe { bpf(command, &mut fields) }.map(drop)
    }
}

impl AsFd for Map {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}

/// An XDP program that the kernel has verified.
#[derive(Debug)]
pub struct Program(OwnedFd);

impl Program {
    pub fn load(code: &Assembler) -> io::Result<Self> {
        const TYPE_XDP: u32 = 6;
        let head = pair(TYPE_XDP, code.instructions.len() as u32);
        let (instructions, licence) = (code.instructions.as_ptr(), c"MIT OR Apache-2.0".as_ptr());
        // `ip link` and `bpftool` show the name. The three unused fields configure the verifier's log and flags.
        let name = u64::from_ne_bytes(*b"gslb_dns");
        let mut fields = [head, instructions as u64, licence as u64, 0, 0, 0, name];
        // SAFETY: the command returns a descriptor. It reads the given number of instructions, and a C string.
        unsafe { create(Command::LoadProgram, &mut fields) }.map(Self)
    }

    /// Attaches the program in the device's driver. Never replaces another program.
    pub fn attach(&self, device_index: u32) -> io::Result<Link> {
        const ATTACH_XDP: u32 = 37;
        const DRIVER_MODE: u32 = 1 << 2;
        let mut fields =
            [pair(self.0.as_raw_fd() as u32, device_index), pair(ATTACH_XDP, DRIVER_MODE)];
        // SAFETY: the command returns a descriptor, and its fields are integers.
        unsafe { create(Command::CreateLink, &mut fields) }.map(Link)
    }
}

/// Keeps a program attached. The kernel detaches the program when the descriptor closes, even after a crash.
#[derive(Debug)]
pub struct Link(OwnedFd);

impl Link {
    pub(crate) fn is_attached(&self) -> io::Result<bool> {
        // The fifth word of `struct bpf_link_info` is the index of the device, or 0.
        let mut info = [0_u32; 6];
        let head = pair(self.0.as_raw_fd() as u32, size_of_val(&info) as u32);
        // SAFETY: the kernel writes at most the given size to the array.
        unsafe { bpf(Command::GetInfo, &mut [head, info.as_mut_ptr() as u64]) }?;
        Ok(info[4] != 0)
    }
}
