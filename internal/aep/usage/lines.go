package usage

import "slices"

// bounds limit the lines of a day (R2303).
type bounds struct {
	lines     int
	nameBytes int // of one dimension
}

var (
	// fullBounds are the normal size limits of one day's totals. They fit 2,000 people with 10
	// projects and 5 models each, at two rows (lines) per combination, since tokens without a cost
	// get a separate row.
	fullBounds = bounds{lines: 1 << 18, nameBytes: 4 << 20}
	// smallBounds are those of a day that had to give up memory.
	smallBounds = bounds{lines: maxOutlineLines, nameBytes: maxOutlineNameBytes}
)

// What a line, a cell and a name take in a table, with its maps and spare capacity.
const (
	openLineBytes = 128
	openCellBytes = 48
	openNameBytes = 64
)

// cell is what a line has for one time.
type cell struct {
	slot slot
	Amounts
}

// line has the totals of one combination of names.
type line struct {
	key       lineKey
	inOutline int32 // the index of the outline's line that includes this one
	cells     []cell
}

// lineTable is the decoded form of a day that is being written. It has the day's lines (one for
// each combination of person, project, model and so on) in the order of their first use, and
// indexes to find them by name. Each change is also made to the day's outline, its short stored
// form, so that both have the same sum.
type lineTable struct {
	bounds  bounds
	lines   []line
	indexOf map[lineKey]int
	outline *openOutline

	names      []string // of all dimensions
	ids        [dimensions]map[string]uint32
	nameBytes  [dimensions]int
	cells      int
	extraCells int // the cells that have an hour and are not the first of their line
}

func newLineTable(b bounds) *lineTable {
	t := &lineTable{bounds: b, indexOf: map[lineKey]int{}, outline: newOpenOutline()}
	t.names = []string{overflowID: Overflow, emptyID: ""}
	for i := range t.ids {
		t.ids[i] = map[string]uint32{Overflow: overflowID, "": emptyID}
	}
	return t
}

// lineOf returns the index of the line of totals for a combination of names, and adds the line if
// it is new. Names and lines beyond the table's limits are counted under the placeholder name
// Overflow. Nothing is ever removed from the table, so the same names always lead to the same line,
// and a later reassignment of usage finds the amounts where they were added.
func (t *lineTable) lineOf(names Names) int {
	var key lineKey
	for i, name := range names {
		key[i] = t.idOf(i, name)
	}
	i, ok := t.indexOf[key]
	if !ok && len(t.lines) >= t.bounds.lines {
		key = lineKey{Currency: key[Currency]}
		i, ok = t.indexOf[key]
	}
	if !ok {
		i = len(t.lines)
		t.indexOf[key] = i
		t.lines = append(t.lines, line{key: key, inOutline: t.outline.lineOf(namesOf(t.names, key))})
	}
	return i
}

func (t *lineTable) idOf(dimension int, name string) uint32 {
	ids := t.ids[dimension]
	if id, ok := ids[name]; ok {
		return id
	}
	name = KeptName(name)
	if id, ok := ids[name]; ok {
		return id
	}
	tooLong := t.nameBytes[dimension]+len(name) > t.bounds.nameBytes
	tooMany := dimension == Currency && len(ids)-fixedIDs >= maxCurrencies
	if tooLong || tooMany {
		return overflowID
	}
	id := uint32(len(t.names))
	t.names = append(t.names, name)
	ids[name] = id
	t.nameBytes[dimension] += len(name)
	return id
}

// add adds to a line's cell for one time.
func (t *lineTable) add(i int, added cell) {
	l := &t.lines[i]
	t.outline.add(l.inOutline, added.Amounts)
	for j := len(l.cells) - 1; j >= 0; j-- { // nearly always the last
		if c := &l.cells[j]; c.slot == added.slot {
			c.Amounts = c.Plus(added.Amounts)
			return
		}
	}
	if len(l.cells) > 0 && added.slot.hour != anyHour {
		t.extraCells++
	}
	l.cells = append(l.cells, added)
	t.cells++
}

// take removes at most the wanted amounts from line i, and returns what it took from each cell
// (the line's usage in one hour). It is used when an agent's adapter begins to report a session
// that OpenTelemetry has reported so far, and the usage moves to the adapter's names. The
// OpenTelemetry session remembers the day of its usage but not the hour, so take begins with the
// latest cell: the adapter's first event usually follows soon after that usage.
func (t *lineTable) take(i int, wanted Amounts) (taken []cell) {
	for _, c := range slices.Backward(t.lines[i].cells) {
		part := wanted.atMost(c.positive())
		if part == (Amounts{}) {
			continue
		}
		t.add(i, cell{c.slot, part.Negated()})
		wanted = wanted.Plus(part.Negated())
		taken = append(taken, cell{c.slot, part})
	}
	return taken
}

// page returns the lines of a page, with only the names that they use.
func (t *lineTable) page(number int) (p page) {
	local := map[uint32]uint32{}
	lines := t.lines[number*pageLines : min((number+1)*pageLines, len(t.lines))]
	p.keys = make([]lineKey, 0, len(lines))
	p.cells = make([]pageCell, 0, len(lines))
	for i, l := range lines {
		for dimension, id := range l.key {
			if _, known := local[id]; !known {
				local[id] = uint32(len(p.names))
				p.names = append(p.names, t.names[id])
			}
			l.key[dimension] = local[id]
		}
		p.keys = append(p.keys, l.key)
		for _, c := range l.cells {
			p.cells = append(p.cells, pageCell{uint32(i), c})
		}
	}
	return p
}

// bytes estimates the table's memory.
func (t *lineTable) bytes() int64 {
	n := len(t.lines)*openLineBytes + t.cells*openCellBytes + len(t.names)*openNameBytes
	for _, bytes := range t.nameBytes {
		n += bytes
	}
	return int64(n)
}
