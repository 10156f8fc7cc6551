//! Reads and writes TSIG keys in the formats of BIND, Knot and dig.

use crate::{CtlError, Result};
use data_encoding::BASE64;
use gslb_identity::crypto::random;
use gslb_model::DnsName;
use gslb_model::encoding::decode_text;
use gslb_state::tsig::TsigAlgorithm;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

/// A TSIG key: its name, its algorithm and its secret in Base64.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeyFile {
    pub(super) name: String,
    pub(super) algorithm: String,
    pub(super) secret: String,
}

const DEFAULT_ALGORITHM: &str = "hmac-sha256";

impl KeyFile {
    pub(super) fn create(name: &str, algorithm: Option<String>) -> Result<Self> {
        let algorithm = algorithm.as_deref().unwrap_or(DEFAULT_ALGORITHM);
        let algorithm: TsigAlgorithm = algorithm.parse().map_err(CtlError::Usage)?;
        // The secret is as long as the hash output (RFC 8945 8).
        let mut secret = match algorithm {
            TsigAlgorithm::HmacSha256 => vec![0; 32],
            TsigAlgorithm::HmacSha384 => vec![0; 48],
            TsigAlgorithm::HmacSha512 => vec![0; 64],
        };
        random(&mut secret).map_err(|error| CtlError::File(error.to_string()))?;
        let algorithm = algorithm.to_string();
        Ok(Self { name: name.to_owned(), algorithm, secret: BASE64.encode(&secret) })
    }

    /// Reads a key from a file: the file's only key, or else the key called `name`.
    pub(super) fn read(path: &Path, name: &str) -> Result<Self> {
        let file_error = |reason: String| CtlError::File(format!("{}: {reason}", path.display()));
        let text = fs::read(path)
            .map(|bytes| decode_text(&bytes))
            .map_err(|error| file_error(error.to_string()))?;
        Ok(Self { name: name.to_owned(), ..choose(parse(&text), name).map_err(file_error)? })
    }

    /// Formats the key as in `named.conf`, which `nsupdate -k` can read.
    pub(super) fn text(&self) -> String {
        let Self { name, algorithm, secret } = self;
        let name = escaped_name(name);
        format!("key \"{name}\" {{\n\talgorithm {algorithm};\n\tsecret \"{secret}\";\n}};\n")
    }
}

/// Formats a key name with `\DDD` escapes for all bytes that could have a meaning in a configuration file.
fn escaped_name(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if name.bytes().all(|byte| is_plain(byte) || byte == b'.') {
        return name.to_owned();
    }
    let mut text = String::new();
    // The cluster refuses a name that does not parse, so such a key is never printed.
    let parsed = name.parse::<DnsName>().unwrap_or_else(|_| DnsName::root());
    for label in parsed.labels() {
        for byte in label {
            let _ = if is_plain(*byte) {
                text.write_char(char::from(*byte))
            } else {
                write!(text, "\\{byte:03}")
            };
        }
        text.push('.');
    }
    text
}

fn choose(keys: Vec<KeyFile>, name: &str) -> Result<KeyFile, String> {
    let plain = |name: &str| name.trim().parse::<DnsName>().ok();
    let is_selected = |key: &&KeyFile| keys.len() == 1 || plain(&key.name) == plain(name);
    keys.iter().find(is_selected).cloned().ok_or_else(|| {
        let names: Vec<&str> = keys.iter().map(|key| &*key.name).collect();
        if names.is_empty() {
            "expected a key as in named.conf or knot.conf, or ALGORITHM:NAME:SECRET as for dig -y"
                .to_owned()
        } else {
            format!("it has no key {name}, only {}", names.join(", "))
        }
    })
}

/// Extracts all keys from a text, ignoring any other content.
fn parse(text: &str) -> Vec<KeyFile> {
    let words = tokenize(text);
    if let [only] = words[..] {
        let key = |algorithm: &str, name: &str, secret: &str| {
            vec![KeyFile { name: name.into(), algorithm: algorithm.into(), secret: secret.into() }]
        };
        return match only.split(':').collect::<Vec<_>>()[..] {
            [algorithm, name, secret] => key(algorithm, name, secret),
            [name, secret] => key(DEFAULT_ALGORITHM, name, secret),
            _ => Vec::new(),
        };
    }
    let (mut keys, mut words) = (Vec::new(), words.into_iter());
    while let Some(word) = words.next() {
        let field = word.to_ascii_lowercase();
        if ["key", "id:"].contains(&&*field) {
            let (algorithm, secret) = (DEFAULT_ALGORITHM.to_owned(), String::new());
            keys.push(KeyFile { name: words.next().unwrap_or_default().into(), algorithm, secret });
        }
        let value = match (field.trim_end_matches(':'), keys.last_mut()) {
            ("algorithm", Some(key)) => &mut key.algorithm,
            ("secret", Some(key)) => &mut key.secret,
            _ => continue,
        };
        // BIND splits long secrets with spaces.
        *value = words.next().unwrap_or_default().split_whitespace().collect();
    }
    keys.retain(|key| !key.secret.is_empty());
    keys
}

/// Splits a text into words and quoted strings, dropping comments and punctuation.
fn tokenize(mut text: &str) -> Vec<&str> {
    let is_separator = |c: char| c.is_whitespace() || "{};".contains(c);
    let mut words = Vec::new();
    loop {
        text = text.trim_start_matches(is_separator);
        let up_to = |rest, end| str::split_once(rest, end).unwrap_or((rest, ""));
        // Do not treat `//` as a comment after `secret:`, because an unquoted Base64 secret may start with these
        // characters.
        let is_secret = words.last() == Some(&"secret:");
        let word;
        (word, text) = if text.is_empty() {
            return words;
        } else if let Some(quoted) = text.strip_prefix('"') {
            up_to(quoted, "\"")
        } else if text.starts_with('#') || (text.starts_with("//") && !is_secret) {
            ("", up_to(text, "\n").1)
        } else if text.starts_with("/*") {
            ("", up_to(text, "*/").1)
        } else {
            text.split_once(is_separator).unwrap_or((text, ""))
        };
        words.extend((!word.is_empty()).then_some(word));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;

    /// Returns the key in each supported format, including hand-edited variants.
    fn texts(key: &KeyFile) -> [String; 6] {
        let KeyFile { name, algorithm, secret } = key;
        let (start, rest) = secret.split_at(4);
        [
            key.text(),
            format!(
                "# by tsig-keygen\r\nKEY \"{name}\" {{ // key old\r\n  algorithm {algorithm};\r\n  \
                 /* secret \"old\"; */ secret \"{start} {rest}\"; }};\r\n"
            ),
            format!("key {name}{{secret \"{secret}\";algorithm {algorithm};}};"),
            format!(
                "key \"rndc-key\" {{ algorithm hmac-md5; secret \"b2xk\"; }};\n{}\
                 zone \"a.example\" {{ allow-update {{ key {name}; }}; }};",
                key.text()
            ),
            format!(
                "# {algorithm}:{name}:{secret}\nkey:\n  - id: {name}\n    algorithm: {algorithm}\n    \
                 secret: {secret}\n"
            ),
            format!("{algorithm}:{name}:{secret}\n"),
        ]
    }

    fn keys() -> impl Strategy<Value = KeyFile> {
        let parts =
            ("key|secret|[a-z][a-z.-]{0,12}", "hmac-sha(256|512)", "(//)?[a-zA-Z0-9+/]{22}==");
        parts.prop_map(|(name, algorithm, secret)| KeyFile { name, algorithm, secret })
    }

    #[test]
    fn missing_or_ambiguous_key_is_rejected() {
        for text in ["", "key acme { };", "a:b:c:d"] {
            assert!(choose(parse(text), "acme").unwrap_err().contains("expected a key"), "{text}");
        }
        let two = "key a { secret x; }; key b. { secret y; };";
        assert_eq!(choose(parse(two), "B").unwrap().secret, "y");
        assert_eq!(choose(parse(two), "c").unwrap_err(), "it has no key c, only a, b.");
        assert_eq!(parse("acme:c2VjcmV0")[0].algorithm, DEFAULT_ALGORITHM);
    }

    #[test]
    fn key_name_cannot_break_the_key_file() {
        for (name, written) in [
            ("Acme.example", "Acme.example"),
            ("a\" { };\nkey \"b", r"a\034\032\123\032\125\059\010key\032\034b."),
            ("bücher", "xn--bcher-kva."),
        ] {
            let key = KeyFile::create(name, None).unwrap();
            let file = format!("key other {{ secret x; }};\n{}", key.text());
            assert_eq!(choose(parse(&file), name), Ok(KeyFile { name: written.into(), ..key }));
        }
    }

    #[test]
    fn new_secret_has_hash_length() {
        let create = |algorithm: &str| KeyFile::create("a", Some(algorithm.to_owned())).unwrap();
        assert_ne!(create("hmac-sha256").secret, create("hmac-sha256").secret);
        let long = create("HMAC-SHA512");
        assert_eq!((&*long.algorithm, long.secret.len()), ("hmac-sha512", 88));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(8_945), ..ProptestConfig::default() })]

        #[test]
        fn keys_are_read_in_all_formats(key in keys()) {
            for text in texts(&key) {
                prop_assert_eq!(choose(parse(&text), &key.name), Ok(key.clone()), "{}", text);
            }
        }

        #[test]
        fn damaged_file_gives_key_or_error(key in keys(), at: Index, other in "[\"{};:#/* \nä]{0,3}") {
            for text in texts(&key) {
                let at = at.index(text.len());
                let text = [&text[..at], &other, &text[at + 1..]].concat();
                if let Err(reason) = choose(parse(&text), &key.name) {
                    prop_assert!(reason.contains("key"), "{reason}");
                }
            }
        }
    }
}
