//! Chooses the API route for a change. A route that is specific to the kind of change is preferred, because nodes of
//! the first release lack the generic `POST /v1/changes`.

use crate::{CtlError, Result};
use gslb_api::{ChangeRequest, ROUTES};
use reqwest::Method;
use serde_json::Value;

/// Returns the method, path and fields of the request for a change. The fields are sent as query parameters for
/// `DELETE`, and as the body otherwise.
pub(crate) fn route(change: &ChangeRequest) -> Result<(Method, String, Value)> {
    let change =
        serde_json::to_value(change).map_err(|error| CtlError::Response(error.to_string()))?;
    let known = ROUTES.iter().find_map(|route| Some((route, change.get(route.json_name())?)));
    let specific = known.and_then(|(route, fields)| {
        let (mut path, mut fields) = (route.path.to_owned(), fields.clone());
        if let Some((head, rest)) = path.split_once('{')
            && let Some((field, tail)) = rest.split_once('}')
        {
            let name = match fields.as_object_mut()?.remove(field)? {
                // Use the generic route if the name contains a slash, which would split the name into two path
                // segments.
                Value::String(text) if text.contains('/') => return None,
                Value::String(text) => text,
                number => number.to_string(),
            };
            path = format!("{head}{name}{tail}");
        }
        Some((route.method.parse().ok()?, path, fields))
    });
    let generic = || (Method::POST, GENERIC_PATH.to_owned(), change);
    Ok(specific.filter(|(_, path, _)| path != GENERIC_PATH).unwrap_or_else(generic))
}

const GENERIC_PATH: &str = "/v1/changes";

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{ClearRequest, RouteWord, SiteRouteRequest, StopRequest, UnsignZoneRequest};
    use serde_json::json;

    #[test]
    fn change_uses_specific_route_unless_name_has_slash() {
        let stop = StopRequest { id: 3, ramp: true, reason: "x".into() };
        let stop = route(&ChangeRequest::StopDrill(stop)).unwrap();
        let fields = json!({ "ramp": true, "reason": "x" });
        assert_eq!(stop, (Method::POST, "/v1/drills/3/stop".to_owned(), fields));
        let clear = ClearRequest { target: "fra".into(), ..ClearRequest::default() };
        let clear = route(&ChangeRequest::Clear(clear)).unwrap();
        assert_eq!(
            clear,
            (Method::DELETE, "/v1/overrides/fra".to_owned(), json!({ "reason": "" }))
        );
        let at = |site: &str| {
            let (site, reason, lasts) = (site.to_owned(), String::new(), None);
            let route = RouteWord::Drain;
            let set = SiteRouteRequest { site, route, reason, lasts, override_safety: false };
            super::route(&ChangeRequest::SiteRoute(set)).unwrap()
        };
        assert_eq!(at("fra 1").1, "/v1/anycast/fra 1");
        let (method, path, whole) = at("fra/1");
        assert_eq!((method, path.as_str()), (Method::POST, GENERIC_PATH));
        assert_eq!(whole["site_route"]["site"], "fra/1");
        let unsign = UnsignZoneRequest { zone: "a.example".into(), reason: String::new() };
        let (_, path, whole) = route(&ChangeRequest::UnsignZone(unsign)).unwrap();
        assert_eq!(
            (path.as_str(), &whole["unsign_zone"]["zone"]),
            (GENERIC_PATH, &json!("a.example"))
        );
    }
}
