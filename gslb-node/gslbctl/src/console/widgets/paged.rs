//! Divides a long list into pages. The page number is a URL parameter, and `pager.html` renders the links.

use crate::console::filter::{Filter, encode_query};
use crate::print::count;

const ROWS_PER_PAGE: usize = 25;

pub(in crate::console) struct Paged<T> {
    /// The rows of the current page.
    pub(in crate::console) rows: Vec<T>,
    /// The position of the rows in the list, such as `26 to 50 of 3,000`.
    pub(in crate::console) range: String,
    /// The relative URLs of the adjacent pages.
    pub(in crate::console) previous: Option<String>,
    pub(in crate::console) next: Option<String>,
}

impl<T> Paged<T> {
    /// Selects the page that the URL parameter `parameter` names, or the nearest page that exists.
    pub(in crate::console) fn new(
        all: impl IntoIterator<Item = T>,
        parameter: &str,
        filter: &Filter,
    ) -> Self {
        let all = Vec::from_iter(all);
        let parameters = filter.other_parameters.iter().map(|(name, value)| (&**name, &**value));
        let requested = parameters.clone().find(|(name, _)| *name == parameter);
        let (total, last) = (all.len(), all.len().div_ceil(ROWS_PER_PAGE).max(1));
        let page =
            requested.and_then(|(_, value)| value.parse().ok()).unwrap_or(1_usize).clamp(1, last);
        let link = |page: usize| {
            let page = page.to_string();
            let mut kept: Vec<(&str, &str)> =
                parameters.clone().filter(|(name, _)| *name != parameter).collect();
            kept.push((parameter, &page));
            format!("?{}{}", encode_query(kept), filter.and_query())
        };
        let skipped = (page - 1) * ROWS_PER_PAGE;
        let rows: Vec<T> = all.into_iter().skip(skipped).take(ROWS_PER_PAGE).collect();
        Self {
            range: format!(
                "{} to {} of {}",
                count(skipped + 1),
                count(skipped + rows.len()),
                count(total)
            ),
            rows,
            previous: (page > 1).then(|| link(page - 1)),
            next: (page < last).then(|| link(page + 1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paged(rows: usize, page: &str) -> Paged<usize> {
        let mut filter = Filter::new("a&b");
        filter.other_parameters = vec![("page".into(), page.into()), ("other".into(), "3".into())];
        Paged::new(0..rows, "page", &filter)
    }

    #[test]
    fn second_page_starts_after_the_limit_and_links_keep_the_parameters() {
        assert_eq!(paged(ROWS_PER_PAGE, "1").next, None);
        assert_eq!(paged(ROWS_PER_PAGE + 1, "1").next.unwrap(), "?other=3&page=2&q=a%26b");
        assert_eq!(paged(ROWS_PER_PAGE + 1, "2").rows, [ROWS_PER_PAGE]);
    }

    #[test]
    fn invalid_page_number_selects_an_existing_page() {
        let ranges = ["0", "x", "9"].map(|page| paged(26, page).range);
        assert_eq!(ranges, ["1 to 25 of 26", "1 to 25 of 26", "26 to 26 of 26"]);
        assert!(paged(0, "2").rows.is_empty());
    }
}
