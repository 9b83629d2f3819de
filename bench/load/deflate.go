//go:build linux

package load

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"
)

// Deflate says what a consumer that offers permessage-deflate (RFC 7692) does with
// compressed messages. Other messages are always checked, and so is an event stream in gzip.
type Deflate uint8

const (
	// NoDeflate consumers make no offer, so a compressed message is a fault.
	NoDeflate Deflate = iota
	// CountDeflated takes each compressed message for one event, unread.
	CountDeflated
	// CheckDeflated inflates each compressed message.
	CheckDeflated
)

const (
	windowBytes = 32 << 10

	// maxInflated bounds a message, before and after inflation.
	maxInflated = 1 << 20

	// maxKnown bounds inflater.known and inflater.chunks.
	maxKnown = 1024

	finalBlock = "\x01\x00\x00\xff\xff" // an empty one

	// messageEnd starts with what RFC 7692, 7.2.1, removes.
	messageEnd = "\x00\x00\xff\xff" + finalBlock
)

var errInflate = errors.New("compressed message that is invalid or over 1 MiB (RFC 7692, 7.2.2)")

// deflated is the state of a consumer that inflates.
type deflated struct {
	alone   bool   // no message refers to an earlier one
	message []byte // as far as it has arrived
	window  []byte // ends with the text of the latest compressed messages
}

// negotiate applies the server's answer to the consumer's offer.
func (p *parser) negotiate(head []byte, d Deflate) {
	if string(field(head, "content-encoding")) == "gzip" {
		p.deflated = new(deflated)
		return
	}
	answer := field(head, "sec-websocket-extensions")
	if !bytes.Contains(answer, []byte("permessage-deflate")) {
		return
	}
	p.deflate = d
	if d == CheckDeflated {
		p.deflated = &deflated{alone: bytes.Contains(answer, []byte("server_no_context_takeover"))}
	}
}

// takeCompressed takes the next piece of a compressed message.
func (p *parser) takeCompressed(piece []byte) error {
	d := p.deflated
	if d == nil {
		return nil
	}
	if len(d.message)+len(piece) > maxInflated {
		return errInflate
	}
	d.message = append(d.message, piece...)
	return nil
}

// endCompressed counts a complete compressed message, or finds its events.
func (p *parser) endCompressed(out *found) error {
	d := p.deflated
	if d == nil {
		out.unread++
		return nil
	}
	text, err := out.inflater.inflate(d)
	d.message = d.message[:0]
	if err != nil {
		return err
	}
	out.markers(text)
	return nil
}

// inflater serves all consumers of a client.
type inflater struct {
	in     bytes.Reader
	reader io.Reader
	text   bytes.Buffer

	// known has the texts of recent messages that stand alone, because many
	// consumers get the same one.
	known map[string][]byte

	// chunks has the events' numbers in recent chunks of gzip, for the same reason.
	chunks map[string][]int64
	blocks []byte // a chunk and finalBlock
}

// inflate returns the text of d.message. It is borrowed until the next call.
func (z *inflater) inflate(d *deflated) ([]byte, error) {
	d.message = append(d.message, messageEnd...)
	if text, ok := z.known[string(d.message)]; ok && d.alone {
		return text, nil
	}
	text, err := z.run(d.message, d.window)
	if err != nil {
		return nil, err
	}
	if d.alone {
		if len(z.known) == maxKnown {
			clear(z.known)
		}
		z.known[string(d.message)] = bytes.Clone(text)
		return text, nil
	}
	if len(d.window) > 2*windowBytes {
		d.window = append(d.window[:0], d.window[len(d.window)-windowBytes:]...)
	}
	d.window = append(d.window, text...)
	return text, nil
}

// run inflates blocks that end with a final one. The text is borrowed until the next call.
func (z *inflater) run(blocks, window []byte) ([]byte, error) {
	z.in.Reset(blocks)
	if z.reader == nil {
		z.reader, z.known = flate.NewReader(&z.in), map[string][]byte{}
	}
	_ = z.reader.(flate.Resetter).Reset(&z.in, window) // it cannot fail
	z.text.Reset()
	n, err := z.text.ReadFrom(io.LimitReader(z.reader, maxInflated+1))
	if err != nil || n > maxInflated {
		return nil, errInflate
	}
	return z.text.Bytes(), nil
}
