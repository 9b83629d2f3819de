package input

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/lib/textfile"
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

// Decode returns the text of r in UTF-8, without gzip compression or a leading byte
// order mark. Reading UTF-32 or another compression fails with a [*FormatError].
// Nothing is read from r before the first Read, or after an error.
func Decode(r io.Reader) io.Reader { return converted(&decoder{r: r}) }

// Unpack is [Decode] for bytes that must not be converted, such as a backup. Reading
// UTF-16 or UTF-32 fails with a [*FormatError].
func Unpack(r io.Reader) io.Reader { return &decoder{r: r, verbatim: true} }

func converted(d *decoder) io.Reader { return textfile.NewReader(bufio.NewReaderSize(d, readBytes)) }

// decoder removes gzip compression, and refuses an input by its first bytes.
type decoder struct {
	r                io.Reader
	head             []byte // read from r, not yet returned
	started, gzipped bool
	text             bool // refuse firehose frames
	verbatim         bool // refuse UTF-16
	marked           bool // the input starts with a byte order mark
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
	magic := d.head[:min(len(d.head), magicBytes)]
	d.marked = !bytes.Equal(textfile.Decode(magic), magic)
	if reason := d.refusal(magic); reason != "" {
		d.head, d.err = nil, &FormatError{Reason: reason}
	}
	if d.verbatim {
		d.head = bytes.TrimPrefix(d.head, []byte(byteOrderMark))
	}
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

// refusal returns why an input that starts with magic cannot be read, or "".
func (d *decoder) refusal(magic []byte) string {
	if command, ok := unpackers[string(magic)]; ok {
		return "the input is compressed, but not with gzip; unpack it first: " + command + " FILE"
	}
	if d.text && bytes.HasPrefix(d.head, []byte(frameMagic)) {
		return string(Firehose)
	}
	encoding := rawjson.ForeignEncoding(magic)
	if d.verbatim && encoding != "" {
		return "the input is " + encoding + "; save text as UTF-8, and do not redirect binary data in Windows PowerShell 5"
	}
	if encoding == "UTF-32" { // its mark can begin like that of UTF-16
		return "the input is UTF-32; save it as UTF-8"
	}
	return ""
}
