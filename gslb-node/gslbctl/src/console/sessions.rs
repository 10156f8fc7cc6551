//! The sessions of the team console. A user who signs in repeatedly evicts only that user's own sessions.

use axum::Router;
use parking_lot::{Mutex, MutexGuard};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The lifetime of a session.
pub(super) const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 3_600);
/// Maximum number of sessions per user. A further sign-in evicts the user's oldest session.
const SESSIONS_PER_USER_MAX: usize = 20;
/// Maximum number of sessions in total. A further sign-in evicts a session of the user who has the most.
const SESSIONS_MAX: usize = 1_000;

/// The IP address from which a user's browser sent its latest request.
pub(super) type UserAddress = Arc<Mutex<Option<String>>>;

/// The session of one user in one browser.
pub(super) struct Session {
    pub(super) user: String,
    /// The user's IP address, shared with the session's API client.
    pub(super) user_address: UserAddress,
    /// The session's HTTP router. It is the only owner of the session's state.
    pub(super) pages: Router,
    pub(super) expires_at: Instant,
}

/// All sessions, keyed by the secret in the session cookie.
#[derive(Default)]
pub(super) struct Sessions(Mutex<HashMap<String, Session>>);

impl Sessions {
    fn all(&self) -> MutexGuard<'_, HashMap<String, Session>> {
        self.0.lock()
    }

    pub(super) fn add(&self, id: String, session: Session, now: Instant) {
        let mut all = self.all();
        all.retain(|_, session| now < session.expires_at);
        let mut counts: HashMap<String, usize> = HashMap::new();
        all.values().for_each(|other| *counts.entry(other.user.clone()).or_default() += 1);
        let count = |other: &Session| counts.get(&other.user).copied().unwrap_or_default();
        let is_at_user_limit = count(&session) >= SESSIONS_PER_USER_MAX;
        if is_at_user_limit || all.len() >= SESSIONS_MAX {
            let candidates =
                all.iter().filter(|(_, other)| !is_at_user_limit || other.user == session.user);
            let first =
                candidates.max_by_key(|(_, other)| (count(other), Reverse(other.expires_at)));
            let first = first.map(|(id, _)| id.clone());
            first.and_then(|id| all.remove(&id));
        }
        all.insert(id, session);
    }

    /// Returns a session's HTTP router and the shared variable for its user's IP address. Returns `None` if the session
    /// is unknown or has expired.
    pub(super) fn pages(&self, id: &str, now: Instant) -> Option<(Router, UserAddress)> {
        let all = self.all();
        let session = all.get(id).filter(|session| now < session.expires_at)?;
        Some((session.pages.clone(), Arc::clone(&session.user_address)))
    }

    pub(super) fn end(&self, id: &str) {
        self.all().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_sign_ins_evict_only_own_sessions() {
        let (sessions, start) = (Sessions::default(), Instant::now());
        let add = |user: &str, number: usize| {
            let now = start + Duration::from_millis(number as u64);
            let session = Session {
                user: user.to_owned(),
                user_address: Arc::default(),
                pages: Router::new(),
                expires_at: now + SESSION_LIFETIME,
            };
            sessions.add(format!("{user} {number}"), session, now);
        };
        let is_in = |id: &str, now| sessions.pages(id, now).is_some();
        let later = start + Duration::from_secs(60);
        add("ann", 0);
        (1..=SESSIONS_MAX + 1).for_each(|number| add("bo", number));
        assert!(is_in("ann 0", later) && is_in(&format!("bo {}", SESSIONS_MAX + 1), later));
        assert_eq!(sessions.all().len(), 1 + SESSIONS_PER_USER_MAX);
        assert!(!is_in("ann 0", start + SESSION_LIFETIME), "the session expires");

        // When the total limit is reached, a session of the user with the most sessions is evicted.
        (1..SESSIONS_MAX - 1).for_each(|number| add(&format!("p{number}"), number));
        assert_eq!(sessions.all().len(), SESSIONS_MAX);
        assert!((1..SESSIONS_MAX - 1).all(|number| is_in(&format!("p{number} {number}"), later)));
        assert!(is_in("ann 0", later));
        sessions.end("ann 0");
        assert!(!is_in("ann 0", later));
    }
}
