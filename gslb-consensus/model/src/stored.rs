//! Serializes configuration objects as JSON text inside larger formats.
//!
//! A field added in a later version is omitted while it has its default value, so existing objects keep their bytes. An
//! unknown field is an error, so a node never applies only part of a configuration.

use serde::de::{DeserializeOwned, Error as _};
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

pub fn serialize<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    let text = serde_json::to_string(value).map_err(S::Error::custom)?;
    serializer.serialize_str(&text)
}

/// Deserializes an object from embedded JSON text.
///
/// # Errors
///
/// Fails if the JSON does not match the type or contains an unknown field.
pub fn deserialize<'de, T: DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    let text = Cow::<'de, str>::deserialize(deserializer)?;
    serde_json::from_str(&text).map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use crate::{Endpoint, LocationOverride, Monitor, Policy, Pool, Region, SteeredName, document};
    use gslb_test_traffic::TrafficFile;
    use serde::Serialize;
    use serde::de::DeserializeOwned;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("g.example").records(
            "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
             @ 60 NS ns1\n\
             ns1 60 A 192.0.2.53\n",
        );
        file.region("fra");
        file.monitor("http", "http").path("/");
        file.pool("web").monitor("http");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.policy("order");
        file.filter("failover").strings("order", ["fra"]);
        file.name("www.g.example", "web").policy("order");
        file.place("10.0.0.0/8").string("country", "DE");
        file.finish()
    }

    /// Deserializes an object after adding an unknown field, as a later version might.
    fn with_unknown_field<T: Serialize + DeserializeOwned>(
        object: &T,
    ) -> Result<T, serde_json::Error> {
        let mut json = serde_json::to_value(object).unwrap();
        assert!(serde_json::from_value::<T>(json.clone()).is_ok(), "{json}");
        json.as_object_mut().unwrap().insert("later".to_owned(), 1.into());
        serde_json::from_value(json)
    }

    #[test]
    fn unknown_fields_are_rejected() {
        let config =
            document::read(&traffic_file(), None, &|_| Err("no files".to_owned())).unwrap();
        let pool = config.pools.values().next().unwrap();
        let errors = [
            with_unknown_field::<Region>(config.regions.values().next().unwrap()).err(),
            with_unknown_field::<Monitor>(config.monitors.values().next().unwrap()).err(),
            with_unknown_field::<Pool>(pool).err(),
            with_unknown_field::<Endpoint>(&pool.endpoints[0]).err(),
            with_unknown_field::<Policy>(config.policies.values().next().unwrap()).err(),
            with_unknown_field::<SteeredName>(config.names.values().next().unwrap()).err(),
            with_unknown_field::<LocationOverride>(&config.places[0]).err(),
        ];
        for error in errors {
            let error = error.map(|error| error.to_string()).unwrap_or_default();
            assert!(error.starts_with("unknown field `later`"), "{error:?}");
        }
    }
}
