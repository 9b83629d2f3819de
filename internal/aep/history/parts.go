package history

import (
	"cmp"
	"slices"
)

const (
	maxPartBytes = 512 << 10
	// partOverhead covers the header and what s2 adds to incompressible data.
	partOverhead = headerBytes + 16
	// recordOverhead covers a record's kind, position and three lengths.
	recordOverhead = 21
)

func (r *Record) size() int { return recordOverhead + len(r.Fleet) + len(r.Session) + len(r.Text) }

// packBatch numbers the records and returns the groups for a log in the given
// state, transient ones first. There are none if the log takes no record.
func (p *packer) packBatch(h header, records []Record, state State) (parts []Group) {
	for i := range records {
		records[i].position = uint32(i)
	}
	limit := min(cmp.Or(state.MaxPartBytes, maxPartBytes), maxPartBytes) - partOverhead
	if state.CarriesTransient {
		parts = p.packParts(nil, h, records, true, limit)
	}
	return p.packParts(parts, h, records, false, limit)
}

// packParts appends the groups of either the transient records or the others.
func (p *packer) packParts(parts []Group, h header, records []Record, transient bool, limit int) []Group {
	flush := func() {
		if len(p.plain) > 0 {
			parts = append(parts, p.finish(h))
		}
	}
	for _, r := range records {
		if (r.Kind == KindTransient) != transient {
			continue
		}
		if len(p.plain)+r.size() > limit {
			flush()
		}
		// Every piece repeats the names. If they leave little room, the record
		// stays whole and the log may reject it.
		room := limit - (r.size() - len(r.Text))
		for len(r.Text) > room && room > limit/2 {
			head := r
			head.Text, head.piece = r.Text[:room], r.piece|hasNext
			p.add(&head)
			flush()
			r.Text, r.piece = r.Text[room:], hasPrevious
		}
		p.add(&r)
	}
	flush()
	return parts
}

// unpackBatch returns a batch's records in the order of their submission. It
// overwrites buf.
func unpackBatch(buf []Record, room []byte, parts [][]byte) (records []Record, err error) {
	records = buf[:0]
	for _, part := range parts {
		if records, err = appendUnpacked(records, room, part); err != nil {
			return nil, err
		}
		room = nil // the first part has it
	}
	if len(parts) > 1 {
		slices.SortStableFunc(records, func(a, b Record) int { return cmp.Compare(a.position, b.position) })
	}
	return joinPieces(records), nil
}

// unpacker unpacks one batch after another into the same memory. A start reads thousands,
// and would otherwise spend much of its time on collecting them. The zero value is ready.
type unpacker struct {
	records []Record
	texts   []byte
}

// unpack is unpackBatch. The records and their texts are borrowed until the next call.
func (u *unpacker) unpack(parts [][]byte) (records []Record, err error) {
	if u.texts == nil {
		u.texts = make([]byte, maxBatchBytes) // a larger batch gets its own
	}
	u.records, err = unpackBatch(u.records, u.texts, parts)
	return u.records, err
}

// joinPieces reassembles split records, and drops those that lost a piece to
// expiry or deletion.
func joinPieces(records []Record) []Record {
	whole := records[:0]
	var open Record
	for _, r := range records {
		if r.piece&hasPrevious != 0 {
			if open.piece&hasNext == 0 || open.position != r.position {
				continue
			}
			r.Text, r.piece = append(open.Text, r.Text...), r.piece&hasNext
		}
		open = r
		if r.piece == 0 {
			whole = append(whole, r)
		}
	}
	clear(records[len(whole):])
	return whole
}
