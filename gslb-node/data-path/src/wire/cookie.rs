//! DNS cookies (RFC 7873), in the interoperable server cookie format of RFC 9018.
//!
//! ```text
//! client cookie (8) | version 1, reserved (3), time (4), SipHash-2-4 of these fields and the client IP (8)
//! ```

use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher24;
use std::net::IpAddr;

/// Length of the cookie in a response: the client cookie plus the server cookie.
pub const LENGTH: usize = 24;

/// Length of a client cookie.
const CLIENT_LENGTH: usize = 8;

/// Period for which one secret is used to create cookies, in seconds.
pub const PERIOD_S: u32 = 86_400;

/// Accepted age of a server cookie, in seconds. A negative age allows for clock skew (RFC 9018 4.3).
const VALID_AGE_S: std::ops::RangeInclusive<i32> = -300..=3_600;

/// Age after which the client gets a new server cookie, in seconds.
const RENEW_AFTER_S: i32 = 1_800;

/// The cookie secrets for yesterday, today and tomorrow. A cookie's timestamp determines which secret it was created
/// with.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CookieSecrets {
    /// The day of the first secret (yesterday), counted in days since the Unix epoch.
    first: u32,
    secrets: [[u8; 16]; 3],
}

/// The result of verifying a client's cookie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// The query has only a client cookie, so its source address is unverified.
    New,
    /// The query has a valid server cookie, so its source address is genuine.
    Known,
    /// The server cookie has expired or was not issued by this cluster.
    Unverified,
}

impl CookieSecrets {
    /// Returns the secrets for the periods around `now_s`. `secret` returns the secret of a period.
    pub fn around(now_s: u64, secret: impl Fn(u32) -> [u8; 16]) -> Self {
        let first = (now_s as u32 / PERIOD_S).saturating_sub(1);
        Self { first, secrets: [0, 1, 2].map(|after| secret(first + after)) }
    }

    /// Returns the response cookie for the cookie that a client `sent`, and the result of verifying it. Returns `None`
    /// if `sent` is too short.
    pub fn answer(
        &self,
        sent: &[u8],
        client: IpAddr,
        now_s: u64,
    ) -> Option<([u8; LENGTH], Sender)> {
        let (client_cookie, server) = sent.split_first_chunk::<CLIENT_LENGTH>()?;
        let now_s = now_s as u32;
        let (server, sender) = match <&[u8; LENGTH - CLIENT_LENGTH]>::try_from(server) {
            Ok(server) => match self.age_of(server, client_cookie, client, now_s) {
                Some(..=RENEW_AFTER_S) => (*server, Sender::Known),
                Some(_) => (self.make(client_cookie, [1, 0, 0, 0], now_s, client), Sender::Known),
                None => (self.make(client_cookie, [1, 0, 0, 0], now_s, client), Sender::Unverified),
            },
            Err(_) => {
                let sender = if server.is_empty() { Sender::New } else { Sender::Unverified };
                (self.make(client_cookie, [1, 0, 0, 0], now_s, client), sender)
            }
        };
        let mut response = [0; LENGTH];
        let (head, tail) = response.split_first_chunk_mut::<CLIENT_LENGTH>()?;
        *head = *client_cookie;
        tail.copy_from_slice(&server);
        Some((response, sender))
    }

    /// Returns the age of a server cookie in seconds, or `None` if the cookie is invalid or has expired.
    fn age_of(
        &self,
        server: &[u8; LENGTH - CLIENT_LENGTH],
        client_cookie: &[u8; CLIENT_LENGTH],
        client: IpAddr,
        now_s: u32,
    ) -> Option<i32> {
        let (head, rest) = server.split_first_chunk::<4>()?;
        let at_s = u32::from_be_bytes(*rest.first_chunk()?);
        let age_s = now_s.wrapping_sub(at_s) as i32;
        let is_good = VALID_AGE_S.contains(&age_s)
            && self.make(client_cookie, *head, at_s, client) == *server;
        is_good.then_some(age_s)
    }

    /// Computes the server cookie for a client and timestamp. `head` holds the version and reserved bytes.
    fn make(
        &self,
        client_cookie: &[u8; CLIENT_LENGTH],
        head: [u8; 4],
        at_s: u32,
        client: IpAddr,
    ) -> [u8; LENGTH - CLIENT_LENGTH] {
        // A node that has received no new secrets for days keeps using the last secret.
        let number = (at_s / PERIOD_S).saturating_sub(self.first).min(2);
        let secret = self.secrets.get(number as usize).unwrap_or(&[0; 16]);
        let mut text = [0; 32];
        let (mut length, at) = (0, at_s.to_be_bytes());
        let mut put = |part: &[u8]| {
            if let Some(room) = text.get_mut(length..length + part.len()) {
                room.copy_from_slice(part);
                length += part.len();
            }
        };
        [&client_cookie[..], &head, &at].into_iter().for_each(&mut put);
        match client {
            IpAddr::V4(v4) => put(&v4.octets()),
            IpAddr::V6(v6) => put(&v6.octets()),
        }
        let hash = SipHasher24::new_with_key(secret).hash(text.get(..length).unwrap_or_default());
        let mut cookie = [0; LENGTH - CLIENT_LENGTH];
        let parts = head.into_iter().chain(at).chain(hash.to_le_bytes());
        cookie.iter_mut().zip(parts).for_each(|(to, byte)| *to = byte);
        cookie
    }
}

impl std::fmt::Debug for CookieSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CookieSecrets(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use data_encoding::HEXLOWER;

    fn bytes<const N: usize>(hex: &str) -> [u8; N] {
        HEXLOWER.decode(hex.as_bytes()).unwrap().try_into().unwrap()
    }

    /// Test vectors from RFC 9018 appendix A: secret, client address, client cookie, time and server cookie.
    const RFC_VECTORS: [(&str, &str, &str, u64, &str); 2] = [
        (
            "e5e973e5a6b2a43f48e7dc849e37bfcf",
            "198.51.100.100",
            "2464c4abcf10c957",
            1_559_731_985,
            "010000005cf79f111f8130c3eee29480",
        ),
        (
            "445536bcd2513298075a5d379663c962",
            "2001:db8:220:1:59de:d0f4:8769:82b8",
            "22681ab97d52c298",
            1_559_741_961,
            "010000005cf7c609a6bb79d16625507a",
        ),
    ];

    #[test]
    fn cookies_match_rfc_vectors_and_expire() {
        for (secret, client, client_cookie, at_s, server) in RFC_VECTORS {
            let (secret, client) = (bytes(secret), client.parse().unwrap());
            let secrets = CookieSecrets::around(at_s, |_| secret);
            let (response, sender) =
                secrets.answer(&bytes::<8>(client_cookie), client, at_s).unwrap();
            assert_eq!(HEXLOWER.encode(&response), format!("{client_cookie}{server}"));
            assert_eq!(sender, Sender::New);
            // Check the ages at which the cookie is kept, renewed and rejected.
            let at = |now_s| secrets.answer(&response, client, now_s).unwrap();
            for now_s in [at_s - 300, at_s, at_s + 1_800] {
                assert_eq!(at(now_s), (response, Sender::Known));
            }
            for (now_s, sender) in [
                (at_s + 1_801, Sender::Known),
                (at_s + 3_600, Sender::Known),
                (at_s + 3_601, Sender::Unverified),
                (at_s - 301, Sender::Unverified),
            ] {
                let (renewed, now) = at(now_s);
                assert!(renewed != response && now == sender, "{now_s}");
            }
            let other = secrets.answer(&response, "192.0.2.9".parse().unwrap(), at_s).unwrap().1;
            assert_eq!(other, Sender::Unverified);
            for at in 0..LENGTH {
                let mut forged = response;
                forged[at] ^= 1;
                assert_eq!(secrets.answer(&forged, client, at_s).unwrap().1, Sender::Unverified);
            }
        }
    }

    #[test]
    fn cookie_survives_secret_rotation() {
        let secret = |day: u32| [day as u8; 16];
        let midnight = u64::from(PERIOD_S) * 20_000;
        let (before, after) = (midnight - 10, midnight + 10);
        let client = "192.0.2.1".parse().unwrap();
        let (yesterday, today) =
            (CookieSecrets::around(before, secret), CookieSecrets::around(after, secret));
        let (response, _) = yesterday.answer(&[1; 8], client, before).unwrap();
        assert_eq!(today.answer(&response, client, after), Some((response, Sender::Known)));
        // A cookie from a node whose clock is already in the next day is also accepted.
        let (response, _) = today.answer(&[1; 8], client, after).unwrap();
        assert_eq!(yesterday.answer(&response, client, before), Some((response, Sender::Known)));
        assert_eq!(today.answer(&[1; 7], client, after), None);
    }
}
