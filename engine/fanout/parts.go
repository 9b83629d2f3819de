package fanout

import "slices"

// SendParts is Output.Send for one frame that consists of head, body and tail. It is for a large
// body that many frames have in common. body is shared from now on and must not change; head and
// tail are borrowed until return. So is joined, which is empty or else has all three in one, and
// then saves two writes; see PaysToJoin.
func (m *Member) SendParts(head, body, tail, joined []byte) {
	o := m.out
	if o.streams {
		o.Send(slices.Concat(head, body, tail)) // its encoding covers the whole frame
		return
	}
	b := &Batch{bytes: make([]byte, 0, len(head)+len(tail))}
	b.bytes = append(b.bytes, head...)
	b.appendExternal(body, nil)
	b.bytes = append(b.bytes, tail...)
	if len(joined) > 0 {
		b.joined = joined
	}
	o.writeBatch(b)
	b.joined = nil
}
