//! The table of allowed dependencies between modules, and the tests that check the code against it.

use crate::source::Source;
use std::collections::BTreeMap;

/// A module, and the other modules of the same crate that it may use.
type Row = (&'static str, &'static [&'static str]);

const DATA_PATH: &[Row] = &[
    ("protobuf", &[]),
    ("wire", &[]),
    ("steer", &[]),
    ("compile", &["wire", "steer"]),
    ("outlook", &["steer", "compile"]),
    ("demand", &["wire", "steer", "compile", "outlook"]),
    ("answer", &["wire", "steer", "compile", "demand"]),
    ("compare", &["wire", "steer", "compile", "outlook", "demand"]),
];

const NODE: &[Row] = &[
    // The following modules are shared infrastructure, which the feature modules build on.
    ("age_guard", &[]),
    ("table_cache", &[]),
    ("compiling", &["table_cache"]),
    ("config", &[]),
    ("day_files", &[]),
    ("probe", &[]),
    ("telemetry", &[]),
    ("watched_files", &[]),
    ("fallback", &["compiling"]),
    ("outbound", &["config", "probe"]),
    ("context", &["config"]),
    // Each of these modules implements one feature.
    ("audit", &["age_guard", "context"]),
    ("backups", &["config", "context", "telemetry"]),
    ("certificates", &["config", "context", "telemetry", "watched_files"]),
    ("emergency", &["context", "telemetry"]),
    ("hosts", &["config", "context"]),
    ("health", &["config", "context", "hosts", "probe", "telemetry"]),
    ("probe_first", &["context", "hosts", "probe"]),
    ("query_log", &["config", "context"]),
    ("rollback", &["context", "telemetry"]),
    ("takeover", &["context", "health", "telemetry"]),
    ("tsig", &["context"]),
    ("outcomes", &["capacity", "context", "health", "telemetry"]),
    (
        "incidents",
        &[
            "age_guard",
            "capacity",
            "context",
            "day_files",
            "health",
            "outcomes",
            "probe",
            "telemetry",
        ],
    ),
    ("sso", &["config", "context", "outbound"]),
    ("webhooks", &["certificates", "context", "incidents", "outbound"]),
    ("dns", &["config", "context", "probe", "query_log", "telemetry"]),
    (
        "dnssec",
        &["certificates", "compiling", "config", "context", "sso", "telemetry", "tsig", "webhooks"],
    ),
    (
        "geoip",
        &["compiling", "context", "dns", "fallback", "table_cache", "telemetry", "watched_files"],
    ),
    (
        "capacity",
        &["age_guard", "context", "day_files", "dns", "geoip", "health", "probe", "telemetry"],
    ),
    (
        "serving",
        &[
            "compiling",
            "config",
            "context",
            "dns",
            "dnssec",
            "fallback",
            "geoip",
            "probe",
            "telemetry",
        ],
    ),
    ("trial", &["compiling", "config", "context", "dnssec", "geoip"]),
    ("anycast", &["capacity", "config", "context", "probe", "telemetry"]),
    ("latency", &["compiling", "context", "fallback", "geoip", "trial"]),
    ("members", &["config", "context", "serving", "telemetry"]),
    (
        "zones",
        &[
            "capacity",
            "config",
            "context",
            "geoip",
            "probe",
            "serving",
            "telemetry",
            "trial",
            "tsig",
        ],
    ),
    ("drills", &["capacity", "context", "dns", "incidents", "outcomes", "telemetry", "zones"]),
    // These modules combine all features.
    (
        "features",
        &[
            "anycast",
            "audit",
            "backups",
            "capacity",
            "certificates",
            "context",
            "dns",
            "dnssec",
            "drills",
            "geoip",
            "health",
            "hosts",
            "incidents",
            "latency",
            "probe_first",
            "serving",
            "telemetry",
            "trial",
            "zones",
        ],
    ),
    (
        "control",
        &[
            "anycast",
            "audit",
            "backups",
            "capacity",
            "certificates",
            "config",
            "context",
            "dns",
            "dnssec",
            "drills",
            "emergency",
            "features",
            "geoip",
            "health",
            "hosts",
            "incidents",
            "latency",
            "members",
            "outcomes",
            "probe",
            "probe_first",
            "query_log",
            "rollback",
            "serving",
            "sso",
            "takeover",
            "telemetry",
            "trial",
            "tsig",
            "webhooks",
            "zones",
        ],
    ),
    (
        "leader",
        &[
            "anycast",
            "capacity",
            "context",
            "control",
            "dnssec",
            "drills",
            "features",
            "geoip",
            "health",
            "hosts",
            "incidents",
            "latency",
            "rollback",
            "webhooks",
            "zones",
        ],
    ),
    (
        "node",
        &[
            "anycast",
            "audit",
            "backups",
            "capacity",
            "certificates",
            "compiling",
            "config",
            "context",
            "control",
            "dns",
            "dnssec",
            "fallback",
            "features",
            "geoip",
            "health",
            "hosts",
            "incidents",
            "latency",
            "leader",
            "outcomes",
            "probe",
            "probe_first",
            "serving",
            "table_cache",
            "telemetry",
            "trial",
            "webhooks",
            "zones",
        ],
    ),
    (
        "situations",
        &["capacity", "control", "health", "incidents", "outcomes", "probe", "telemetry"],
    ),
    ("join", &["config"]),
    ("demo", &["config", "node"]),
    ("cli", &["config", "demo", "join", "node", "telemetry"]),
];

const CONSENSUS: &[Row] = &[
    ("disk_watch", &[]),
    ("background", &["disk_watch"]),
    ("trail", &[]),
    ("crash_file", &[]),
    ("dial", &[]),
    ("emergency", &["background", "disk_watch"]),
    ("pieces", &[]),
    ("follow", &["background", "crash_file", "dial", "pieces"]),
    ("raft", &["background", "crash_file", "dial", "disk_watch", "emergency", "follow", "pieces"]),
];

/// The crates whose modules are layered, each with its table of allowed module dependencies. Dependencies between
/// crates are not listed here, because each Cargo.toml declares them.
const CRATES: &[(&str, &[Row])] =
    &[("gslb-node/data-path", DATA_PATH), ("gslb-node", NODE), ("gslb-consensus", CONSENSUS)];

/// Crates that must not use a clock, file, thread, socket, async runtime or random source.
const PURE: &[&str] = &[
    "gslb-consensus/model",
    "gslb-consensus/state",
    "gslb-node/api",
    "gslb-node/data-path",
    "gslb-node/import",
];

/// The crates that `gslbctl` consists of. They must build on every operating system.
const PORTABLE: &[&str] = &[
    "geo",
    "gslb-consensus/backup",
    "gslb-consensus/identity",
    "gslb-consensus/model",
    "gslb-consensus/state",
    "gslb-node/api",
    "gslb-node/data-path",
    "gslb-node/dns-client",
    "gslb-node/gslbctl",
    "gslb-node/import",
    "gslb-node/listener",
];

/// Platform-specific paths, which portable crates may use only behind a `cfg` attribute.
const PLATFORM_SPECIFIC: &[&str] = &["std::os", "libc", "rustix", "/proc"];

const IMPURE: &[&str] = &[
    "tokio",
    "reqwest",
    "hyper",
    "axum",
    "socket2",
    "libc",
    "std::fs",
    "std::thread",
    "std::env",
    "std::process",
    "std::os",
    "std::io::stdin",
    "UdpSocket",
    "TcpStream",
    "TcpListener",
    "Instant",
    "SystemTime",
    "aws_lc_rs::rand",
    "crypto::random",
    "getrandom",
    "SystemRandom",
    "thread_rng",
];

/// Additional types that the replicated state must avoid, because the state must be identical on every node.
const NONDETERMINISTIC: &[&str] = &["HashMap", "HashSet", "RandomState", "f32", "f64"];

/// Returns the top-level module of `package` that a file belongs to, or `None` if the file is in another crate.
fn module_of<'p>(path: &'p str, package: &str) -> Option<&'p str> {
    let inside = path.strip_prefix(package)?.strip_prefix("/src/")?;
    let first = inside.split('/').next()?;
    Some(first.strip_suffix(".rs").unwrap_or(first))
}

/// Returns the modules that `code` refers to with `crate::`, each with its line number.
fn uses(code: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (at, _) in code.match_indices("crate::") {
        let line = code[..at].matches('\n').count() + 1;
        let rest = &code[at + "crate::".len()..];
        let names: Vec<&str> = match rest.strip_prefix('{') {
            Some(group) => group.split(['}', ';']).next().unwrap_or_default().split(',').collect(),
            None => vec![rest],
        };
        for name in names {
            let word = name.trim_start();
            let end = word.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            let word = &word[..end.unwrap_or(word.len())];
            found.push((line, word.to_owned()));
        }
    }
    found
}

fn check(package: &str, rows: &[Row]) -> Vec<String> {
    let table: BTreeMap<&str, &[&str]> = rows.iter().copied().collect();
    let mut wrong = Vec::new();
    for source in Source::all() {
        let Some(module) = module_of(&source.path, package) else { continue };
        if ["lib", "main", "bin"].contains(&module) {
            continue;
        }
        let Some(allowed) = table.get(module) else {
            wrong.push(format!(
                "{}: module {module} has no row in tests/tidy/layers.rs",
                source.path
            ));
            continue;
        };
        for (line, used) in uses(&source.lines.join("\n")) {
            if used != module && table.contains_key(&*used) && !allowed.contains(&&*used) {
                wrong.push(format!("{}:{line}: {module} may not use {used}", source.path));
            }
        }
    }
    wrong
}

#[test]
fn modules_use_only_lower_layers() {
    let wrong: Vec<String> = CRATES.iter().flat_map(|(path, rows)| check(path, rows)).collect();
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn the_table_has_no_cycle() {
    for (_, rows) in CRATES {
        let mut done: Vec<&str> = Vec::new();
        while done.len() < rows.len() {
            let ready = rows
                .iter()
                .find(|(name, uses)| !done.contains(name) && uses.iter().all(|u| done.contains(u)));
            let (name, _) = ready.unwrap_or_else(|| panic!("a cycle above {done:?}"));
            done.push(name);
        }
    }
}

/// Returns the source locations at which the given crates use one of `words`. A use is skipped if `is_allowed` returns
/// true for its file and the preceding line.
fn find_forbidden(
    crates: &[&str],
    words: &[&str],
    is_allowed: impl Fn(&Source, &str) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    for source in Source::all() {
        if !crates.iter().any(|package| module_of(&source.path, package).is_some()) {
            continue;
        }
        let before = [""].into_iter().chain(source.lines.iter().map(String::as_str));
        for ((number, line), before) in (1..).zip(&source.lines).zip(before) {
            for word in words
                .iter()
                .filter(|word| contains_word(line, word) && !is_allowed(&source, before))
            {
                found.push(format!("{}:{number}: {word}", source.path));
            }
        }
    }
    found
}

#[test]
fn pure_crates_use_no_io_or_clock() {
    assert_eq!(find_forbidden(PURE, IMPURE, |_, _| false), Vec::<String>::new());
}

#[test]
fn replicated_state_has_no_hash_maps_or_floats() {
    let state = "gslb-consensus/state";
    // A serde format must have methods for floats.
    let is_exempt = |source: &Source, _: &str| {
        module_of(&source.path, state) == Some("feed")
            || source.path.ends_with("formats/extensible/write.rs")
    };
    assert_eq!(find_forbidden(&[state], NONDETERMINISTIC, is_exempt), Vec::<String>::new());
}

#[test]
fn openraft_and_unsafe_stay_in_their_modules() {
    // `unsafe` is allowed only for system calls, the AF_XDP rings and the counting allocators.
    let allowed = [
        "gslb-node/budget/src/sys.rs",
        "gslb-node/serve/src/sys/batch.rs",
        "gslb-node/serve/src/sys/options.rs",
        "gslb-node/serve/src/sys/poll.rs",
        "gslb-node/serve/src/sys/process.rs",
        "gslb-node/xdp/src/sys/bpf.rs",
        "gslb-node/xdp/src/sys/ioctl.rs",
        "gslb-node/xdp/src/sys/ring.rs",
        "gslb-node/xdp/src/sys/socket.rs",
        "gslb-node/data-path/tests/allocation.rs",
        "tests/simulation/entropy.rs",
    ];
    for source in Source::all() {
        let is_raft = source.path.starts_with("gslb-consensus/src/raft/");
        let is_unsafe = |line: &str| {
            ["{", "fn", "impl"].iter().any(|keyword| line.contains(&format!("unsafe {keyword}")))
        };
        for line in &source.lines {
            let at = format!("{}: {line}", source.path);
            assert!(is_raft || !line.contains("openraft::"), "{at}");
            assert!(allowed.contains(&&*source.path) || !is_unsafe(line), "{at}");
        }
    }
}

#[test]
fn platform_specific_code_is_behind_cfg() {
    let is_gated = |_: &Source, before: &str| before.contains("#[cfg(");
    assert_eq!(find_forbidden(PORTABLE, PLATFORM_SPECIFIC, is_gated), Vec::<String>::new());
}

/// Returns whether `line` contains `word` as a whole word.
fn contains_word(line: &str, word: &str) -> bool {
    let inside = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_');
    line.match_indices(word).any(|(at, _)| {
        !inside(line[..at].chars().next_back()) && !inside(line[at + word.len()..].chars().next())
    })
}

#[test]
fn uses_are_found_in_every_form() {
    let found = |code: &str| uses(code).into_iter().map(|(_, name)| name).collect::<Vec<_>>();
    assert_eq!(found("use crate::wire::Name;\nlet a = crate::steer::x();"), ["wire", "steer"]);
    assert_eq!(found("use crate::{answer, compile::Table};"), ["answer", "compile"]);
    assert!(contains_word("let x = libc::open;", "libc") && !contains_word("libc_open", "libc"));
}
