//! Limits each caller's request rate with a token bucket.
//!
//! ```text
//!  a request --> the caller's bucket: holds `burst` tokens, refills at `per_second`
//!                a request costs one token, an expensive request more; too few tokens: 429
//! ```

use axum::http::Method;
use gslb_api::operations::{
    CompareGeoIp, CompareRevisions, Operation, PlanChange, PutConfig, SearchQueries, StartDrill,
};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Bucket {
    burst: f64,
    per_second: f64,
}

/// Rate limit of an authenticated caller, well above the needs of a person or a CI pipeline.
pub(crate) const AUTHENTICATED_LIMIT: Bucket = Bucket { burst: 2_000.0, per_second: 1_000.0 };
/// Rate limit of unauthenticated requests from one address, low enough to prevent token guessing.
pub(crate) const ANONYMOUS_LIMIT: Bucket = Bucket { burst: 30.0, per_second: 2.0 };

/// Rate limit cost of a request that processes a whole configuration or forecasts all traffic.
const LARGE_COST: f64 = 50.0;

/// Maximum number of tracked callers. At this limit, callers whose buckets are full are evicted.
const CALLERS_MAX: usize = 10_000;

/// Returns the rate limit cost of a request. A preview costs as much as the change, because it takes as long.
pub(crate) fn cost(method: &Method, path: &str) -> f64 {
    let is_large = match path {
        PutConfig::PATH => method == Method::PUT,
        PlanChange::PATH | CompareRevisions::PATH | SearchQueries::PATH | CompareGeoIp::PATH => {
            true
        }
        StartDrill::PATH => method == Method::POST,
        _ if path.starts_with("/v1/apps/") => method != Method::GET,
        _ => path.starts_with("/v1/history/"),
    };
    if is_large { LARGE_COST } else { 1.0 }
}

#[derive(Default)]
pub(crate) struct Throttle {
    levels: Mutex<HashMap<String, Level>>,
}

#[derive(Clone, Copy)]
struct Level {
    tokens: f64,
    updated_at: Instant,
    bucket: Bucket,
}

impl Level {
    fn tokens_at(&self, now: Instant) -> f64 {
        let refill = now.duration_since(self.updated_at).as_secs_f64() * self.bucket.per_second;
        (self.tokens + refill).min(self.bucket.burst)
    }
}

impl Throttle {
    /// Deducts the cost of a request from the caller's bucket. Returns the time to wait if the bucket has too few
    /// tokens.
    pub(crate) fn take(
        &self,
        caller: &str,
        bucket: Bucket,
        cost: f64,
        now: Instant,
    ) -> Result<(), Duration> {
        let mut levels = self.levels.lock();
        if levels.len() >= CALLERS_MAX && !levels.contains_key(caller) {
            levels.retain(|_, level| level.tokens_at(now) < level.bucket.burst);
            if levels.len() >= CALLERS_MAX {
                return Err(Duration::from_secs(1));
            }
        }
        let full = Level { tokens: bucket.burst, updated_at: now, bucket };
        let level = levels.entry(caller.to_owned()).or_insert(full);
        let tokens = level.tokens_at(now);
        if tokens < cost {
            return Err(Duration::from_secs_f64((cost - tokens) / bucket.per_second));
        }
        *level = Level { tokens: tokens - cost, updated_at: now, bucket };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::extract::{DEPTH_MAX, depth};

    #[test]
    fn bucket_allows_burst_then_refill_rate() {
        let (throttle, start) = (Throttle::default(), Instant::now());
        let bucket = Bucket { burst: 3.0, per_second: 2.0 };
        let take = |ms| throttle.take("a", bucket, 1.0, start + Duration::from_millis(ms));
        for _ in 0..3 {
            assert_eq!(take(0), Ok(()));
        }
        assert_eq!(take(0), Err(Duration::from_millis(500)));
        assert_eq!(take(250), Err(Duration::from_millis(250)));
        assert_eq!((take(500), take(600).is_err()), (Ok(()), true));
        let other = throttle.take("b", bucket, 1.0, start);
        assert_eq!(other, Ok(()), "each caller has a bucket of its own");
        for _ in 0..3 {
            assert_eq!(take(60_000), Ok(()));
        }
        assert!(take(60_000).is_err(), "a bucket holds no more than its burst");
    }

    #[test]
    fn previews_cost_as_much_as_changes() {
        for (method, path, expected) in [
            (Method::PUT, "/v1/config", LARGE_COST),
            (Method::GET, "/v1/config", 1.0),
            (Method::POST, "/v1/plan", LARGE_COST),
            (Method::POST, "/v1/history/1.42/restore", LARGE_COST),
            (Method::POST, "/v1/history/newest/undo", LARGE_COST),
            (Method::GET, "/v1/history/diff", LARGE_COST),
            (Method::GET, "/v1/history", 1.0),
            (Method::POST, "/v1/drills", LARGE_COST),
            (Method::GET, "/v1/drills", 1.0),
            (Method::POST, "/v1/drills/7/stop", 1.0),
        ] {
            assert_eq!(cost(&method, path), expected, "{method} {path}");
        }
    }

    #[test]
    fn number_of_tracked_callers_is_bounded() {
        let (throttle, start) = (Throttle::default(), Instant::now());
        for caller in 0..CALLERS_MAX {
            assert!(throttle.take(&caller.to_string(), ANONYMOUS_LIMIT, 1.0, start).is_ok());
        }
        assert!(throttle.take("one more", ANONYMOUS_LIMIT, 1.0, start).is_err());
        let later = start + Duration::from_secs(60);
        assert!(throttle.take("one more", ANONYMOUS_LIMIT, 1.0, later).is_ok());
        assert_eq!(throttle.levels.lock().len(), 1);
    }

    #[test]
    fn depth_ignores_brackets_in_strings() {
        for (json, expected) in [
            ("7", 0),
            (r#"{"a":[{}]}"#, 3),
            (r#"{"a":"[[[\"[","b":{}}"#, 2),
            ("[[[[", 4),
            ("]]]][", 1),
        ] {
            assert_eq!(depth(json.as_bytes()), expected, "{json}");
        }
        let (at_limit, over) = ("[".repeat(DEPTH_MAX), "[".repeat(DEPTH_MAX + 1));
        assert!(depth(at_limit.as_bytes()) <= DEPTH_MAX && depth(over.as_bytes()) > DEPTH_MAX);
    }
}
