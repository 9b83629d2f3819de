package devicestore

// garbageTables is the part of format version 2 for unused chunks.
const garbageTables = ``

// noteReplaced is called before r overwrites the stored row old.
func (t *tx) noteReplaced(_ Row, _ *Row) error { return nil }
