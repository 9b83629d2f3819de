package redact

import (
	"encoding/json"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// previewPlaceBytes is enough for a preview's offsets and the blank line before it.
	previewPlaceBytes = 48
	// minPreviewBytes is the least room in which a part of a preview is worth showing.
	minPreviewBytes = 64
)

// preview is an element of a form's "previews"; see Event.Data.
type preview struct {
	Field, Choice int
	Text          string
}

// previews moves a form's previews into the labels of their choices (R3061). Each is
// redacted apart from its label, so that neither can hide or displace the other.
func (rd *reducer) previews(out map[string]any) {
	delete(out, "previews")
	var all []preview
	if json.Unmarshal(encode(rd.Data["previews"]), &all) != nil {
		return
	}
	// They share the room equally. The short ones go first, and leave the rest to the others.
	slices.SortStableFunc(all, func(a, b preview) int { return len(a.Text) - len(b.Text) })
	room := min(maxDocumentBytes, maxQuestionBytes-jsonBytes(out)-len(all)*previewPlaceBytes)
	r, _ := rd.textRules()
	for i, p := range all {
		members := objectAt(objectAt(out["fields"], p.Field)["choices"], p.Choice)
		if members == nil { // the form is cut before it
			continue
		}
		c := aep.ReadChoice(members)
		if share := room / (len(all) - i); rd.level >= aep.LevelRedacted && share >= minPreviewBytes {
			c.Preview, _ = fitJSON(r.text(p.Text, share, command), share)
			room -= jsonBytes(c.Preview)
		}
		c.PreviewWithheld = c.Preview == ""
		c.Put(members)
	}
}

// objectAt returns an element of a list if it is an object, and otherwise nil.
func objectAt(list any, i int) map[string]any {
	elements, _ := list.([]any)
	if i < 0 || i >= len(elements) {
		return nil
	}
	object, _ := elements[i].(map[string]any)
	return object
}
