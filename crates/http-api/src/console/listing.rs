//! A table that the server filters, sorts and cuts into pages, by the parameters `q`, `sort`, `order` and `page`.

use std::cmp::Ordering;

use maud::{Html, html};

use super::paths;
use super::text::{counted, number};
use super::visit::PageRequest;

const ROWS_MAX: usize = 100;

type RowOrder<T> = fn(&T, &T) -> Ordering;

pub(super) struct ListColumn<T> {
    label: &'static str,
    is_number: bool,
    /// `None` if the table cannot be sorted by it.
    order: Option<RowOrder<T>>,
}

pub(super) struct Listing<'a, T> {
    visit: &'a PageRequest,
    columns: Vec<ListColumn<T>>,
    /// Those of this page.
    pub(super) rows: Vec<T>,
    /// Of all pages.
    count: usize,
    /// From 1.
    page: usize,
    sorted_by: usize,
    is_descending: bool,
}

impl<T> ListColumn<T> {
    pub(super) fn text(label: &'static str) -> Self {
        ListColumn {
            label,
            is_number: false,
            order: None,
        }
    }

    pub(super) fn number(label: &'static str) -> Self {
        ListColumn {
            label,
            is_number: true,
            order: None,
        }
    }

    pub(super) fn sorted(self, order: RowOrder<T>) -> Self {
        ListColumn {
            order: Some(order),
            ..self
        }
    }

    fn key(&self) -> String {
        self.label.to_ascii_lowercase()
    }
}

impl<'a, T> Listing<'a, T> {
    /// The filter looks into the texts that `searched` passes to its second argument, whatever their case.
    pub(super) fn new(
        visit: &'a PageRequest,
        columns: Vec<ListColumn<T>>,
        rows: impl IntoIterator<Item = T>,
        searched: impl Fn(&T, &dyn Fn(&str) -> bool) -> bool,
    ) -> Self {
        let mut rows = matching_rows(visit, rows, searched);
        let is_asked =
            |it: &ListColumn<T>| it.order.is_some() && it.key() == visit.query.get("sort");
        let sorted_by = columns.iter().position(is_asked).unwrap_or(0);
        let is_descending = visit.query.get("order") == "descending";
        if let Some(order) = columns[sorted_by].order {
            rows.sort_by(|a, b| {
                if is_descending {
                    order(b, a)
                } else {
                    order(a, b)
                }
            });
        }
        let count = rows.len();
        let page = page_number(visit.query.get("page"), count);
        let rows = rows
            .into_iter()
            .skip((page - 1) * ROWS_MAX)
            .take(ROWS_MAX)
            .collect();
        Listing {
            visit,
            columns,
            rows,
            count,
            page,
            sorted_by,
            is_descending,
        }
    }

    /// `filters` are further fields of the filter's form; `cells` makes those of a row.
    pub(super) fn render(&self, noun: &str, filters: Html, cells: impl Fn(&T) -> Html) -> Html {
        let (query, label) = (&self.visit.query, format!("Filter {noun}s"));
        let is_filter = |name: &str| ![paths::DONE, "sort", "order", "page"].contains(&name);
        let is_filtered = query
            .0
            .iter()
            .any(|(name, it)| is_filter(name) && !it.is_empty());
        html! {
            section.card {
                form.toolbar role="search" aria-label=(format!("List of {noun}s")) action=(self.visit.head.uri.path()) {
                    input type="search" name="q" value=(query.get("q")) placeholder=(label) aria-label=(label)
                        aria-keyshortcuts="/" autocomplete="off" spellcheck="false";
                    @for name in ["sort", "order"] {
                        @if query.has(name) { input type="hidden" name=(name) value=(query.get(name)); }
                    }
                    (filters)
                    button { "Filter" }
                    span.count { (counted(self.count, noun)) }
                }
                @if self.rows.is_empty() {
                    p.empty.muted {
                        @if is_filtered { "No " (noun) " matches the filter." } @else { "No " (noun) "s to show." }
                    }
                } @else {
                    .scrolls tabindex="0" role="region" aria-label={ (noun) "s" } {
                        table {
                            thead { tr { @for at in 0..self.columns.len() { (self.heading(at)) } } }
                            tbody { @for row in &self.rows { tr { (cells(row)) } } }
                        }
                    }
                }
                @if self.count > ROWS_MAX { (self.pager()) }
            }
        }
    }

    fn heading(&self, at: usize) -> Html {
        let column = &self.columns[at];
        let is_sorted = at == self.sorted_by && column.order.is_some();
        let direction = if self.is_descending {
            "descending"
        } else {
            "ascending"
        };
        // Of numbers, the largest are of interest.
        let turns = if is_sorted {
            !self.is_descending
        } else {
            column.is_number
        };
        let order = if turns { "descending" } else { "" };
        html! {
            th.number[column.is_number] scope="col" aria-sort=[is_sorted.then_some(direction)] {
                @if column.order.is_some() {
                    a href=(self.visit.link_with(&[("sort", &column.key()), ("order", order), ("page", "")])) {
                        (column.label)
                    }
                } @else if column.label.is_empty() { span.unseen { "Actions" } } @else { (column.label) }
            }
        }
    }

    fn pager(&self) -> Html {
        let link = |page: usize| self.visit.link_with(&[("page", &page.to_string())]);
        let before = (self.page - 1) * ROWS_MAX;
        let last = before + self.rows.len();
        html! {
            nav.pager aria-label="Pages" {
                span.muted { (number(before + 1)) "–" (number(last)) " of " (number(self.count)) }
                @if self.page > 1 { a.button.small rel="prev" href=(link(self.page - 1)) { "Previous" } }
                @if last < self.count { a.button.small rel="next" href=(link(self.page + 1)) { "Next" } }
            }
        }
    }
}

/// The rows that the filter leaves. A page that is sorted by figures needs the figures of all of them.
pub(super) fn matching_rows<T>(
    visit: &PageRequest,
    rows: impl IntoIterator<Item = T>,
    searched: impl Fn(&T, &dyn Fn(&str) -> bool) -> bool,
) -> Vec<T> {
    let wanted = visit.query.get("q").trim().to_lowercase();
    let fits = |text: &str| text.to_lowercase().contains(&wanted);
    rows.into_iter()
        .filter(|row| wanted.is_empty() || searched(row, &fits))
        .collect()
}

/// The existing page that is nearest to the requested one. An empty table has one page.
fn page_number(requested: &str, row_count: usize) -> usize {
    let page = requested.parse().unwrap_or(1);
    page.clamp(1, row_count.div_ceil(ROWS_MAX).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_page_parameter_selects_a_page_that_exists() {
        for (requested, row_count, expected) in [
            ("", 500, 1),
            ("0", 500, 1),
            ("-1", 500, 1),
            ("last", 500, 1),
            ("2", 0, 1),
            ("2", ROWS_MAX, 1),
            ("2", ROWS_MAX + 1, 2),
            ("99", 3 * ROWS_MAX, 3),
        ] {
            assert_eq!(page_number(requested, row_count), expected, "{requested}");
        }
    }
}
