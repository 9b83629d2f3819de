package usage

import (
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// The bounds of a sheet (R2303).
const (
	maxNameBytes  = 128
	maxNamesBytes = 8 << 10 // of one dimension
	maxCurrencies = 8
	maxLines      = 2048
)

// The ids of the names that every dimension has.
const (
	otherID = iota
	emptyID
	fixedIDs
)

// sheet has the totals of one fleet on one day.
type sheet struct {
	written Stamp // the latest event that it has counted
	names   [dimensions][]string
	lines   []line
}

type line struct {
	key lineKey
	Amounts
}

// lineKey has an index into the sheet's names for each dimension.
type lineKey [dimensions]uint32

func (s *sheet) pack() []byte { return fields.Write(history.CheckpointVersion, s.describe) }

// unpack returns an empty sheet for nil.
func unpack(data []byte) (s sheet, err error) {
	if data != nil {
		err = fields.Read(data, history.CheckpointVersion, s.describe)
		return s, err
	}
	for i := range s.names {
		s.names[i] = []string{otherID: Other, emptyID: ""}
	}
	return s, nil
}

// describe is the stored format.
func (s *sheet) describe(c *fields.Codec) {
	fields.Number(c, &s.written.Batch)
	fields.Number(c, &s.written.Index)
	fields.Number(c, &s.written.Millis)
	for i := range s.names {
		fields.List(c, &s.names[i], fields.Text)
		c.Require(len(s.names[i]) >= fixedIDs)
	}
	fields.List(c, &s.lines, func(c *fields.Codec, l *line) {
		for i := range l.key {
			fields.Number(c, &l.key[i])
			c.Require(int(l.key[i]) < len(s.names[i]))
		}
		l.Amounts.Describe(c)
	})
}

// Describe passes the amounts in their stored order.
func (a *Amounts) Describe(c *fields.Codec) {
	for _, n := range []*int64{&a.Input, &a.Output, &a.Priced, &a.Cost} {
		fields.Number(c, n)
		c.Require(-maxAmount <= *n && *n <= maxAmount)
	}
}

func (s *sheet) namesOf(key lineKey) (names Names) {
	for i, id := range key {
		names[i] = s.names[i][id]
	}
	return names
}

// openSheet is a sheet with the indexes that adding needs. A name or a line that has found
// no room never finds any, so taking an amount back reaches the line that got it.
type openSheet struct {
	sheet
	ids     [dimensions]map[string]uint32
	bytes   [dimensions]int
	indexOf map[lineKey]int
}

func open(s sheet) *openSheet {
	o := &openSheet{sheet: s, indexOf: make(map[lineKey]int, len(s.lines))}
	for i, names := range s.names {
		o.ids[i] = make(map[string]uint32, len(names))
		for id, name := range names {
			o.ids[i][name] = uint32(id)
			o.bytes[i] += len(name)
		}
	}
	for i, l := range s.lines {
		o.indexOf[l.key] = i
	}
	return o
}

func (o *openSheet) add(names Names, amounts Amounts) {
	if amounts == (Amounts{}) {
		return
	}
	var key lineKey
	for i, name := range names {
		key[i] = o.idOf(i, name)
	}
	i, ok := o.indexOf[key]
	if !ok && len(o.lines) >= maxLines {
		key = lineKey{Currency: key[Currency]}
		i, ok = o.indexOf[key]
	}
	if !ok {
		i = len(o.lines)
		o.indexOf[key] = i
		o.lines = append(o.lines, line{key: key})
	}
	o.lines[i].Amounts = o.lines[i].Plus(amounts)
}

func (o *openSheet) idOf(dimension int, name string) uint32 {
	if id, ok := o.ids[dimension][name]; ok {
		return id
	}
	name = KeptName(name)
	if id, ok := o.ids[dimension][name]; ok {
		return id
	}
	id := len(o.names[dimension])
	if o.bytes[dimension]+len(name) > maxNamesBytes || dimension == Currency && id-fixedIDs >= maxCurrencies {
		return otherID
	}
	o.names[dimension] = append(o.names[dimension], name)
	o.ids[dimension][name] = uint32(id)
	o.bytes[dimension] += len(name)
	return uint32(id)
}

// KeptName returns a copy of a name as totals have it: valid UTF-8 of bounded size.
func KeptName(name string) string {
	return strings.Clone(termsafe.Truncate(strings.ToValidUTF8(name, "?"), maxNameBytes, ""))
}
