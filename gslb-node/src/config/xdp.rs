//! Reads the list of network interfaces that use AF_XDP.

use gslb_model::document::input::Fields;
use std::collections::BTreeSet;

const INTERFACES_MAX: usize = 16;
/// Maximum length of an interface name on Linux, in bytes.
const NAME_LENGTH_MAX: usize = 15;

pub(super) fn read_interfaces(fields: &Fields<'_, '_>) -> Vec<String> {
    let names: Vec<String> = fields.list("xdp");
    let mut seen = BTreeSet::new();
    if names.len() > INTERFACES_MAX {
        fields.error("xdp", format!("at most {INTERFACES_MAX} interfaces are allowed"));
    } else if let Some(name) = names.iter().find(|name| !is_interface_name(name)) {
        fields.error("xdp", format!("{name:?} is not the name of an interface, such as \"eth0\""));
    } else if let Some(name) = names.iter().find(|name| !seen.insert(*name)) {
        fields.error("xdp", format!("{name} is listed twice"));
    }
    names
}

fn is_interface_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"/:,*".contains(&byte);
    (1..=NAME_LENGTH_MAX).contains(&name.len())
        && name.bytes().all(is_allowed)
        && name.parse::<std::net::Ipv4Addr>().is_err()
}

#[cfg(test)]
mod tests {
    use crate::config::read;
    use std::path::Path;

    fn parse(names: &[impl std::fmt::Debug]) -> Result<usize, String> {
        let config = read(&format!("[dns]\nxdp = {names:?}\n"), Path::new("node.toml"));
        config.map(|config| config.dns.xdp.len()).map_err(|errors| errors.to_string())
    }

    #[test]
    fn interfaces_are_validated() {
        assert!(read("", Path::new("node.toml")).unwrap().dns.xdp.is_empty());
        let names: Vec<_> = (0..17).map(|n| format!("eth{n:012}")).collect();
        assert_eq!(parse(&names[..16]), Ok(16));
        assert!(parse(&names).unwrap_err().contains(":2: dns.xdp: at most 16"));
        assert!(parse(&["eth0", "eth0"]).unwrap_err().contains("eth0 is listed twice"));
        for name in ["", "eth0:1", "eth0 eth1", "eth0,eth1", "*", "192.0.2.1", "eth0000000000000"] {
            assert!(parse(&[name]).unwrap_err().contains(":2: dns.xdp: "), "{name}");
        }
    }
}
