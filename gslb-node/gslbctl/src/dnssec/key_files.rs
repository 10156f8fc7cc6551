//! Reads the key files of other signers. BIND, ldns and Knot's export write the DNSKEY record to `Kzone.+013+12345.key`
//! and the private key to `.private`. Knot's own key store has only the private key, in `ID.pem`.

use crate::{CtlError, Result};
use data_encoding::BASE64;
use gslb_api::ImportedKey;
use gslb_identity::ZoneKey;
use gslb_model::digest::hex;
use gslb_model::encoding::decode_text;
use gslb_model::{DnsName, SigningAlgorithm};
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject as _;
use std::fs;
use std::path::Path;

/// Reads a zone's key and returns its algorithm and key material. `path` is a PEM file, a `.key` or `.private` file, or
/// their common name without the extension.
pub(super) fn read(path: &Path, zone: &str) -> Result<(String, ImportedKey)> {
    let in_file = |reason| CtlError::File(format!("{}: {reason}", path.display()));
    match fs::read(path).map(|bytes| decode_text(&bytes)) {
        Ok(text) if text.contains("-----BEGIN ") => return parse_pem(&text).map_err(in_file),
        Ok(_) if is_pem(path) => return Err(in_file(NO_PEM.to_owned())),
        Err(error) if is_pem(path) => return Err(in_file(format!("cannot be read: {error}"))),
        _ => {}
    }
    let text = |extension: &str| {
        let mut name = path.as_os_str().to_string_lossy().into_owned();
        for known in [".key", ".private"] {
            name.truncate(name.strip_suffix(known).map_or(name.len(), str::len));
        }
        let file = format!("{name}{extension}");
        let read = fs::read(&file).map(|bytes| decode_text(&bytes));
        read.map_err(|error| CtlError::File(format!("cannot read {file}: {error}")))
    };
    let (record, private) = (text(".key")?, text(".private")?);
    parse(&record, &private, zone).map_err(in_file)
}

const NO_PEM: &str =
    "expected a private key without a password, from -----BEGIN PRIVATE KEY----- to its end";

fn is_pem(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("pem"))
}

fn parse_pem(text: &str) -> Result<(String, ImportedKey), String> {
    let der = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| NO_PEM)?;
    let parts = ZoneKey::parts_of(der.secret_der())
        .ok_or("only keys of ECDSAP256SHA256 (13) and ED25519 (15) can be used")?;
    let key = ImportedKey { private: hex(&parts.private), public: hex(&parts.public) };
    Ok((parts.algorithm.to_string(), key))
}

fn parse(record: &str, private: &str, zone: &str) -> Result<(String, ImportedKey), String> {
    // A record in parentheses may span several lines.
    let lines = record.lines().map(|line| line.split(';').next().unwrap_or_default());
    let text = lines.collect::<Vec<_>>().join(" ").replace(['(', ')'], " ");
    let words: Vec<&str> = text.split_whitespace().collect();
    let at = words.iter().position(|word| word.eq_ignore_ascii_case("DNSKEY"));
    let (head, data) = words.split_at(at.unwrap_or(words.len()));
    let [_, flags, _, number, public @ ..] = data else {
        return Err("the .key file has no DNSKEY record".to_owned());
    };
    let owner = head.first().copied().unwrap_or_default();
    let name = |text: &str| text.trim_end_matches('.').parse::<DnsName>().ok();
    if name(owner).is_none() || name(owner) != name(zone.trim()) {
        return Err(format!("this is a key of {owner}, not of {zone}"));
    }
    if *flags != "257" {
        return Err(format!(
            "this key has the flags {flags}: import the key-signing key (257), and add the DNSKEY record of this one to \
             the zone in the traffic file"
        ));
    }
    let algorithm: SigningAlgorithm = number.parse().map_err(|_| {
        format!("its algorithm is {number}: only ECDSAP256SHA256 (13) and ED25519 (15) can be used")
    })?;
    let secret = private.lines().find_map(|line| {
        let (field, value) = line.split_once(':')?;
        field.trim().eq_ignore_ascii_case("PrivateKey").then(|| value.split_whitespace().collect())
    });
    let secret: String = secret.ok_or("the .private file has no line PrivateKey")?;
    let bytes = |text: &str| {
        BASE64.decode(text.as_bytes()).map_err(|reason| format!("its base 64: {reason}"))
    };
    let key =
        ImportedKey { private: hex(&bytes(&secret)?), public: hex(&bytes(&public.concat())?) };
    Ok((algorithm.to_string(), key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;

    const RECORD: &str = "; This is a key-signing key, keyid 3613, for example.com.\r\n\
        Example.COM. 3600 IN DNSKEY 257 3 15 ( l02Woi0iS8Aa25FQkUd9RMzZHJpB\r\n oRQwAQEX1SxZJA4= ) ; x\r\n";
    const PRIVATE: &str = "Private-key-format: v1.2\r\nAlgorithm: 15 (ED25519)\r\n\
        PrivateKey: ODIyNjAzODQ2MjgwODAxMjI2NDUxOTAyMDQxNDIyNjI=\r\n";

    #[test]
    fn key_files_tolerate_formatting_variants() {
        // The test key is from RFC 8080 6.1.
        let (algorithm, key) = parse(RECORD, PRIVATE, "example.com").unwrap();
        assert_eq!((algorithm.as_str(), &key.public[..8]), ("ed25519", "974d96a2"));
        assert_eq!(key.private.len(), 64);
        let changed =
            |from: &str, to: &str| parse(&RECORD.replace(from, to), PRIVATE, "example.com");
        for (from, to, reason) in [
            ("257", "256", "import the key-signing key"),
            (" 15 ", " 8 ", "its algorithm is 8"),
            ("Example.COM.", "example.net.", "a key of example.net., not of example.com"),
            ("DNSKEY", "DS", "no DNSKEY record"),
            ("oRQw", "o", "base 64"),
        ] {
            let error = changed(from, to).unwrap_err();
            assert!(error.contains(reason), "{reason}: {error}");
        }
        let error = parse(RECORD, "", "example.com.").unwrap_err();
        assert!(error.contains("no line PrivateKey"), "{error}");
    }

    fn pem(der: &[u8]) -> String {
        let text = BASE64.encode(der);
        format!("-----BEGIN PRIVATE KEY-----\r\n{text}\r\n-----END PRIVATE KEY-----\r\n")
    }

    /// Returns the key in `PRIVATE` as PEM, in the format of RFC 8410 7.
    fn ed25519() -> String {
        let head = b"\x30\x2e\x02\x01\0\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
        pem(&[&head[..], b"82260384628080122645190204142262"].concat())
    }

    #[test]
    fn pem_and_bind_files_give_same_key() {
        assert_eq!(parse_pem(&ed25519()), parse(RECORD, PRIVATE, "example.com"));
        let encrypted = ed25519().replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert_eq!(parse_pem(&encrypted).unwrap_err(), NO_PEM);
        assert!(parse_pem(&pem(b"\x30\0")).unwrap_err().contains("only keys of"));
    }

    #[test]
    fn leading_zero_is_stripped_from_scalar() {
        // GnuTLS, which Knot uses, prepends a zero byte if the scalar's top bit is set.
        let head = b"\x30\x42\x02\x01\0\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\
                     \x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x04\x28\x30\x26\x02\x01\x01\x04\x21\0";
        let (algorithm, key) = parse_pem(&pem(&[&head[..], &[0x99; 32]].concat())).unwrap();
        assert_eq!((&*algorithm, key.private), ("ecdsap256sha256", "99".repeat(32)));
        assert_eq!(key.public.len(), 128);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

        #[test]
        fn damaged_file_gives_key_or_error(at: Index, length in 0_usize..4, other in "[ -~\n]{0,3}") {
            let damaged = |text: &str| {
                let at = at.index(text.len());
                [&text[..at], &other, text.get(at + length..).unwrap_or_default()].concat()
            };
            for read in [
                parse_pem(&damaged(&ed25519())),
                parse(&damaged(RECORD), PRIVATE, "example.com"),
                parse(RECORD, &damaged(PRIVATE), "example.com"),
            ] {
                match read {
                    Ok((algorithm, _)) => prop_assert!(algorithm.parse::<SigningAlgorithm>().is_ok()),
                    Err(reason) => prop_assert!(!reason.contains("ODIyNjAz"), "the error must not contain the secret: {reason}"),
                }
            }
        }
    }
}
