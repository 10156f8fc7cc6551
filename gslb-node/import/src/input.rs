//! What an import is given: files, and what the operator says beside them.

use crate::draft::Endpoint;
use gslb_model::document::input::text_of;
use gslb_model::{DnsName, Fault, Target};
use std::net::IpAddr;
use std::str::FromStr;

/// How deep folders are searched; a link may lead back to its own folder.
const FOLDER_DEPTH_MAX: usize = 8;

/// The file system, as far as an import needs it. Paths are separated by `/`.
pub trait Files {
    fn read(&self, path: &str) -> Result<Vec<u8>, String>;
    /// The paths of what a folder holds, sorted and without hidden files; `None` if it is not a folder.
    fn list(&self, folder: &str) -> Option<Vec<String>>;
}

#[derive(Clone, Debug, Default)]
pub struct Options {
    /// For sources that do not say which zone a name is in.
    pub zones: Vec<DnsName>,
    /// They replace the NS records at the apex of every zone.
    pub name_servers: Vec<NameServer>,
}

/// `ns1.example.com`, or `ns1.example.com=192.0.2.53,2001:db8::53`.
#[derive(Clone, Debug)]
pub struct NameServer {
    pub name: DnsName,
    pub addresses: Vec<IpAddr>,
}

impl FromStr for NameServer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, addresses) = text.split_once('=').unwrap_or((text, ""));
        let Ok(Target::Alias(name)) = Endpoint::target_of(name) else {
            return Err("expected a host name, as in ns1.example.com=192.0.2.53".to_owned());
        };
        let address = |text: &str| text.parse().map_err(|_| format!("{text} is not an IP address"));
        let addresses = addresses.split(',').map(str::trim).filter(|text| !text.is_empty());
        Ok(Self { name, addresses: addresses.map(address).collect::<Result<_, _>>()? })
    }
}

pub struct Input<'a> {
    /// Files and folders, as they were typed.
    pub paths: &'a [String],
    pub files: &'a dyn Files,
    pub options: Options,
}

/// A file, decoded.
#[derive(Clone, Debug)]
pub struct Text {
    pub path: String,
    pub text: String,
}

impl Input<'_> {
    pub fn text(&self, path: &str) -> Result<Text, Fault> {
        let bytes = self.files.read(path).map_err(|error| fault_in(path, None, error))?;
        Ok(Text { path: path.to_owned(), text: text_of(bytes) })
    }

    /// Every file that was named, and in named folders those with one of these endings.
    pub fn texts(&self, endings: &[&str]) -> Result<Vec<Text>, Fault> {
        let mut paths = Vec::new();
        for path in self.paths {
            let before = paths.len();
            self.collect(path, 0, endings, &mut paths);
            if paths.len() == before {
                let what = format!("this folder has no file ending in {}", endings.join(" or "));
                return Err(fault_in(path, None, what));
            }
        }
        let mut seen = std::collections::HashSet::new();
        paths.iter().filter(|path| seen.insert(*path)).map(|path| self.text(path)).collect()
    }

    fn collect(&self, path: &str, depth: usize, endings: &[&str], paths: &mut Vec<String>) {
        match self.files.list(path) {
            Some(inside) if depth < FOLDER_DEPTH_MAX => {
                inside.iter().for_each(|path| self.collect(path, depth + 1, endings, paths));
            }
            Some(_) => {}
            None if depth == 0 || endings.iter().any(|end| path.to_lowercase().ends_with(end)) => {
                paths.push(path.to_owned());
            }
            None => {}
        }
    }
}

impl Text {
    /// Why the file cannot be read; `line` counts from 1.
    pub fn fault(&self, line: Option<usize>, message: impl Into<String>) -> Fault {
        fault_in(&self.path, line, message)
    }
}

pub fn fault_in(path: &str, line: Option<usize>, message: impl Into<String>) -> Fault {
    let line = line.and_then(|line| u32::try_from(line).ok());
    Fault { file: Some(path.to_owned()), line, ..Fault::new("", message) }
}

/// The path of a file that another one names: relative to that one's folder, unless it is absolute.
pub fn beside(file: &str, named: &str) -> String {
    match file.rsplit_once('/') {
        Some((folder, _)) if !named.starts_with('/') => format!("{folder}/{named}"),
        _ => named.to_owned(),
    }
}
