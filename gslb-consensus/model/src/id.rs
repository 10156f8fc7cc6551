//! Identifiers of configuration objects. They are short, lower-case, and safe in paths, metric labels and shells.

use super::limits::ID_LEN_MAX;
use serde::{Deserialize, Serialize, Serializer};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "an identifier is 1 to {ID_LEN_MAX} of a-z, 0-9, '-', '_' and '.', first a letter or digit"
)]
pub struct IdError;

fn is_id(text: &str) -> bool {
    text.len() <= ID_LEN_MAX
        && text.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
        && text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-_.".contains(&b))
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Hash, Deserialize)]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(with = "String", inline))]
        #[serde(try_from = "String")]
        pub struct $name(Arc<str>);

        impl Ord for $name {
            // Successive configurations share their IDs, so a comparison of their maps rarely reads the text.
            #[inline]
            fn cmp(&self, other: &Self) -> Ordering {
                if Arc::ptr_eq(&self.0, &other.0) { Ordering::Equal } else { self.0.cmp(&other.0) }
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            /// Parses an identifier. Upper-case letters are converted to lower case, and surrounding spaces are
            /// removed.
            fn from_str(text: &str) -> Result<Self, IdError> {
                if is_id(text) {
                    return Ok(Self(text.into()));
                }
                let plain = text.trim().to_ascii_lowercase();
                if is_id(&plain) { Ok(Self(plain.into())) } else { Err(IdError) }
            }
        }

        impl TryFrom<String> for $name {
            type Error = IdError;

            fn try_from(text: String) -> Result<Self, IdError> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(id: $name) -> Self {
                id.as_str().to_owned()
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }
    };
}

id!(
    /// The name of an app.
    AppId
);
id!(
    /// The ID of a region.
    RegionId
);
id!(
    /// The ID of an endpoint. It is unique in a configuration and differs from all region IDs.
    EndpointId
);
id!(
    /// The ID of a pool.
    PoolId
);
id!(
    /// The ID of a monitor.
    MonitorId
);
id!(
    /// The ID of a policy.
    PolicyId
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_length_and_characters_are_checked() {
        assert!("a".repeat(ID_LEN_MAX).parse::<RegionId>().is_ok());
        assert!("a".repeat(ID_LEN_MAX + 1).parse::<RegionId>().is_err());
        assert_eq!(" Web-FRA-1 ".parse::<EndpointId>().unwrap().as_str(), "web-fra-1");
        for bad in ["", "-a", "a b", "ä", "a/b"] {
            assert!(bad.parse::<RegionId>().is_err(), "{bad:?}");
        }
    }
}
