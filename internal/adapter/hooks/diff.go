package hooks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// maxComparedBytes bounds the texts that are searched for common lines. No
// question has room for longer ones.
const maxComparedBytes = 256 << 10

// replacementKeys are the tools' names for a text and for what replaces it.
var replacementKeys = [][2]string{{"old_string", "new_string"}, {"old_str", "new_str"}, {"oldString", "newString"}, {"oldText", "newText"}}

// diffOfCall returns the change that a call's arguments describe, or "". It reads
// no file, so a hunk has no line numbers. It has all lines of the call, which also
// lets redaction see what they belong to.
func diffOfCall(tool string, input payload) string {
	if !writesFile(tool, input) {
		return ""
	}
	var d diff
	for _, edit := range append([]payload{input}, member[[]payload](input, "edits")...) {
		for _, keys := range replacementKeys {
			if edit[keys[0]] != nil || edit[keys[1]] != nil {
				d.hunk(placesOf(edit), edit.text(keys[0]), edit.text(keys[1]))
			}
		}
	}
	for _, key := range []string{"content", "file_text"} {
		switch text := member[*string](input, key); {
		case text == nil:
		case tool == "Write" || tool == "write_file":
			d.hunk("the whole file", "", *text)
		default:
			d.hunk(key, "", *text)
		}
	}
	if slices.Contains(targets["notebook_path"], tool) {
		d.cell(input)
	}
	return d.text()
}

// placesOf says where an edit applies, if that may be more than one place.
func placesOf(edit payload) string {
	if member[bool](edit, "replace_all") || member[bool](edit, "replaceAll") || member[bool](edit, "allow_multiple") ||
		member[int](edit, "expected_replacements") > 1 {
		return "every occurrence"
	}
	return ""
}

// diffOfPatch returns the lines of a Codex patch, or of a tool's own unified diff.
// A line without a mark becomes context.
func diffOfPatch(patch string) string {
	var d diff
	for line := range strings.Lines(strings.TrimLeft(patch, "\n")) {
		if strings.ContainsAny(line[:1], "+- ") || strings.HasPrefix(line, "@@") || strings.HasPrefix(line, "***") {
			d.lines("", line)
		} else {
			d.lines(" ", line)
		}
	}
	return d.text()
}

// hunksOf returns a tool's own unified diff without the header, which repeats the path.
func hunksOf(unified string) string {
	if i := strings.Index("\n"+unified, "\n@@"); i >= 0 {
		return diffOfPatch(unified[i:])
	}
	return ""
}

type diff struct{ out strings.Builder }

func (d *diff) text() string { return strings.TrimSuffix(d.out.String(), "\n") }

func (d *diff) cell(input payload) {
	cell, source := fmt.Sprintf("cell %q", input.name("cell_id")), input.text("new_source")
	switch mode := cmp.Or(input.text("edit_mode"), "replace"); {
	case mode == "delete":
		d.hunk("delete "+cell, "", "")
	case mode == "insert" && input.text("cell_id") == "":
		d.hunk("a new first cell", "", source)
	case mode == "insert":
		d.hunk("a new cell after "+cell, "", source)
	default:
		d.hunk("all of "+cell, "", source)
	}
}

func (d *diff) hunk(place, before, after string) {
	if place == "" {
		d.out.WriteString("@@\n")
	} else {
		d.out.WriteString("@@ " + place + " @@\n")
	}
	if before == "" || after == "" || len(before)+len(after) > maxComparedBytes {
		d.lines("-", before)
		d.lines("+", after)
		return
	}
	if !strings.HasSuffix(before, "\n") || !strings.HasSuffix(after, "\n") {
		before += "\n"
		after += "\n"
	}
	done := 0
	for _, edit := range udiff.Lines(before, after) {
		d.lines(" ", before[done:edit.Start])
		d.lines("-", before[edit.Start:edit.End])
		d.lines("+", edit.New)
		done = edit.End
	}
	d.lines(" ", before[done:])
}

func (d *diff) lines(mark, text string) {
	for line := range strings.Lines(text) {
		d.out.WriteString(mark)
		d.out.WriteString(strings.TrimSuffix(line, "\n"))
		d.out.WriteByte('\n')
	}
}
