//! Formats rows as a table.

use unicode_width::UnicodeWidthStr;

use crate::escape::escaped;

/// A longer cell is cut. `--json` prints it in full.
const CELL_CHARACTERS_MAX: usize = 1000;

/// Lines of cells, each column as wide as its widest cell. A column whose head begins with `>` is aligned to the
/// right, the others to the left. Widths are in columns of a terminal, where a character can take none, one or two.
/// Clients choose many of the names in cells, so all cells are escaped and shortened.
pub(crate) fn lines(heads: &[&str], rows: &[Vec<String>]) -> Vec<String> {
    let rows = rows
        .iter()
        .map(|row| row.iter().map(|cell| shown(cell)).collect());
    let rows: &Vec<Vec<String>> = &rows.collect();
    let names: Vec<String> = heads
        .iter()
        .map(|head| head.trim_start_matches('>').to_owned())
        .collect();
    let width = |column: usize| {
        let cells = std::iter::once(&names)
            .chain(rows)
            .filter_map(|row| row.get(column));
        cells.map(|cell| cell.width()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..heads.len()).map(width).collect();
    let line = |cells: &Vec<String>| {
        let padded: Vec<String> = heads
            .iter()
            .zip(cells)
            .zip(&widths)
            .map(|((head, cell), &width)| {
                let padding = " ".repeat(width - cell.width());
                if head.starts_with('>') {
                    format!("{padding}{cell}")
                } else {
                    format!("{cell}{padding}")
                }
            })
            .collect();
        padded.join("  ").trim_end().to_owned()
    };
    std::iter::once(&names).chain(rows).map(line).collect()
}

fn shown(cell: &str) -> String {
    let mut shown = escaped(cell);
    if let Some((end, _)) = shown.char_indices().nth(CELL_CHARACTERS_MAX) {
        shown.replace_range(end.., "…");
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_can_neither_change_the_terminal_nor_widen_a_column_without_bound() {
        let rows = ["a\u{1b}[31m\nb\u{202e}".to_owned(), "\u{1}".repeat(14_000)].map(|it| vec![it]);
        let lines = lines(&["GROUP"], &rows);
        assert_eq!(lines[1], "a\\u{1b}[31m\\u{a}b\\u{202e}");
        assert_eq!(lines[2].chars().count(), CELL_CHARACTERS_MAX + 1);
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [
            vec!["1".to_owned(), "long".to_owned()],
            vec!["1000".to_owned(), "x".to_owned()],
        ];
        assert_eq!(
            lines(&[">N", "NAME"], &rows),
            ["   N  NAME", "   1  long", "1000  x"]
        );
    }

    #[test]
    fn cells_are_padded_by_their_width_on_a_terminal() {
        let rows =
            [["注文処理", "五"], ["cafe\u{301}", "12"]].map(|row| row.map(str::to_owned).to_vec());
        assert_eq!(
            lines(&["GROUP", ">LAG"], &rows),
            ["GROUP     LAG", "注文処理   五", "cafe\u{301}       12"]
        );
    }
}
