package textfile

import (
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewReader returns the text of r. It reads r in small pieces.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// Decode returns the text of a file's content.
func Decode(content []byte) []byte {
	text, _, _ := transform.Bytes(decoder(), content) // damaged UTF-16 becomes U+FFFD, and is no error
	return text
}

// toASCII removes byte order marks, and the zero that UTF-16 has beside each ASCII
// character. Several zeros in a row are damage, which the parser must see.
var toASCII = strings.NewReplacer("\uFEFF", "", "\xff\xfe", "", "\xfe\xff", "", "\x00\x00", "\x00\x00", "\x00", "")

// DecodePEM returns the text of a PEM file, which may be joined from files in different
// encodings. It garbles what is not ASCII, which PEM allows only between its blocks.
func DecodePEM(content []byte) []byte { return []byte(toASCII.Replace(string(content))) }
