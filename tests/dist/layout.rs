//! The file layout of the packages.
//!
//! ```text
//! bin/ lib/ share/   as in /usr/local; deploy/debian/rules moves them to /usr
//! README.md          instructions for manual installation
//! ```

use crate::{book, copyright, io_error, man, read, remove, run};
use gslb_tests::tree;
use std::path::Path;
use std::process::Command;

/// Files from the source tree, and their paths in the package.
const FILES: [(&str, &str); 9] = [
    ("deploy/tarball.md", "README.md"),
    ("LICENSE-APACHE", "LICENSE-APACHE"),
    ("deploy/systemd/gslb-node.service", "lib/systemd/system/gslb-node.service"),
    ("deploy/systemd/gslb-geoip.service", "lib/systemd/system/gslb-geoip.service"),
    ("deploy/systemd/gslb-geoip.timer", "lib/systemd/system/gslb-geoip.timer"),
    ("deploy/latency/gslb-latency.service", "lib/systemd/system/gslb-latency.service"),
    ("deploy/systemd/sysctl.conf", "lib/sysctl.d/50-gslb.conf"),
    ("deploy/systemd/sysusers.conf", "lib/sysusers.d/gslb.conf"),
    ("deploy/systemd/tmpfiles.conf", "lib/tmpfiles.d/gslb.conf"),
];

/// The files in the root of the source tree to which the manual links.
const DOCUMENTS: [&str; 3] = ["README.md", "NOTICE", "CHANGELOG.md"];

/// Directories with the manual and its examples, and their paths below `share/doc/gslb`.
const DIRECTORIES: [(&str, &str); 10] = [
    ("docs", "docs"),
    ("deploy/examples", "examples"),
    ("deploy/monitoring", "examples/monitoring"),
    ("deploy/anycast", "examples/anycast"),
    ("deploy/balancers", "examples/balancers"),
    ("deploy/containers", "examples/containers"),
    ("deploy/latency", "examples/latency"),
    ("deploy/pipelines", "examples/pipelines"),
    ("deploy/systemd", "examples/systemd"),
    ("deploy/updates", "examples/updates"),
];

/// The path at which each shell looks for a command's completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/{}"),
    ("zsh", "share/zsh/site-functions/_{}"),
    ("fish", "share/fish/vendor_completions.d/{}.fish"),
];

/// Creates a package's directory tree with only the documentation that needs no binary.
pub(crate) fn lay_out_manual(directory: &Path) -> Result<(), String> {
    remove(directory)?;
    let documentation = directory.join("share/doc/gslb");
    for name in DOCUMENTS {
        copy(&tree::root().join(name), &documentation.join(name))?;
    }
    for (from, to) in DIRECTORIES {
        for file in tree::files(from, "") {
            // Keep the subdirectory, so that links between the manual's pages still work.
            let inside = file.strip_prefix(tree::root().join(from)).unwrap_or(&file);
            copy(&file, &documentation.join(to).join(inside))?;
        }
    }
    book::add(&documentation)?;
    man::write_pages(&directory.join("share/man/man5"))
}

/// Creates the package's directory tree. `binary` is installed as `gslb-node`, with `gslbctl` as a symlink to it.
pub(crate) fn lay_out(directory: &Path, binary: &Path) -> Result<(), String> {
    lay_out_manual(directory)?;
    for (from, to) in FILES {
        copy(&tree::root().join(from), &directory.join(to))?;
    }
    write(&directory.join("share/doc/gslb/copyright"), copyright::text()?.as_bytes())?;
    let node = directory.join("bin/gslb-node");
    copy(binary, &node)?;
    let ctl = directory.join("bin/gslbctl");
    std::os::unix::fs::symlink("gslb-node", &ctl).map_err(|error| io_error(&ctl, &error))?;
    let version = run(Command::new(&node).arg("--version"))?;
    write(&directory.join("share/doc/gslb/VERSION"), version.as_bytes())?;
    let pages = directory.join("share/man/man1");
    write(&pages.join("gslb-node.1"), run(Command::new(&node).arg("man"))?.as_bytes())?;
    run(Command::new(&ctl).arg("man").arg(&pages))?;
    for (shell, path) in COMPLETIONS {
        for program in [&node, &ctl] {
            let name = program.file_name().unwrap_or_default().to_string_lossy();
            let text = run(Command::new(program).args(["completions", shell]))?;
            write(&directory.join(path.replace("{}", &name)), text.as_bytes())?;
        }
    }
    Ok(())
}

/// Copies a file with its mode. In Markdown files, rewrites the paths of the examples to their installed locations.
fn copy(from: &Path, to: &Path) -> Result<(), String> {
    if from.extension().is_some_and(|extension| extension == "md") {
        let text = read(from)?;
        let text = DIRECTORIES.iter().fold(text, |text, (from, to)| text.replace(from, to));
        return write(to, text.as_bytes());
    }
    make_parent(to)?;
    std::fs::copy(from, to).map(|_| ()).map_err(|error| io_error(from, &error))
}

pub(crate) fn write(path: &Path, content: &[u8]) -> Result<(), String> {
    make_parent(path)?;
    std::fs::write(path, content).map_err(|error| io_error(path, &error))
}

fn make_parent(path: &Path) -> Result<(), String> {
    let parent = path.parent().unwrap_or(path);
    std::fs::create_dir_all(parent).map_err(|error| io_error(parent, &error))
}
