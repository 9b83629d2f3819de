package aep

import "slices"

// FieldLevel returns the lowest capture level at which a payload member of an
// event type may keep its content. It returns LevelFull and false if neither the
// type's schema nor Sluice (R4930) lists the member. A path joins member names with
// "." and steps into array elements with "[]". Prompts, labels and form values have
// LevelRedacted, although structural stand-ins are allowed below it. Any
// goroutine.
func FieldLevel(eventType, path string) (Level, bool) {
	if table := captureFields[eventType]; table != nil {
		if i, ok := slices.BinarySearch(table.paths, path); ok {
			return table.levels[i], true
		}
	}
	return LevelFull, false
}

// contentLevel returns the level for a value of capture-fields.json.
func contentLevel(annotation string) Level {
	switch annotation {
	case "metadata":
		return LevelMetadata
	case "full":
		return LevelFull
	}
	return LevelRedacted
}
