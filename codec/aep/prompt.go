package aep

import (
	"encoding/json"
	"math"
	"strings"
	"unicode/utf8"
)

// Prompt is the prompt of an attention.requested, split around what the reader
// is asked to approve. Sluice's adapter adds the place to the payload:
//
//	"command": {"start": 29, "end": 41, "incomplete": true}
//
// The offsets count Unicode code points of "prompt" as it is sent, from 0, and
// end is exclusive. "incomplete" is absent if it is false. For a plan, "command"
// also has "format": "markdown". The question of an edit has one of these:
//
//	"diff": {"start": 43, "end": 97}
//	"diff": {"withheld": true}
//
// A diff is the end of the prompt, and follows a blank line.
type Prompt struct {
	Before  string // the tool's name; the whole prompt if it has no command
	Command string // a command, or another tool's paths or arguments; may have several lines
	After   string // the model's own description, which proves nothing

	// Incomplete reports that the call may do more than Command and Diff show:
	// one is cut, or hides text that matters.
	Incomplete bool

	Format       string // FormatMarkdown if Command is a document
	Diff         string // an edit's change, as a unified diff or as Codex's patch
	DiffWithheld bool   // the capture level keeps an edit's change back
}

// FormatMarkdown is the Format of a plan.
const FormatMarkdown = "markdown"

const beforeDiff = "\n\n"

// ReadPrompt splits the prompt in the decoded payload of any event. If the
// offsets are absent or do not fit the prompt, all of it is in Before. Any
// goroutine.
func ReadPrompt(data map[string]any) Prompt {
	text, _ := data["prompt"].(string)
	place, _ := data["command"].(map[string]any)
	diff, _ := data["diff"].(map[string]any)
	p := Prompt{Incomplete: place["incomplete"] == true, DiffWithheld: diff["withheld"] == true}
	start, end := byteOffset(text, place["start"]), byteOffset(text, place["end"])

	diffStart := byteOffset(text, diff["start"])
	if 0 <= diffStart && diffStart < len(text) && byteOffset(text, diff["end"]) == len(text) {
		rest, found := strings.CutSuffix(text[:diffStart], beforeDiff)
		if found && end <= len(rest) {
			p.Diff = text[diffStart:]
			p.DiffWithheld = false
			text = rest
		}
	}

	p.Before = text
	if 0 <= start && start < end {
		p.Before = text[:start]
		p.Command = text[start:end]
		p.After = text[end:]
		p.Format, _ = place["format"].(string)
	}
	return p
}

// String returns the whole prompt.
func (p Prompt) String() string {
	if p.Diff == "" {
		return p.Before + p.Command + p.After
	}
	return p.Before + p.Command + p.After + beforeDiff + p.Diff
}

// Put sets the members of data that ReadPrompt reads.
func (p Prompt) Put(data map[string]any) {
	text := p.String()
	data["prompt"] = text
	delete(data, "command")
	delete(data, "diff")
	switch {
	case p.Diff != "":
		end := utf8.RuneCountInString(text)
		data["diff"] = map[string]any{"start": end - utf8.RuneCountInString(p.Diff), "end": end}
	case p.DiffWithheld:
		data["diff"] = map[string]any{"withheld": true}
	}
	if p.Command == "" && !p.Incomplete {
		return
	}
	start := utf8.RuneCountInString(p.Before)
	place := map[string]any{"start": start, "end": start + utf8.RuneCountInString(p.Command)}
	if p.Incomplete {
		place["incomplete"] = true
	}
	if p.Format != "" {
		place["format"] = p.Format
	}
	data["command"] = place
}

// byteOffset returns where the code point with the given number starts, or -1.
func byteOffset(text string, number any) int {
	n := math.NaN()
	switch v := number.(type) {
	case int:
		n = float64(v)
	case float64:
		n = v
	case json.Number:
		if f, err := v.Float64(); err == nil {
			n = f
		}
	}
	for i := range text {
		if n == 0 {
			return i
		}
		n--
	}
	if n == 0 {
		return len(text)
	}
	return -1
}
