package cmdline

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	// helpIndent is the library's indentation of a section.
	helpIndent = "   "
	// minTextColumns is the narrowest second column of a table. With less room,
	// the text goes below its term.
	minTextColumns = 44
)

var (
	// tableRow matches a term and the gap before its text.
	tableRow = regexp.MustCompile(`^ +\S+( \S+)*  +`)
	// shellLine matches a command, even if it is aligned like a table.
	shellLine = regexp.MustCompile(`^ +(\w+=\S* )*(sluice|curl) |  # `)
)

// WrapHelp fits the library's help text to width columns. It refills paragraphs
// and tables. Other indented lines are examples, which stay whole so that they
// can be copied. Words are never split.
func WrapHelp(text string, width int) string {
	var out []string
	for lines := strings.Split(text, "\n"); len(lines) > 0; {
		head, ok := blockHead(lines[0])
		n := 1
		for ok && n < len(lines) && continues(lines[n], head) {
			n++
		}
		if ok {
			out = append(out, wrapBlock(head, strings.Join(lines[:n], " ")[len(head):], width)...)
		} else {
			out = append(out, lines[0])
		}
		lines = lines[n:]
	}
	return strings.Join(out, "\n")
}

// blockHead returns what precedes the text of a table row or a paragraph, and
// reports whether line starts one.
func blockHead(line string) (string, bool) {
	if head := tableRow.FindString(line); head != "" {
		return head, !shellLine.MatchString(line)
	}
	if bullet := indentOf(line) + "- "; strings.HasPrefix(line, bullet) {
		return bullet, true
	}
	return helpIndent, indentOf(line) == helpIndent && line != helpIndent
}

// continues reports whether line is more text of the block that head starts.
func continues(line, head string) bool {
	own, _ := blockHead(line)
	return own == helpIndent && len(line) > len(head) && len(indentOf(line)) == len(head)
}

func indentOf(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " "))] }

// wrapBlock fills lines with text, beside head if there is room, else below it.
func wrapBlock(head, text string, width int) (lines []string) {
	if below := indentOf(head) + "    "; width-len(head) < minTextColumns && len(head) > len(below) {
		lines, head = []string{strings.TrimRight(head, " ")}, below
	}
	return append(lines, fill(head, text, width)...)
}

// Hang wraps text that starts at a column, and indents its further lines to
// that column. Words are never split. A width of 0 leaves text as it is.
func Hang(text string, column, width int) string {
	if width <= 0 {
		return text
	}
	return strings.Join(fill(strings.Repeat(" ", column), text, width), "\n")[column:]
}

// fill breaks text into lines that start beside head.
func fill(head, text string, width int) (lines []string) {
	line := head
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case utf8.RuneCountInString(line+word) < width:
			line += " "
		default:
			lines, line = append(lines, line), strings.Repeat(" ", len(head))
		}
		line += word
	}
	return append(lines, line)
}
