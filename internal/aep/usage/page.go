package usage

import (
	"bytes"

	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// formatVersion is the version of the format in which pages, receipts and the items of a
// cluster's bucket are stored. Later releases must go on reading it: once retention has removed
// the events, these items cannot be rebuilt.
const formatVersion = 1

// pageLines is how many rows of a day's totals are stored together as one page; the day's last page
// may have fewer. A save rewrites only the pages that have changed. With names of usual length, a
// page takes 20 to 60 KiB.
const pageLines = 1024

// page is the stored form of up to pageLines consecutive rows (lines) of a day's totals. Each row
// has the hourly usage of one combination of person, project, model and so on. A page includes
// those names, so it can be decoded without the day's other pages.
type page struct {
	// The day's metadata when the page was last encoded.
	dayMeta

	names []string
	keys  []lineKey // with indexes into names
	cells []pageCell
}

// pageCell is what one line has for one time.
type pageCell struct {
	line uint32 // an index into keys
	cell
}

func (p *page) pack() []byte { return trimmed(fields.Write(formatVersion, p.describe)) }

func unpackPage(data []byte) (p page, err error) {
	err = fields.Read(data, formatVersion, p.describe)
	return p, err
}

// describe reads or writes the stored format. The day's version is not stored, because it can
// be computed from the cells.
func (p *page) describe(c *fields.Codec) {
	p.written.describe(c)
	fields.Number(c, &p.coarse)
	fields.Number(c, &p.detail)
	c.Require(p.coarse >= 0 && p.detail <= largestLines)
	fields.List(c, &p.names, fields.Text)
	fields.List(c, &p.keys, func(c *fields.Codec, key *lineKey) {
		for i := range key {
			fields.Number(c, &key[i])
			c.Require(int(key[i]) < len(p.names))
		}
	})
	fields.List(c, &p.cells, func(c *fields.Codec, cell *pageCell) {
		fields.Number(c, &cell.line)
		fields.Number(c, &cell.slot.daysEarlier)
		fields.Number(c, &cell.slot.hour)
		c.Require(int(cell.line) < len(p.keys) && cell.slot.daysEarlier <= maxLateDays && cell.slot.hour <= anyHour)
		cell.Amounts.Describe(c)
	})
}

// each visits the page's cells in the order of their lines.
func (p *page) each(visit func(Names, cell)) {
	for _, c := range p.cells {
		visit(namesOf(p.names, p.keys[c.line]), c.cell)
	}
}

func namesOf(table []string, key lineKey) (names Names) {
	for i, id := range key {
		names[i] = table[id]
	}
	return names
}

// trimmed returns data without spare capacity, because it may be kept for a year. The result's
// capacity is what the allocator has really taken.
func trimmed(data []byte) []byte { return bytes.Clone(data) }
