//! The pages of the console, and a check that the list has one for each route.

use gslb_tests::tree;
use std::fs::read_to_string;

/// One page for each route that shows the cluster's state, except for the undo page, whose path has a revision.
pub(super) const PAGES: [&str; 18] = [
    "/",
    "/apps",
    "/apps/shop",
    "/regions",
    "/regions/iad",
    "/names",
    "/names/www.shop.example",
    "/pools/web",
    "/policies/nearest",
    "/zones",
    "/zones/shop.example",
    "/explain?name=www.shop.example&client=10.60.0.1",
    "/change?region=sin&action=drain",
    "/drills",
    "/drills/1",
    "/nodes",
    "/paths",
    "/audit",
];

/// Returns the routes of the console's router that have a handler for `method`, which is `get` or `post`.
pub(super) fn routes(method: &str) -> Vec<String> {
    let source =
        read_to_string(tree::root().join("gslb-node/gslbctl/src/console/serve.rs")).unwrap();
    let (pages, _assets) = source.split_once("fn assets").unwrap();
    let lines = pages.lines().filter(|line| line.contains(&format!("{method}(")));
    let paths = lines.filter_map(|line| line.split_once(".route(\"")?.1.split('"').next());
    paths.map(str::to_owned).collect()
}

#[test]
fn every_route_has_a_page() {
    let is_listed = |route: &String| {
        let mut paths = PAGES.iter().filter_map(|page| page.split('?').next());
        paths.any(|path| {
            route.split_once('{').map_or(path == route, |(start, _)| path.starts_with(start))
        })
    };
    let others = Vec::from_iter(routes("get").into_iter().filter(|route| !is_listed(route)));
    let expected = ["/enter", "/undo/{revision}", "/runbooks/{name}"];
    assert_eq!(others, expected, "add the new page to PAGES");
}
