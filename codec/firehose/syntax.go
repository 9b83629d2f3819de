package firehose

import (
	"bytes"
	"strings"
	"time"
)

// FormatTime formats the relay's own timestamps: RFC 3339, UTC, whole seconds
// (F16).
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05Z") }

const maxDIDBytes = 2048

// ValidDID reports whether text is a DID: did, a method in lower case, and an
// identifier, of at most 2,048 bytes.
func ValidDID(text []byte) bool {
	rest, found := bytes.CutPrefix(text, []byte("did:"))
	if !found || len(text) > maxDIDBytes {
		return false
	}
	colon := bytes.IndexByte(rest, ':')
	if colon < 1 || colon == len(rest)-1 {
		return false
	}
	for _, c := range rest[:colon] {
		if c < 'a' || c > 'z' {
			return false
		}
	}
	for _, c := range rest[colon+1:] {
		if !alphanumeric(c) && c != '.' && c != '_' && c != ':' && c != '%' && c != '-' {
			return false
		}
	}
	last := rest[len(rest)-1]
	return last != ':' && last != '%'
}

func alphanumeric(c byte) bool { return letter(c) || (c >= '0' && c <= '9') }

func letter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

const (
	tidBytes     = 13
	tidClockBits = 10 // the low bits are a clock identifier
)

// TIDTime returns the time that a TID has in it, and whether text is a TID: 13
// characters of sortable base32, the first one below k.
func TIDTime(text []byte) (time.Time, bool) {
	if len(text) != tidBytes || text[0] > 'j' {
		return time.Time{}, false
	}
	var n uint64
	for _, c := range text {
		switch {
		case c >= '2' && c <= '7':
			n = n<<5 | uint64(c-'2')
		case c >= 'a' && c <= 'z':
			n = n<<5 | uint64(c-'a'+6)
		default:
			return time.Time{}, false
		}
	}
	return time.UnixMicro(int64(n >> tidClockBits)).UTC(), true
}

// ValidTID reports whether text is a TID.
func ValidTID(text []byte) bool {
	_, ok := TIDTime(text)
	return ok
}

const maxDatetimeBytes = 64

// ValidDatetime reports whether text is a datetime as the lexicon has it: RFC
// 3339 with capital T and Z, seconds, a zone other than -00:00, a year of at
// least 10.
func ValidDatetime(text string) bool {
	const shape = "0000-00-00T00:00:00"
	if len(text) <= len(shape) || len(text) > maxDatetimeBytes || strings.HasPrefix(text, "000") {
		return false
	}
	// time.Parse checks the rest, but would accept an hour of one digit and a comma
	// before the fraction.
	if text[len("0000-00-00T00")] != ':' || text[len(shape)] == ',' || strings.HasSuffix(text, "-00:00") {
		return false
	}
	_, err := time.Parse(time.RFC3339, text)
	return err == nil
}

// looseDatetime reports whether consumers accept a time that ValidDatetime
// refuses, such as one without a zone or without the colon in it.
func looseDatetime(text string) bool {
	for _, zone := range [...]string{"", "Z0700", "Z07:00"} {
		if _, err := time.Parse("2006-01-02T15:04:05"+zone, text); err == nil {
			return !strings.HasSuffix(text, "-00:00")
		}
	}
	return false
}

const (
	maxHandleBytes = 253
	maxLabelBytes  = 63
)

// ValidHandle reports whether text is a handle: a domain name of at least two
// labels, the last of which begins with a letter.
func ValidHandle(text string) bool {
	if len(text) > maxHandleBytes {
		return false
	}
	labels, last := 0, ""
	for label := range strings.SplitSeq(text, ".") {
		if len(label) == 0 || len(label) > maxLabelBytes || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for i := range len(label) {
			if !alphanumeric(label[i]) && label[i] != '-' {
				return false
			}
		}
		labels, last = labels+1, label
	}
	return labels >= 2 && letter(last[0])
}

const (
	maxNSIDBytes      = 317
	maxRecordKeyBytes = 512
)

// checkRecordPath checks that a path is an NSID, a slash and a record key.
func checkRecordPath(path []byte) error {
	collection, key, _ := bytes.Cut(path, []byte("/"))
	switch {
	case !validNSID(collection):
		return ErrNSID
	case !validRecordKey(key):
		return ErrRecordKey
	}
	return nil
}

// validNSID reports whether text is a reversed domain name of at least two
// labels, a dot, and a name without hyphens. The first label and the name begin
// with a letter.
func validNSID(text []byte) bool {
	if len(text) == 0 || len(text) > maxNSIDBytes || !letter(text[0]) {
		return false
	}
	labels, start := 0, 0
	for i, c := range text {
		switch {
		case alphanumeric(c):
		case c == '-' && i > start:
		case c == '.' && i > start && i-start <= maxLabelBytes && text[i-1] != '-':
			labels++
			start = i + 1
		default:
			return false
		}
	}
	name := text[start:]
	return labels >= 2 && len(name) > 0 && len(name) <= maxLabelBytes && letter(name[0]) && bytes.IndexByte(name, '-') < 0
}

func validRecordKey(text []byte) bool {
	for _, c := range text {
		if !alphanumeric(c) && c != '.' && c != '_' && c != ':' && c != '~' && c != '-' {
			return false
		}
	}
	return len(text) > 0 && len(text) <= maxRecordKeyBytes && string(text) != "." && string(text) != ".."
}
