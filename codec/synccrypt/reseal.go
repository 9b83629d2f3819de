package synccrypt

import (
	"fmt"
	"io"
	"time"
)

// SealPlain is Seal for plain text that Open returned, also of a form that this
// version does not know: the bytes are sealed unchanged under the event id p.HLC.
// The envelope has the stream id of p.Table and p.ID, or none if p.Table is "".
// The other members of p are ignored. Errors: ErrClock, and those of Seal.
func (id *Identity) SealPlain(dst, plain []byte, p *Payload, device string, created time.Time, random io.Reader) ([]byte, error) {
	if _, err := ParseHLC(p.HLC); err != nil {
		return dst, err
	}
	s := getScratch()
	defer s.put()
	s.bytes = append(s.bytes[:0], plain...)
	out, err := id.seal(dst, s, p, device, created.UTC(), random)
	if err != nil {
		return dst, fmt.Errorf("synccrypt: seal: %w", err)
	}
	return out, nil
}
