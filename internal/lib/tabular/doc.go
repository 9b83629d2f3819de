// Package tabular aligns a table's cells by their width on the screen, which
// text/tabwriter miscounts for wide characters. It also keeps a user's text
// from running as a formula in a spreadsheet.
package tabular
