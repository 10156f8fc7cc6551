//! Query templates, from which many queries are written with small random variations.

use crate::load::question::HEADER;
use crate::load::random::Random;

pub const QUERY_BYTES_MAX: usize = 512;
/// Length of a random label.
const RANDOM_LABEL_LENGTH: usize = 12;
/// The EDNS option code of ECS (RFC 7871).
const SUBNET: u16 = 8;

/// The bytes of a query, and the offsets of the parts that are randomised in each copy.
#[derive(Clone, Debug)]
pub struct Template {
    bytes: Vec<u8>,
    /// Offset of the random label, which has [`RANDOM_LABEL_LENGTH`] letters.
    label: Option<usize>,
    /// Offset of the three random bytes of the IPv4 ECS prefix.
    prefix: Option<usize>,
    /// Offset of the OPT record's RDLENGTH field.
    options: Option<usize>,
}

impl Template {
    /// Creates a template for an A query for `name`, without EDNS.
    pub fn new(name: &str) -> Self {
        let mut bytes = vec![0; HEADER];
        bytes[5] = 1;
        for label in name.trim_end_matches('.').split('.') {
            assert!((1..=63).contains(&label.len()), "{name}: a label of 1 to 63 bytes");
            bytes.push(label.len() as u8);
            bytes.extend(label.as_bytes());
        }
        bytes.extend([0, 0, 1, 0, 1]);
        Self { bytes, label: None, prefix: None, options: None }
    }

    /// Creates a template that queries a new random label below `parent` each time, so that no cache can help.
    pub fn below(parent: &str) -> Self {
        let template = Self::new(&format!("{}.{parent}", "x".repeat(RANDOM_LABEL_LENGTH)));
        Self { label: Some(HEADER + 1), ..template }
    }

    /// Adds an OPT record with a payload size of 1232 bytes, unless the query already has one.
    pub fn edns(mut self) -> Self {
        if self.options.is_none() {
            self.bytes[11] = 1;
            self.bytes.extend([0, 0, 41, 4, 208, 0, 0, 0, 0]);
            self.options = Some(self.bytes.len());
            self.bytes.extend([0, 0]);
        }
        self
    }

    /// Sets the DO bit, which requests DNSSEC signatures.
    pub fn dnssec(self) -> Self {
        let mut template = self.edns();
        let at = template.options.expect("edns() has set it");
        template.bytes[at - 2] |= 0x80;
        template
    }

    pub fn option(self, code: u16, data: &[u8]) -> Self {
        let mut template = self.edns();
        let length = u16::try_from(data.len()).expect("a short option");
        template.bytes.extend(code.to_be_bytes());
        template.bytes.extend(length.to_be_bytes());
        template.bytes.extend(data);
        let at = template.options.expect("edns() has set it");
        let all = u16::try_from(template.bytes.len() - at - 2).expect("a short query");
        template.bytes[at..at + 2].copy_from_slice(&all.to_be_bytes());
        assert!(
            template.bytes.len() <= QUERY_BYTES_MAX,
            "a query of at most {QUERY_BYTES_MAX} bytes"
        );
        template
    }

    /// Adds an ECS option with a new random IPv4 /24 in each query.
    pub fn subnet(self) -> Self {
        let mut template = self.option(SUBNET, &[0, 1, 24, 0, 0, 0, 0]);
        template.prefix = Some(template.bytes.len() - 3);
        template
    }

    /// Writes the query with the given ID into `out`, and returns its length.
    pub fn write(&self, id: u16, random: &mut Random, out: &mut [u8]) -> usize {
        let out = &mut out[..self.bytes.len()];
        out.copy_from_slice(&self.bytes);
        out[..2].copy_from_slice(&id.to_be_bytes());
        if let Some(at) = self.label {
            let mut bits = random.draw();
            for letter in &mut out[at..at + RANDOM_LABEL_LENGTH] {
                *letter = b'a' + (bits % 26) as u8;
                bits /= 26;
            }
        }
        if let Some(at) = self.prefix {
            let bits = random.draw().to_be_bytes();
            // Keep the prefix in the unicast range, 1.0.0.0 to 223.255.255.0.
            out[at..at + 3].copy_from_slice(&[1 + bits[0] % 223, bits[1], bits[2]]);
        }
        out.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hickory_proto::op::Message;
    use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};

    fn written(template: &Template, random: &mut Random) -> Message {
        let mut out = [0; QUERY_BYTES_MAX];
        let length = template.write(4711, random, &mut out);
        Message::from_vec(&out[..length]).unwrap()
    }

    #[test]
    fn plain_query_is_well_formed() {
        let message = written(&Template::new("s1.load.example."), &mut Random::new(1));
        assert_eq!((message.metadata.id, message.queries.len()), (4711, 1));
        assert_eq!(message.queries[0].to_string(), "s1.load.example. IN A");
        assert!(message.edns.is_none());
    }

    #[test]
    fn random_label_differs_each_time() {
        let (template, mut random) = (Template::below("load.example."), Random::new(1));
        let names = [0, 1].map(|_| written(&template, &mut random).queries[0].name().to_string());
        assert_ne!(names[0], names[1]);
        assert!(names.iter().all(|n| n.ends_with(".load.example.") && n.len() == 26), "{names:?}");
    }

    #[test]
    fn random_subnet_varies_and_is_unicast() {
        let (template, mut random) = (Template::new("a.example.").subnet(), Random::new(1));
        let mut seen = std::collections::BTreeSet::new();
        for _ in 0..200 {
            let message = written(&template, &mut random);
            let edns = message.edns.unwrap();
            let Some(EdnsOption::Subnet(subnet)) = edns.option(EdnsCode::Subnet) else {
                panic!("{edns:?}")
            };
            let std::net::IpAddr::V4(address) = subnet.addr() else { panic!("{subnet:?}") };
            assert!((1..=223).contains(&address.octets()[0]) && address.octets()[3] == 0);
            assert_eq!(subnet.source_prefix(), 24);
            seen.insert(address);
        }
        assert!(seen.len() > 190);
    }

    #[test]
    fn options_share_one_opt_record() {
        let mut template = Template::new("a.example.");
        for code in 65_001..65_011 {
            template = template.option(code, &[1, 2, 3]);
        }
        let message = written(&template, &mut Random::new(1));
        let edns = message.edns.unwrap();
        assert_eq!(edns.max_payload(), 1232);
        assert_eq!(edns.options().as_ref().len(), 10);
    }
}
