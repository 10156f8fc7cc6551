//! Corrupt GeoIP databases that the loader must reject. Most are assembled byte by byte, because the writer only
//! produces valid files.
//!
//! A value starts with a control byte: three bits of type and five bits of size. Type 0 means that the next byte holds
//! the type minus 7, and size 31 means that the next three bytes hold the size.

use crate::Database;

const METADATA_MARKER: &[u8] = b"\xab\xcd\xefMaxMind.com";

const POINTER: u8 = 1 << 5;
const STRING: u8 = 2 << 5;
const DOUBLE: u8 = 3 << 5;
const BYTES: u8 = 4 << 5;
const UINT16: u8 = 5 << 5;
const UINT32: u8 = 6 << 5;
const MAP: u8 = 7 << 5;
const EXTENDED_UINT64: u8 = 2;
const EXTENDED_UINT128: u8 = 3;
const EXTENDED_ARRAY: u8 = 4;

/// The value of a search tree record that means "no data". The format defines it as the number of tree nodes, which is
/// one here.
const NO_DATA: u32 = 1;
/// The value of a search tree record that points to the first byte of the data section. That section follows a
/// separator of 16 bytes.
const FIRST_DATA: u32 = NO_DATA + 16;

/// An IPv4 database with a single tree node.
struct Parts {
    /// The left and the right record of the search tree's only node.
    node: [u32; 2],
    data: Vec<u8>,
    metadata: Vec<(&'static str, Vec<u8>)>,
}

impl Parts {
    fn valid() -> Self {
        let metadata = vec![
            ("binary_format_major_version", vec![UINT16 | 1, 2]),
            ("binary_format_minor_version", vec![UINT16]),
            ("build_epoch", vec![1, EXTENDED_UINT64, 1]),
            ("database_type", string("Test")),
            ("description", map(&[("en", string("Test"))])),
            ("languages", [vec![1, EXTENDED_ARRAY], string("en")].concat()),
            ("ip_version", vec![UINT16 | 1, 4]),
            ("node_count", vec![UINT32 | 1, 1]),
            ("record_size", vec![UINT16 | 1, 24]),
        ];
        Self { node: [FIRST_DATA, NO_DATA], data: map(&[("country_code", string("NL"))]), metadata }
    }

    /// Replaces a metadata field and moves it to the end of the file.
    fn ending_with(mut self, key: &'static str, value: &[u8]) -> Self {
        self.metadata.retain(|(existing, _)| *existing != key);
        self.metadata.push((key, value.to_vec()));
        self
    }

    fn bytes(&self) -> Vec<u8> {
        let [left, right] = self.node.map(u32::to_be_bytes);
        let metadata = map(&self.metadata);
        [&left[1..], &right[1..], &[0; 16], &self.data, METADATA_MARKER, &metadata].concat()
    }
}

fn string(text: &str) -> Vec<u8> {
    [&[STRING | text.len() as u8], text.as_bytes()].concat()
}

fn map(fields: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let encoded = fields.iter().flat_map(|(key, value)| [string(key), value.clone()].concat());
    std::iter::once(MAP | fields.len() as u8).chain(encoded).collect()
}

/// Returns the valid file from which most corrupt files are derived. It locates 0.0.0.0/1 in the Netherlands.
pub fn minimal_file() -> Vec<u8> {
    Parts::valid().bytes()
}

/// Returns the names and contents of files with one defect each.
pub fn corrupt_files() -> Vec<(&'static str, Vec<u8>)> {
    [corrupt_trees(), corrupt_records(), corrupt_metadata(), corrupt_city_databases()].concat()
}

fn corrupt_trees() -> Vec<(&'static str, Vec<u8>)> {
    let tree = |node| Parts { node, ..Parts::valid() }.bytes();
    vec![
        ("tree-cycle", tree([FIRST_DATA, 0])),
        ("left-record-at-separator-start", tree([NO_DATA + 1, FIRST_DATA])),
        ("right-record-at-separator-start", tree([FIRST_DATA, NO_DATA + 1])),
        ("left-record-at-separator-end", tree([FIRST_DATA - 1, FIRST_DATA])),
        ("record-past-the-end", tree([FIRST_DATA, 0xff_ffff])),
    ]
}

fn corrupt_records() -> Vec<(&'static str, Vec<u8>)> {
    let record = |data: &[u8]| Parts { data: data.to_vec(), ..Parts::valid() }.bytes();
    // Put a valid `country` field before the corrupt `city` field, so that the file is not rejected merely for lack of
    // locations.
    let city = |value: &[u8]| record(&map(&[("country", string("NL")), ("city", value.to_vec())]));
    let nested = |level: &[u8]| city(&[level.repeat(600), string("x")].concat());
    vec![
        // This pointer refers to itself, because the value of `city` starts at offset 17.
        ("pointer-cycle", city(&[POINTER, 17])),
        ("pointer-past-the-end", city(&[POINTER | 7, 0xff])),
        ("pointer-overflow", city(&[POINTER | 0x18, 0xff, 0xff, 0xff, 0xff])),
        ("deeply-nested-maps", nested(&[vec![MAP | 1], string("city")].concat())),
        ("deeply-nested-arrays", nested(&[1, EXTENDED_ARRAY])),
        ("oversized-map", city(&[MAP | 31, 0xff, 0xff, 0xff])),
        ("oversized-array", city(&[31, EXTENDED_ARRAY, 0xff, 0xff, 0xff])),
        ("unknown-type", city(&[0, 0xf0])),
        ("key-is-not-utf-8", city(&[MAP | 1, STRING | 2, 0xc3, 0x28, STRING])),
        ("key-is-a-number", city(&[MAP | 1, UINT16 | 1, 7, STRING])),
        ("key-past-the-end", city(&[MAP | 1, STRING | 31, 0xff, 0xff, 0xff])),
    ]
}

fn corrupt_metadata() -> Vec<(&'static str, Vec<u8>)> {
    let field = |key, value: &[u8]| Parts::valid().ending_with(key, value).bytes();
    // Build files whose metadata is unusual but valid, so the decoder must accept it. The loader rejects these files
    // only because they have no records.
    let empty = |key, value: &[u8]| {
        Parts { node: [NO_DATA; 2], ..Parts::valid() }.ending_with(key, value).bytes()
    };
    let largest_epoch = [&[8, EXTENDED_UINT64][..], &[0xff; 8]].concat();
    vec![
        ("marker-only", METADATA_MARKER.to_vec()),
        ("metadata-is-a-number", [METADATA_MARKER, &[0, EXTENDED_UINT128]].concat()),
        ("string-past-the-end", field("database_type", &[STRING | 20, b'x'])),
        ("bytes-past-the-end", field("description", &[BYTES | 31, 0xff, 0xff, 0xff])),
        ("unknown-record-size", field("record_size", &[UINT16 | 1, 25])),
        ("epoch-too-large", field("build_epoch", &largest_epoch)),
        ("no-records-empty-map-last", empty("description", &[MAP])),
        ("no-records-empty-array-last", empty("languages", &[0, EXTENDED_ARRAY])),
    ]
}

fn corrupt_city_databases() -> Vec<(&'static str, Vec<u8>)> {
    let valid = Database::City.bytes();
    // Overwrites the start of the first value that has the given key and control byte.
    let patched = |key: &str, control: u8, replacement: &[u8]| {
        let pattern = [key.as_bytes(), &[control]].concat();
        let found = valid.windows(pattern.len()).position(|window| window == pattern);
        let start = found.expect("the database has the field") + key.len();
        let mut bytes = valid.clone();
        bytes[start..start + replacement.len()].copy_from_slice(replacement);
        bytes
    };
    vec![
        ("double-of-seven-bytes", patched("latitude", DOUBLE | 8, &[DOUBLE | 7])),
        ("node-count-too-large", patched("node_count", UINT32 | 2, &[UINT32 | 2, 0xff, 0xff])),
    ]
}
