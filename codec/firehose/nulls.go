package firehose

import "github.com/sluice-relay/sluice/codec/dagcbor"

// nullField returns the name of the body's optional field if it is null, or "".
// No kind has more than one.
func (f *Frame) nullField() string {
	var key string
	switch {
	case f.kind == KindCommit && f.PrevData == nil:
		key = "prevData"
	case f.kind == KindIdentity && f.Handle == nil:
		key = "handle"
	case f.kind == KindAccount && f.Status == nil:
		key = "status"
	default:
		return ""
	}
	if !dagcbor.IsNull(f.fields.Find(key)) {
		return ""
	}
	return key
}

// OmitNulls removes the optional fields that are null. The frame means the same
// without them, and @atproto/sync rejects it with them (F75). Only the goroutine
// that scanned the frame may call it.
func (f *Frame) OmitNulls() {
	if key := f.nullField(); key != "" {
		f.seqStart, f.seqEnd = 0, 0
		f.fields.Set(key, nil)
	}
	if f.OpsCount == 0 {
		return
	}
	before := f.fields.Find("ops")
	after := dagcbor.AppendArray(nil, f.OpsCount)
	for op := range dagcbor.Elements(before) {
		after = appendWithoutNullPrev(after, op)
	}
	if len(after) < len(before) {
		f.seqStart, f.seqEnd = 0, 0
		f.fields.Set("ops", after)
	}
}

func appendWithoutNullPrev(dst, op []byte) []byte {
	var entries []byte
	count := 0
	for key, value := range dagcbor.Entries(op) {
		if string(key) != "prev" || !dagcbor.IsNull(value) {
			entries = append(dagcbor.AppendText(entries, key), value...)
			count++
		}
	}
	return append(dagcbor.AppendMap(dst, count), entries...)
}
