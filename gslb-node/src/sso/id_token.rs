//! Verifies an ID token (OpenID Connect Core 3.1.3.7). Each refusal names its cause.

use super::claims::Claims;
use data_encoding::BASE64URL_NOPAD;
use gslb_model::moment::utc;
use gslb_model::text::{abbreviated_list, sanitize};
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, crypto};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The tolerated difference between the clocks of the provider and this node for a token's start, in seconds. Its end
/// has no tolerance.
const LEEWAY_S: f64 = 60.0;
/// A later expiry is a mistake, such as a time in ms.
const LIFETIME_S_MAX: f64 = 3_660.0 * 86_400.0;

/// A public key of a provider, with its `kid`.
pub(super) type Key = (Option<String>, DecodingKey);

/// Parses a JSON Web Key Set. It skips the keys that cannot verify a signature, and symmetric keys.
pub(super) fn parse_keys(json: &[u8]) -> Result<Vec<Key>, String> {
    #[derive(Deserialize)]
    struct Set {
        keys: Vec<Value>,
    }
    let set: Set = serde_json::from_slice(json)
        .map_err(|error| format!("it is no JSON Web Key Set: {error}"))?;
    let key = |value| {
        let jwk: Jwk = serde_json::from_value(value).ok()?;
        let key =
            DecodingKey::from_jwk(&jwk).ok().filter(|key| key.family() != AlgorithmFamily::Hmac)?;
        (jwk.common.public_key_use != Some(PublicKeyUse::Encryption))
            .then_some((jwk.common.key_id, key))
    };
    let keys = Vec::from_iter(set.keys.into_iter().filter_map(key));
    if keys.is_empty() {
        Err("the set has no public key for signatures".to_owned())
    } else {
        Ok(keys)
    }
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

/// A token whose claims are not verified yet.
pub(super) struct IdToken<'t> {
    algorithm: Algorithm,
    key_id: Option<String>,
    claims: Claims,
    signed: &'t str,
    signature: &'t str,
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&BASE64URL_NOPAD.decode(part.as_bytes()).ok()?).ok()
}

/// Shortens a text of an unverified token for a message.
fn quote(text: &str) -> String {
    sanitize(text, &[]).chars().take(200).collect()
}

impl<'t> IdToken<'t> {
    pub(super) fn parse(text: &'t str) -> Result<Self, String> {
        let parts = || {
            let (signed, signature) = text.rsplit_once('.')?;
            let (header, claims) = signed.split_once('.')?;
            Some((
                decode::<Header>(header).filter(|it| it.crit.is_none())?,
                decode(claims)?,
                signed,
                signature,
            ))
        };
        let (header, claims, signed, signature) = parts().ok_or("it is no valid JSON Web Token")?;
        let algorithm =
            header.alg.parse::<Algorithm>().ok().filter(|it| it.family() != AlgorithmFamily::Hmac);
        let algorithm = algorithm.ok_or_else(|| {
            format!("its algorithm {} is not accepted; use RSA, ECDSA or EdDSA", quote(&header.alg))
        })?;
        Ok(Self { algorithm, key_id: header.kid, claims, signed, signature })
    }

    pub(super) fn issuer(&self) -> String {
        quote(&self.claims.text("iss").unwrap_or_else(|| "(none)".to_owned()))
    }

    pub(super) fn has_issuer(&self, issuer: &str) -> bool {
        // Google sometimes omits the scheme.
        let own = self.claims.text("iss").unwrap_or_default();
        own == issuer || (own == "accounts.google.com" && issuer == "https://accounts.google.com")
    }

    fn candidates<'k>(&self, keys: &'k [Key]) -> impl Iterator<Item = &'k DecodingKey> {
        keys.iter()
            .filter(|(id, _)| self.key_id.is_none() || *id == self.key_id)
            .map(|(_, key)| key)
    }

    pub(super) fn is_signed_by(&self, keys: &[Key]) -> bool {
        let verifies =
            |key| crypto::verify(self.signature, self.signed.as_bytes(), key, self.algorithm);
        self.candidates(keys)
            .any(|key| key.family() == self.algorithm.family() && verifies(key).unwrap_or(false))
    }

    pub(super) fn verify(
        self,
        keys: &[Key],
        issuer: &str,
        audience: &str,
        now_s: u64,
    ) -> Result<Claims, String> {
        if !self.has_issuer(issuer) {
            return Err(format!("its issuer is {}, not {issuer}", self.issuer()));
        }
        if self.candidates(keys).next().is_none() {
            return Err(format!(
                "the provider has no key {}",
                quote(self.key_id.as_deref().unwrap_or_default())
            ));
        }
        if !self.is_signed_by(keys) {
            return Err("its signature does not match the provider's key".to_owned());
        }
        let (claims, now_s) = (self.claims, now_s as f64);
        let audiences = claims.values("aud");
        if !audiences.iter().any(|own| own == audience) {
            return Err(format!(
                "its audience is [{}], not {audience}",
                abbreviated_list(audiences, 3)
            ));
        }
        let time = |claim: &str| claims.0.get(claim).and_then(Value::as_f64);
        let date = |seconds: f64| utc((seconds * 1_000.0) as u64);
        let start = [time("nbf"), time("iat")]
            .into_iter()
            .flatten()
            .find(|start| *start > now_s + LEEWAY_S);
        match (time("exp"), start) {
            (None, _) => Err("it has no expiry".to_owned()),
            (Some(end), _) if end <= now_s => Err(format!("it expired at {}", date(end))),
            (Some(end), _) if end > now_s + LIFETIME_S_MAX => {
                Err("its expiry is over ten years ahead".to_owned())
            }
            (_, Some(start)) => {
                Err(format!("it is not valid before {}: check the clocks", date(start)))
            }
            _ if claims.text("sub").is_none() => Err("it has no subject".to_owned()),
            _ => Ok(claims),
        }
    }
}
