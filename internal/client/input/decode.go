package input

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/codec/jsontext"
)

const (
	byteOrderMark = "\xef\xbb\xbf"
	gzipMagic     = "\x1f\x8b"
	// magicBytes is enough to recognise an encoding.
	magicBytes = 4
)

// FormatError means that the rest of the input is in a form that cannot be read.
type FormatError struct {
	Line   int64  // from 1; 0 for the whole input
	Reason string // the cause and the cure; contains no input
}

func (e *FormatError) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
}

// Decode returns the content of r without gzip compression or a leading UTF-8
// byte order mark. Reading UTF-16, UTF-32 or another compression fails with a
// [*FormatError]. Nothing is read from r before the first Read, or after an error.
func Decode(r io.Reader) io.Reader { return &decoder{r: r} }

type decoder struct {
	r                io.Reader
	head             []byte // read from r, not yet returned
	started, gzipped bool
	text             bool // refuse firehose frames
	marked           bool // a byte order mark was skipped
	err              error
}

func (d *decoder) Read(p []byte) (n int, err error) {
	if !d.started {
		d.start()
	}
	if len(d.head) > 0 {
		n = copy(p, d.head)
		d.head = d.head[n:]
		return n, nil
	}
	if d.err == nil {
		n, d.err = d.r.Read(p)
	}
	if d.gzipped && d.err == io.ErrUnexpectedEOF {
		d.err = fmt.Errorf("the gzip data is truncated: %w", d.err)
	}
	return n, d.err
}

func (d *decoder) start() {
	d.started = true
	d.readHead()
	if d.gzipped = bytes.HasPrefix(d.head, []byte(gzipMagic)); d.gzipped {
		d.r, d.err = gzip.NewReader(&decoder{r: d.r, head: d.head, err: d.err, started: true})
		d.readHead()
	}
	if err := checkMagic(string(d.head[:min(len(d.head), magicBytes)])); err != nil {
		d.head, d.err = nil, &FormatError{Reason: err.Error()}
	}
	if d.text && bytes.HasPrefix(d.head, []byte(frameMagic)) {
		d.head, d.err = nil, &FormatError{Reason: string(Firehose)}
	}
	d.head, d.marked = bytes.CutPrefix(d.head, []byte(byteOrderMark))
}

// readHead reads at least magicBytes, unless the first line is shorter (INPUT-1).
func (d *decoder) readHead() {
	d.head = make([]byte, 0, readBytes)
	for d.err == nil && len(d.head) < magicBytes && bytes.IndexByte(d.head, '\n') < 0 {
		var n int
		n, d.err = d.r.Read(d.head[len(d.head):readBytes])
		d.head = d.head[:len(d.head)+n]
	}
}

// unpackers maps the first bytes of other compressed files to the command that
// unpacks them.
var unpackers = map[string]string{
	"PK\x03\x04": "unzip -p", "\x28\xb5\x2f\xfd": "zstd -dc", "\xfd7zX": "xz -dc", "BZh9": "bzip2 -dc",
}

// checkMagic refuses an input that starts with m if it is not UTF-8 text.
func checkMagic(m string) error {
	if command, ok := unpackers[m]; ok {
		return errors.New("the input is compressed, but not with gzip; unpack it first: " + command + " FILE")
	}
	encoding := jsontext.ForeignEncoding([]byte(m))
	if encoding == "" {
		return nil
	}
	return fmt.Errorf("the input is %s; save it as UTF-8, or convert it: iconv -f %[1]s -t UTF-8 FILE", encoding)
}
