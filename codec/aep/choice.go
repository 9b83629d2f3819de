package aep

import (
	"strings"
	"unicode/utf8"
)

// Choice is the label of a choice in a form, split before its preview: the code or
// mock-up that the tool's dialog shows with it. Another relay may take an unknown member
// for metadata, so a preview is the end of the label, after a blank line. Sluice's adapter
// adds one of these to the choice (R3061):
//
//	"preview": {"start": 12, "end": 97}
//	"preview": {"withheld": true}
//
// The offsets count code points, as those of a [Prompt] do.
type Choice struct {
	Label           string
	Preview         string
	PreviewWithheld bool // the choice has a preview that this reader does not get
}

const beforePreview = "\n\n"

// ReadChoice splits the label of a decoded choice. If the offsets do not fit, as after
// a ceiling has replaced the label, the preview counts as withheld. Any goroutine.
func ReadChoice(choice map[string]any) Choice {
	text, _ := choice["label"].(string)
	place, hasPreview := choice["preview"].(map[string]any)
	start := byteOffset(text, place["start"])
	if 0 <= start && start < len(text) && byteOffset(text, place["end"]) == len(text) {
		if label, found := strings.CutSuffix(text[:start], beforePreview); found {
			return Choice{Label: label, Preview: text[start:]}
		}
	}
	return Choice{Label: text, PreviewWithheld: hasPreview}
}

// Put sets the members of choice that ReadChoice reads.
func (c Choice) Put(choice map[string]any) {
	choice["label"] = c.Label
	delete(choice, "preview")
	switch {
	case c.Preview != "":
		start := utf8.RuneCountInString(c.Label + beforePreview)
		choice["label"] = c.Label + beforePreview + c.Preview
		choice["preview"] = map[string]any{"start": start, "end": start + utf8.RuneCountInString(c.Preview)}
	case c.PreviewWithheld:
		choice["preview"] = map[string]any{"withheld": true}
	}
}
