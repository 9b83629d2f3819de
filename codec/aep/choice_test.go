package aep

import "testing"

// Covers R3061: whatever the offsets are, a reader loses no part of the label.
func FuzzReadChoice(f *testing.F) {
	f.Add("é\n\nb😀", 3, 5)
	f.Add("a\n\nbc", 3, 4)
	f.Add("1", 3, 5)
	f.Fuzz(func(t *testing.T, label string, start, end int) {
		c := ReadChoice(map[string]any{"label": label, "preview": map[string]any{"start": start, "end": end}})
		again := map[string]any{}
		c.Put(again)
		if again["label"] != label || ReadChoice(again) != c || c.PreviewWithheld != (c.Preview == "") {
			t.Errorf("%+v is written as %v", c, again)
		}
	})
}
