package synccrypt

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// MaxEnvelopeBytes is the relay's default MAX_EVENT_BYTES.
const MaxEnvelopeBytes = 262144

// Sizes of the longest envelope around a row, for MaxRowBytes. A row id of 256
// quotes is spelled with two bytes each.
const (
	ownerChars   = 22
	createdChars = len(createdForm)
	eventChars   = clockHead + maxDeviceBytes

	headBytes = len(`{"version":1,"ownerId":"","eventId":"","deviceId":"","createdAt":"","streamId":"","nonce":"","ciphertext":""}`) +
		ownerChars + eventChars + maxDeviceBytes + createdChars + streamIDChars + nonceChars
	rowlessBytes = len(`{"hlc":"","id":"","op":"upsert","row":,"schemaVersion":1,"table":""}`) +
		eventChars + 2*maxRowIDBytes + maxTableBytes
)

// MaxRowBytes is the size of the largest canonical row whose envelope fits into
// MaxEnvelopeBytes whatever its table, its id and its devices are.
const MaxRowBytes = (MaxEnvelopeBytes-headBytes)*3/4 - tagBytes - rowlessBytes

// createdForm is ISO 8601 in UTC with milliseconds, as Date.toISOString writes.
const createdForm = "2006-01-02T15:04:05.000Z"

// Seal encrypts a borrowed payload with a new nonce and appends the envelope's
// JSON (D10, D12, D13). device is the sealing device: an event from another
// device keeps its event id when it is pushed again, but gets this device id.
// created is truncated to milliseconds. Seal reads 12 bytes from random, or
// from crypto/rand if that is nil.
//
// It returns ErrPayload for an invalid payload (D14), ErrHeader for an invalid
// device id (D12) or a year outside 0 to 9999, and ErrTooLarge if the envelope
// would exceed MaxEnvelopeBytes. Other errors come from random.
func (id *Identity) Seal(dst []byte, p *Payload, device string, created time.Time, random io.Reader) ([]byte, error) {
	s := getScratch()
	defer s.put()
	var err error
	if s.bytes, err = p.append(s.bytes[:0], &s.canon); err != nil {
		return dst, fmt.Errorf("synccrypt: seal: %w", err)
	}
	out, err := id.seal(dst, s, p, device, created.UTC(), random)
	if err != nil {
		return dst, fmt.Errorf("synccrypt: seal: %w", err)
	}
	return out, nil
}

// seal encrypts s.bytes under the header that belongs to p.
func (id *Identity) seal(dst []byte, s *scratch, p *Payload, device string, created time.Time, random io.Reader) ([]byte, error) {
	if !ValidDeviceID(device) {
		return dst, fmt.Errorf("%w: the device id is not 1 to 64 characters from a-z, 0-9 and -", ErrHeader)
	}
	if year := created.Year(); year < 0 || year > 9999 {
		return dst, fmt.Errorf("%w: the year has more than four digits", ErrHeader)
	}
	if err := readRandom(random, s.nonce[:]); err != nil {
		return dst, err
	}
	s.aad = id.appendStreamID(s.aad[:0], p.Table, p.ID, s)
	stream := [streamIDChars]byte(s.aad)
	// The header's strings need quotes but no escaping.
	var h parts
	s.text = s.text[:0]
	h.owner = s.quote(id.OwnerID)
	h.event = s.quote(p.HLC)
	h.device = s.quote(device)
	start := len(s.text)
	s.text = append(created.AppendFormat(append(s.text, '"'), createdForm), '"')
	h.created = span{start, len(s.text)}
	if p.Table != "" {
		start = len(s.text)
		s.text = append(append(append(s.text, '"'), stream[:]...), '"')
		h.stream = span{start, len(s.text)}
	}
	return id.sealParts(dst, s, &h)
}

// quote appends a string in canonical spelling to s.text.
func (s *scratch) quote(text string) span {
	start := len(s.text)
	s.text = quoter.Append(s.text, text)
	return span{start, len(s.text)}
}

// sealParts encrypts s.bytes with s.nonce under the header h.
func (id *Identity) sealParts(dst []byte, s *scratch, h *parts) ([]byte, error) {
	s.authenticated(h)
	s.bytes = id.aead.Seal(s.bytes[:0], s.nonce[:], s.bytes, s.aad)
	out := append(dst, `{"version":1,"ownerId":`...)
	out = append(out, h.owner.in(s.text)...)
	out = append(out, `,"eventId":`...)
	out = append(out, h.event.in(s.text)...)
	out = append(out, `,"deviceId":`...)
	out = append(out, h.device.in(s.text)...)
	out = append(out, `,"createdAt":`...)
	out = append(out, h.created.in(s.text)...)
	if h.stream.end > 0 {
		out = append(out, `,"streamId":`...)
		out = append(out, h.stream.in(s.text)...)
	}
	out = append(out, `,"nonce":"`...)
	out = base64url.AppendEncode(out, s.nonce[:])
	out = append(out, `","ciphertext":"`...)
	out = base64url.AppendEncode(out, s.bytes)
	out = append(out, `"}`...)
	if size := len(out) - len(dst); size > MaxEnvelopeBytes {
		return dst, fmt.Errorf("%w: %d bytes of %d", ErrTooLarge, size, MaxEnvelopeBytes)
	}
	return out, nil
}

// Open checks and decrypts one envelope, given as its JSON, and appends the
// plain text to dst, which does not overlap it. The header is authenticated,
// but its members are not compared with the payload's: OpenPayload does that.
//
// It returns ErrEnvelope for a malformed envelope (D10), ErrOtherOwner before
// decrypting, and ErrTag if the header, nonce or ciphertext fails
// authentication with this identity's key. On error the header is zero.
func (id *Identity) Open(dst, envelope []byte) (plain []byte, h Header, err error) {
	s := getScratch()
	defer s.put()
	plain, h, err = id.open(dst, s, envelope)
	if err != nil {
		return dst, Header{}, fmt.Errorf("synccrypt: open: %w", err)
	}
	return plain, h, nil
}

func (id *Identity) open(dst []byte, s *scratch, envelope []byte) ([]byte, Header, error) {
	p, err := s.parse(envelope)
	if err != nil {
		return dst, Header{}, err
	}
	// A valid owner id needs no escapes, so it can be compared without decoding.
	if owner := p.owner.in(s.text); string(owner[1:len(owner)-1]) != id.OwnerID {
		return dst, Header{}, ErrOtherOwner
	}
	if len(p.nonce) != nonceChars || !decodeBytes(s.nonce[:0], p.nonce) {
		return dst, Header{}, fmt.Errorf("%w: the nonce is not 16 characters of base64url", ErrEnvelope)
	}
	sealed, ok := appendDecoded(dst, p.cipher)
	if !ok {
		return dst, Header{}, fmt.Errorf("%w: the ciphertext is not base64url", ErrEnvelope)
	}
	if len(sealed)-len(dst) < tagBytes {
		return dst, Header{}, fmt.Errorf("%w: the ciphertext is shorter than its tag", ErrEnvelope)
	}
	s.authenticated(&p)
	// Decrypt in place.
	plain, err := id.aead.Open(sealed[:len(dst)], s.nonce[:], sealed[len(dst):], s.aad)
	if err != nil {
		return dst, Header{}, ErrTag
	}
	return plain, s.headerOf(&p, id.OwnerID), nil
}

// appendDecoded appends decoded base64url.
func appendDecoded(dst, text []byte) ([]byte, bool) {
	if bytes.IndexByte(text, '\n') >= 0 || bytes.IndexByte(text, '\r') >= 0 {
		return dst, false // the decoder would ignore line breaks
	}
	out, err := base64url.AppendDecode(dst, text)
	return out, err == nil
}

// decodeBytes decodes base64url into dst's capacity.
func decodeBytes(dst, text []byte) bool {
	out, ok := appendDecoded(dst, text)
	return ok && len(out) == cap(dst)
}

// OpenPayload opens an envelope, decodes its payload and checks that they
// match: the event id must be the payload's clock (D12), and the stream id, if
// present, must be the row's (D13). plain is newly allocated, and Row may alias
// it.
//
// It returns the errors of Open and DecodePayload, and ErrPayload for a
// mismatch. With ErrUnknown, header and plain are valid and the payload is
// filled in as DecodePayload describes.
func (id *Identity) OpenPayload(envelope []byte) (Payload, Header, []byte, error) {
	plain, h, err := id.Open(nil, envelope)
	if err != nil {
		return Payload{}, Header{}, nil, err
	}
	p, err := DecodePayload(plain)
	if err != nil && !errors.Is(err, ErrUnknown) {
		return Payload{}, h, plain, err
	}
	switch {
	case p.HLC != "" && p.HLC != h.EventID:
		return Payload{}, h, plain, fmt.Errorf("synccrypt: open: %w: its clock is not the event's id", ErrPayload)
	case h.StreamID != "" && p.Table != "" && p.ID != "" && !id.isStream(h.StreamID, p.Table, p.ID):
		return Payload{}, h, plain, fmt.Errorf("synccrypt: open: %w: its row does not belong to the event's stream", ErrPayload)
	}
	return p, h, plain, err
}

func (id *Identity) isStream(stream, table, row string) bool {
	s := getScratch()
	defer s.put()
	s.aad = id.appendStreamID(s.aad[:0], table, row, s)
	return string(s.aad) == stream
}

// unquote decodes a string in canonical spelling. A lone surrogate becomes
// U+FFFD.
func unquote(spelled string) string {
	inner := spelled[1 : len(spelled)-1]
	if strings.IndexByte(inner, '\\') < 0 {
		return inner
	}
	return string(rawjson.AppendUnescaped(nil, []byte(inner)))
}
