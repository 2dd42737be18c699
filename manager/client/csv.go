package client

import (
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
)

// WriteCSV writes rows for a spreadsheet. It disables formulas, in place.
func WriteCSV(w io.Writer, rows [][]string) error {
	for _, row := range rows {
		for i := range row {
			row[i] = formula.ReplaceAllString(row[i], "$1'$2")
		}
	}
	_, err := io.WriteString(w, "\ufeff") // Excel reads UTF-8 only after a byte order mark
	if err == nil {
		err = csv.NewWriter(w).WriteAll(rows)
	}
	if err != nil {
		return fmt.Errorf("writing a table: %w", err)
	}
	return nil
}

// formula matches the start of a formula, which could send the table's contents elsewhere. Depending on its locale, a
// spreadsheet starts a cell after a semicolon, tab or line break even inside quotes.
var formula = regexp.MustCompile(`((?:^|[;\t\r\n])[\p{Z}\p{C}"]*)([-=+@－＝＋＠])`)
