//! The file layout of the packages.
//!
//! ```text
//! bin/ lib/ share/   as in /usr/local; deploy/debian/rules moves them to /usr
//! README.md          instructions for manual installation
//! ```

use crate::{copyright, fault, remove, run};
use gslb_tests::tree;
use std::path::Path;
use std::process::Command;

/// Files from the source tree, and their paths in the package.
const FILES: [(&str, &str); 10] = [
    ("deploy/tarball.md", "README.md"),
    ("LICENSE-APACHE", "LICENSE-APACHE"),
    ("deploy/systemd/gslb-node.service", "lib/systemd/system/gslb-node.service"),
    ("deploy/systemd/gslb-geoip.service", "lib/systemd/system/gslb-geoip.service"),
    ("deploy/systemd/gslb-geoip.timer", "lib/systemd/system/gslb-geoip.timer"),
    ("deploy/systemd/sysusers.conf", "lib/sysusers.d/gslb.conf"),
    ("deploy/systemd/tmpfiles.conf", "lib/tmpfiles.d/gslb.conf"),
    ("README.md", "share/doc/gslb/README.md"),
    ("NOTICE", "share/doc/gslb/NOTICE"),
    ("CHANGELOG.md", "share/doc/gslb/CHANGELOG.md"),
];

/// Directories with the manual and its examples, and their paths below `share/doc/gslb`.
const FOLDERS: [(&str, &str); 4] = [
    ("docs", "docs"),
    ("deploy/examples", "examples"),
    ("deploy/monitoring", "examples/monitoring"),
    ("deploy/anycast", "examples/anycast"),
];

/// The path at which each shell looks for a command's completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/{}"),
    ("zsh", "share/zsh/site-functions/_{}"),
    ("fish", "share/fish/vendor_completions.d/{}.fish"),
];

/// Creates the package's directory tree. `binary` is installed as `gslb-node`, with `gslbctl` as a symlink to it.
pub(crate) fn lay_out(folder: &Path, program: &Path) -> Result<(), String> {
    remove(folder)?;
    for (from, to) in FILES {
        copy(&tree::root().join(from), &folder.join(to))?;
    }
    for (from, to) in FOLDERS {
        for file in tree::files(from, "") {
            // Keep the subdirectory, so that links between the manual's pages still work.
            let inside = file.strip_prefix(tree::root().join(from)).unwrap_or(&file);
            copy(&file, &folder.join("share/doc/gslb").join(to).join(inside))?;
        }
    }
    write(&folder.join("share/doc/gslb/copyright"), copyright::text()?.as_bytes())?;
    let node = folder.join("bin/gslb-node");
    copy(program, &node)?;
    let ctl = folder.join("bin/gslbctl");
    std::os::unix::fs::symlink("gslb-node", &ctl).map_err(|error| fault(&ctl, &error))?;
    let pages = folder.join("share/man/man1");
    write(&pages.join("gslb-node.1"), run(Command::new(&node).arg("man"))?.as_bytes())?;
    run(Command::new(&ctl).arg("man").arg(&pages))?;
    for (shell, path) in COMPLETIONS {
        for program in [&node, &ctl] {
            let name = program.file_name().unwrap_or_default().to_string_lossy();
            let text = run(Command::new(program).args(["completions", shell]))?;
            write(&folder.join(path.replace("{}", &name)), text.as_bytes())?;
        }
    }
    Ok(())
}

/// Copies a file with its mode. In Markdown files, rewrites the paths of the examples to their installed locations.
fn copy(from: &Path, to: &Path) -> Result<(), String> {
    if from.extension().is_some_and(|extension| extension == "md") {
        let text = std::fs::read_to_string(from).map_err(|error| fault(from, &error))?;
        let text = FOLDERS.iter().fold(text, |text, (from, to)| text.replace(from, to));
        return write(to, text.as_bytes());
    }
    make_parent(to)?;
    std::fs::copy(from, to).map(|_| ()).map_err(|error| fault(from, &error))
}

pub(crate) fn write(path: &Path, content: &[u8]) -> Result<(), String> {
    make_parent(path)?;
    std::fs::write(path, content).map_err(|error| fault(path, &error))
}

fn make_parent(path: &Path) -> Result<(), String> {
    let parent = path.parent().unwrap_or(path);
    std::fs::create_dir_all(parent).map_err(|error| fault(parent, &error))
}
