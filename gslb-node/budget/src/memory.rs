//! The memory limits of this process, and the headroom that remains below them.

use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Percentage of each memory limit that measured work must leave free for the rest of the process.
const RESERVED_PERCENT: u64 = 10;
/// Minimum memory reserved for the rest of the process. Thread stacks and hash tables can grow by megabytes between two
/// headroom checks.
const RESERVED_MIN_BYTES: u64 = 24 << 20;

/// How long a memory limit that was read from files stays cached. The limit can change, because a container can be
/// resized.
const LIMIT_MAX_AGE: Duration = Duration::from_secs(1);

/// A function that returns the contents of a file, or an empty string if the file cannot be read.
type Read<'r> = &'r dyn Fn(&Path) -> String;

fn read_file(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// Returns the smallest of the physical memory, the cgroup limits and the rlimits of this process, in bytes.
pub fn memory_limit() -> Option<u64> {
    static CACHE: Mutex<SystemLimit> = Mutex::new(SystemLimit { bytes: None, read_at: None });
    let system = CACHE.lock().get(Instant::now(), &read_file);
    let rlimits = [Resource::Data, Resource::As].map(|resource| getrlimit(resource).current);
    rlimits.into_iter().chain([system]).flatten().min()
}

/// The smaller of the physical memory and the cgroup memory limit. It is cached, because every zone transfer needs it.
struct SystemLimit {
    bytes: Option<u64>,
    read_at: Option<Instant>,
}

impl SystemLimit {
    fn get(&mut self, now: Instant, read: Read<'_>) -> Option<u64> {
        if self.read_at.is_none_or(|at| now.duration_since(at) >= LIMIT_MAX_AGE) {
            let physical = meminfo(&read("/proc/meminfo".as_ref()), "MemTotal:");
            let cgroup = tightest_cgroup(read).map(|cgroup| cgroup.limit);
            self.bytes = physical.into_iter().chain(cgroup).min();
            self.read_at = Some(now);
        }
        self.bytes
    }
}

/// The memory usage of this process, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    address_space: u64,
    /// Size of the private writable mappings, as counted by `RLIMIT_DATA`.
    data: u64,
    /// Resident memory that is not backed by a file.
    pub(crate) anonymous: u64,
}

impl Usage {
    pub(crate) fn now() -> Self {
        let status = read_file("/proc/self/status".as_ref());
        let bytes = |key| meminfo(&status, key);
        Self {
            address_space: bytes("VmSize:").unwrap_or(0),
            data: bytes("VmData:").unwrap_or(0),
            anonymous: bytes("RssAnon:").or_else(|| bytes("VmRSS:")).unwrap_or(0),
        }
    }
}

/// One memory limit of this process, and the memory that counts against it.
#[derive(Clone, Copy, Debug)]
pub struct MemoryHeadroom {
    limit_bytes: u64,
    used_bytes: u64,
}

impl MemoryHeadroom {
    fn reserved_bytes(self) -> u64 {
        (self.limit_bytes / 100 * RESERVED_PERCENT).max(RESERVED_MIN_BYTES)
    }

    fn free_bytes(self) -> u64 {
        self.limit_bytes.saturating_sub(self.reserved_bytes()).saturating_sub(self.used_bytes)
    }
}

impl fmt::Display for MemoryHeadroom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [limit, used, reserved] = [self.limit_bytes, self.used_bytes, self.reserved_bytes()]
            .map(|bytes| bytes as f64 / f64::from(1 << 20));
        write!(f, "limit {limit:.1} MiB, {used:.1} MiB used, {reserved:.1} MiB reserved")
    }
}

/// Returns the memory limit that this process is closest to reaching, with the current usage.
pub fn memory_headroom() -> MemoryHeadroom {
    let usage = Usage::now();
    let with_limit = |limit_bytes, used_bytes| MemoryHeadroom { limit_bytes, used_bytes };
    let rlimit = |resource, used| Some(with_limit(getrlimit(resource).current?, used));
    let available = meminfo(&read_file("/proc/meminfo".as_ref()), "MemAvailable:");
    let candidates = [
        available.map(|free| with_limit(free + usage.anonymous, usage.anonymous)),
        tightest_cgroup(&read_file)
            .map(|cgroup| with_limit(cgroup.limit, cgroup.used(&read_file).max(usage.anonymous))),
        rlimit(Resource::Data, usage.data),
        rlimit(Resource::As, usage.address_space),
    ];
    let tightest = candidates.into_iter().flatten().min_by_key(|room| room.free_bytes());
    tightest.unwrap_or(MemoryHeadroom { limit_bytes: u64::MAX, used_bytes: 0 })
}

/// Returns how many more bytes this process can allocate without coming close to any limit.
pub(crate) fn headroom() -> u64 {
    memory_headroom().free_bytes()
}

/// Returns the number that follows `key` at the start of a line.
fn field(text: &str, key: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next() == Some(key)).then(|| words.next()?.parse().ok()))?
}

/// Returns a field in the format of `/proc/meminfo`, in bytes.
fn meminfo(text: &str, key: &str) -> Option<u64> {
    field(text, key).map(|kib| kib << 10)
}

struct Cgroup {
    directory: PathBuf,
    limit: u64,
}

impl Cgroup {
    /// Returns the number of bytes that the processes of the cgroup use and that the kernel cannot reclaim.
    fn used(&self, read: Read<'_>) -> u64 {
        let stat = read(&self.directory.join("memory.stat"));
        let sum = |[anonymous, shared]: [&str; 2]| {
            Some(field(&stat, anonymous)? + field(&stat, shared).unwrap_or(0))
        };
        sum(["anon", "shmem"]).or_else(|| sum(["total_rss", "total_shmem"])).unwrap_or(0)
    }
}

/// Searches the cgroup of this process and all its ancestors, and returns the cgroup with the smallest memory limit.
///
/// The search ends at the cgroup mount point. In a container, the mount point is often the container's own cgroup.
fn tightest_cgroup(read: Read<'_>) -> Option<Cgroup> {
    let mut cgroups = Vec::new();
    for line in read("/proc/self/cgroup".as_ref()).lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { continue };
        let (mount, files): (&str, &[&str]) = match controllers {
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
            _ if controllers.split(',').any(|name| name == "memory") => {
                ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
            }
            _ => continue,
        };
        for ancestor in Path::new(path.trim_start_matches('/')).ancestors() {
            let directory = Path::new(mount).join(ancestor);
            let limits =
                files.iter().filter_map(|file| read(&directory.join(file)).trim().parse().ok());
            cgroups.extend(limits.min().map(|limit| Cgroup { directory, limit }));
        }
    }
    cgroups.into_iter().min_by_key(|cgroup| cgroup.limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_and_usage(files: &[(&str, &str)]) -> Option<(u64, u64)> {
        let read = |path: &Path| {
            let file = files.iter().find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| (*text).to_owned()).unwrap_or_default()
        };
        tightest_cgroup(&read).map(|cgroup| (cgroup.limit, cgroup.used(&read)))
    }

    #[test]
    fn cgroup_v2_parent_limit_applies() {
        let files = [
            ("/proc/self/cgroup", "0::/system.slice/gslb-node.service\n"),
            ("/sys/fs/cgroup/system.slice/gslb-node.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/system.slice/gslb-node.service/memory.high", "9000\n"),
            ("/sys/fs/cgroup/system.slice/memory.max", "5000\n"),
            ("/sys/fs/cgroup/system.slice/memory.stat", "anon 700\nfile 4000\nshmem 30\n"),
        ];
        assert_eq!(limit_and_usage(&files), Some((5_000, 730)));
        assert_eq!(limit_and_usage(&files[..3]), Some((9_000, 0)));
        assert_eq!(limit_and_usage(&files[..2]), None);
    }

    #[test]
    fn cgroup_v1_limit_found_at_mount_point() {
        let files = [
            ("/proc/self/cgroup", "5:cpu,cpuacct:/docker/ab\n4:memory:/docker/ab\n0::/\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "4096\n"),
            ("/sys/fs/cgroup/memory/memory.stat", "rss 1\ntotal_rss 100\n"),
        ];
        assert_eq!(limit_and_usage(&files), Some((4_096, 100)));
    }

    #[test]
    fn process_is_below_its_memory_limit() {
        let limit = memory_limit().unwrap();
        assert!((1..limit).contains(&Usage::now().anonymous));
        assert!((1..limit).contains(&headroom()));
    }

    #[test]
    fn reserves_ten_percent_or_24_mib() {
        const MIB: u64 = 1 << 20;
        let free =
            |limit_bytes, used_bytes| MemoryHeadroom { limit_bytes, used_bytes }.free_bytes();
        assert_eq!((free(24 * MIB, 0), free(24 * MIB + 1, 0)), (0, 1));
        assert_eq!((free(100 * MIB, 76 * MIB), free(100 * MIB, 76 * MIB - 1)), (0, 1));
        assert_eq!(free(1_000 * MIB, 100 * MIB), 800 * MIB);
        let room = MemoryHeadroom { limit_bytes: 100 * MIB, used_bytes: 60 * MIB };
        assert_eq!(room.to_string(), "limit 100.0 MiB, 60.0 MiB used, 24.0 MiB reserved");
    }

    #[test]
    fn the_system_limit_is_read_again_only_after_a_second() {
        let (mut limit, start) = (SystemLimit { bytes: None, read_at: None }, Instant::now());
        let mut get = |after_ms: u64, kib: u64| {
            limit.get(start + Duration::from_millis(after_ms), &|_: &Path| {
                format!("MemTotal: {kib} kB")
            })
        };
        assert_eq!(
            [get(0, 1), get(999, 2), get(1_000, 2)],
            [Some(1_024), Some(1_024), Some(2_048)]
        );
    }
}
