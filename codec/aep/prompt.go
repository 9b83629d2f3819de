package aep

import (
	"encoding/json"
	"math"
	"unicode/utf8"
)

// Prompt is the prompt of an attention.requested, split around what the reader
// is asked to approve. Sluice's adapter adds the place to the payload:
//
//	"command": {"start": 29, "end": 41, "incomplete": true}
//
// The offsets count Unicode code points of "prompt" as it is sent, from 0, and
// end is exclusive. "incomplete" is absent if it is false.
type Prompt struct {
	Before  string // the tool's name; the whole prompt if it has no command
	Command string // a command, or another tool's paths or arguments; may have several lines
	After   string // the model's own description, which proves nothing

	// Incomplete reports that the call may do more than Command shows: it is
	// cut, or a hidden secret contains shell syntax.
	Incomplete bool
}

// ReadPrompt splits the prompt in the decoded payload of any event. If the
// offsets are absent or do not fit the prompt, all of it is in Before. Any
// goroutine.
func ReadPrompt(data map[string]any) Prompt {
	text, _ := data["prompt"].(string)
	place, _ := data["command"].(map[string]any)
	p := Prompt{Before: text, Incomplete: place["incomplete"] == true}
	start, end := byteOffset(text, place["start"]), byteOffset(text, place["end"])
	if 0 <= start && start < end {
		p.Before, p.Command, p.After = text[:start], text[start:end], text[end:]
	}
	return p
}

// String returns the whole prompt.
func (p Prompt) String() string { return p.Before + p.Command + p.After }

// Put sets the members of data that ReadPrompt reads.
func (p Prompt) Put(data map[string]any) {
	data["prompt"] = p.String()
	delete(data, "command")
	if p.Command == "" && !p.Incomplete {
		return
	}
	start := utf8.RuneCountInString(p.Before)
	place := map[string]any{"start": start, "end": start + utf8.RuneCountInString(p.Command)}
	if p.Incomplete {
		place["incomplete"] = true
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
