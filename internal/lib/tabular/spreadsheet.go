package tabular

import (
	"regexp"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// formula matches what a spreadsheet would take for the start of a formula. That may also
// follow a comma or semicolon, which spreadsheets in some locales treat as the end of a cell.
var formula = regexp.MustCompile(`(^|[;,])([\pZ"]*[-+=@－＋＝＠])`)

// CSVCell returns a user's text as a cell that a spreadsheet shows and does not run (R2312).
func CSVCell(text string) string {
	return formula.ReplaceAllString(termsafe.Replace(text, '?'), "$1'$2")
}
