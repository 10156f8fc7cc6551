//! A container that is a copy of this machine with its own systemd. Tests can install packages in it without changing
//! the real machine.
//!
//! ```text
//! files      an overlay on this machine's files; writes stay in memory
//! systemd    PID 1 of the copy; starts only the units that a test requests
//! cgroups    a subtree below the test's cgroup, which is removed afterwards
//! network    shared with the test, which has its own namespace ([`Hosts::enter`]) and can query the copy
//! sysctls    read-only, except for those of that network namespace
//! ```

use crate::cgroup::Cgroup;
use crate::hosts::Hosts;
use crate::operator::CommandOutput;
use crate::process::Process;
use crate::{programs, wait};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// The boot script, which runs in new namespaces. It mounts the copy in the directory given as its argument, and
/// executes systemd there.
const BOOT: &str = r#"
set -e
mount --make-rprivate /
mount -t tmpfs upper "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay copy -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
cd "$1/root"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup sys/fs/cgroup
for folder in dev run tmp; do mount -t tmpfs -o mode=755 "$folder" "$folder"; done
chmod 1777 tmp
for device in null zero full random urandom tty; do
    touch "dev/$device"
    mount --bind "/dev/$device" "dev/$device"
done
mkdir dev/shm dev/pts
mount -t devpts -o newinstance,ptmxmode=666 pts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
: > etc/machine-id
: > etc/fstab
rm -rf etc/systemd/system/*.wants etc/systemd/system/*.requires
rm -f usr/sbin/policy-rc.d # images for containers forbid services by it
cat > etc/systemd/system/copy.target <<END
[Unit]
Description=Nothing but what a test starts
DefaultDependencies=no
Wants=systemd-journald.service
END
# systemd prepares credentials in another mount namespace, and relies on propagation. No mount has a peer outside.
mount --make-rshared .
exec env -i container=copy PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    chroot . /lib/systemd/systemd --system --unit=copy.target --log-target=console
"#;

/// Capabilities that are dropped because they would affect the real machine: loading kernel modules, setting the clock,
/// and rebooting.
const DROPPED_CAPABILITIES: &str = "-sys_module,-sys_time,-sys_boot";

/// A running copy of the machine. Dropping this value stops the copy and all its processes.
#[derive(Debug)]
pub struct Machine {
    /// The process ID of the copy's PID 1, as seen from the real machine.
    init: u32,
    _systemd: Process,
    /// Declared after `_systemd`, because only a cgroup without processes can be removed.
    _cgroup: Cgroup,
    _directory: TempDir,
}

impl Machine {
    pub fn start() -> Result<Self, String> {
        assert!(
            Hosts::is_inside(),
            "services of the copy could change the network of this machine"
        );
        if let Some(reason) = programs::missing(&["systemctl", "unshare", "nsenter", "setpriv"]) {
            return Err(reason);
        }
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let log = directory.path().join("log.txt");
        let mounted = directory.path().join("copy");
        std::fs::create_dir(&mounted).expect("the directory is new");
        let cgroup = Cgroup::create()?;
        let mut command = Command::new("sh");
        // Join the cgroup before `unshare`, which makes it the root of the copy's cgroup namespace.
        command.args(["-c", r#"echo $$ > "$0" && exec setpriv "$@""#]).arg(cgroup.processes());
        // Kill the copy when this process exits, even if this process is killed.
        command.args(["--pdeathsig", "KILL", "--bounding-set", DROPPED_CAPABILITIES]);
        command.args(["unshare", "--kill-child", "--fork", "--pid", "--mount"]);
        command.args(["--uts", "--ipc", "--cgroup", "sh", "-c", BOOT, "sh"]);
        let mut systemd = Process::start("systemd", command.arg(&mounted), &log);
        let init = wait::until("the copy's systemd to start", || {
            if systemd.exit_status().is_some() {
                return Ok(None);
            }
            let init = child(systemd.id()).ok_or_else(|| systemd.log())?;
            let state = enter(init, "systemctl is-system-running");
            if ["running", "degraded"].contains(&state.out.trim()) {
                Ok(Some(init))
            } else {
                Err(format!("{state:?}\n{}", systemd.log()))
            }
        });
        let reason = || format!("cannot start a separate systemd: {}", systemd.log().trim());
        let init = init.ok_or_else(reason)?;
        Ok(Self { init, _systemd: systemd, _cgroup: cgroup, _directory: directory })
    }

    /// Runs a shell command as root in the copy, without checking its exit code.
    pub fn attempt(&self, line: &str) -> CommandOutput {
        enter(self.init, line)
    }

    /// Runs a shell command as root in the copy, and panics if it fails. Returns stdout followed by stderr.
    pub fn run(&self, line: &str) -> String {
        let output = self.attempt(line);
        assert_eq!(output.code, 0, "{line}\n{}{}", output.out, output.err);
        output.out + &output.err
    }

    /// Returns the path on the real machine for an absolute path in the copy.
    pub fn path(&self, inside: &str) -> PathBuf {
        let inside = Path::new(inside).strip_prefix("/").expect("an absolute path");
        Path::new("/proc").join(self.init.to_string()).join("root").join(inside)
    }
}

fn child(parent: u32) -> Option<u32> {
    let children = std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"));
    children.ok()?.trim().parse().ok()
}

fn enter(init: u32, line: &str) -> CommandOutput {
    let mut command = Command::new("nsenter");
    command.args(["--target", &init.to_string(), "--all", "--root", "--wd"]);
    command.args(["sh", "-c", line]).env_clear();
    command.envs([("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"), ("LANG", "C.UTF-8")]);
    CommandOutput::from_output(&command.output().expect("nsenter can be started"))
}
