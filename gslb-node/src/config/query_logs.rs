//! The settings of the query logs.

use super::read::count;
use gslb_model::document::input::Fields;
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

const SAMPLE_MAX: i64 = 1_000_000;
const SIZE_MIB_MAX: i64 = 100_000;

/// A directory of log files, with a limit on their total size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFiles {
    pub dir: PathBuf,
    pub size_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryLogConfig {
    /// The sampling ratio: one in `sample` queries is logged.
    pub sample: u32,
    pub files: LogFiles,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DnstapConfig {
    /// The sampling ratio: one in `sample` queries is sent.
    pub sample: u32,
    pub to: DnstapTo,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnstapTo {
    Socket(PathBuf),
    Files(LogFiles),
}

/// Reads the `[query_log]` table. `config_dir` is the directory of `node.toml`, and `data` is the node's data
/// directory.
pub(super) fn read_query_log(
    fields: &Fields<'_, '_>,
    config_dir: &Path,
    data: &Path,
) -> QueryLogConfig {
    let files = read_files(fields, config_dir, data.join("queries"));
    let config = QueryLogConfig { sample: read_sample(fields), files };
    fields.finish();
    config
}

pub(super) fn read_dnstap(fields: &Fields<'_, '_>, config_dir: &Path, data: &Path) -> DnstapConfig {
    let to = match fields.parsed::<PathBuf>("socket").map(|path| config_dir.join(path)) {
        None => DnstapTo::Files(read_files(fields, config_dir, data.join("dnstap"))),
        Some(socket) => {
            for key in ["dir", "size_mib"].into_iter().filter(|key| fields.has(key)) {
                fields.error(key, "this is for files: remove it, or `socket`");
            }
            if SocketAddr::from_pathname(&socket).is_err() {
                fields.error("socket", "the path of a Unix socket has at most 107 bytes");
            }
            DnstapTo::Socket(socket)
        }
    };
    let config = DnstapConfig { sample: read_sample(fields), to };
    fields.finish();
    config
}

fn read_sample(fields: &Fields<'_, '_>) -> u32 {
    count(fields, "sample", 1, SAMPLE_MAX, 1) as u32
}

fn read_files(fields: &Fields<'_, '_>, config_dir: &Path, default: PathBuf) -> LogFiles {
    LogFiles {
        dir: fields.parsed::<PathBuf>("dir").map_or(default, |dir| config_dir.join(dir)),
        size_bytes: (count(fields, "size_mib", 1, SIZE_MIB_MAX, 256) as u64) << 20,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::read;

    #[test]
    fn logs_are_opt_in_and_default_to_data_directory() {
        let parse = |text: &str| read(text, Path::new("/etc/gslb/node.toml"));
        let off = parse("").unwrap();
        assert_eq!((off.query_log, off.dnstap), (None, None));
        let on = parse("data = \"/data\"\n[query_log]\n[dnstap]\nsample = \"100\"\nsize_mib = 1\n")
            .unwrap();
        let files = |dir: &str, mib: u64| LogFiles { dir: dir.into(), size_bytes: mib << 20 };
        assert_eq!(
            on.query_log,
            Some(QueryLogConfig { sample: 1, files: files("/data/queries", 256) })
        );
        let to = DnstapTo::Files(files("/data/dnstap", 1));
        assert_eq!(on.dnstap, Some(DnstapConfig { sample: 100, to }));
        let socket = parse("[dnstap]\nsocket = \"tap\"\n").unwrap().dnstap.unwrap().to;
        assert_eq!(socket, DnstapTo::Socket("/etc/gslb/tap".into()));
        for (text, expected) in [
            ("[query_log]\nsample = 0", ":2: query_log.sample: 0 is not within 1 to 1000000"),
            ("[dnstap]\nsocket = \"a\"\ndir = \"b\"", ":3: dnstap.dir: this is for files"),
            (&format!("[dnstap]\nsocket = \"/{}\"", "a".repeat(107)), "at most 107 bytes"),
        ] {
            let errors = parse(text).unwrap_err().to_string();
            assert!(errors.contains(expected), "{errors}");
        }
    }
}
