package fields

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// ErrInvalid means that a record is damaged, or has another version.
var ErrInvalid = errors.New("the record is damaged or of an unknown version")

// Codec writes or reads one record.
type Codec struct {
	b       []byte // written so far, or left to read
	reading bool
	invalid bool
}

// Write returns the record of the fields that describe passes on.
func Write(version byte, describe func(*Codec)) []byte {
	return Overwrite(make([]byte, 0, 512), version, describe)
}

// Overwrite is Write in the memory of an earlier record.
func Overwrite(earlier []byte, version byte, describe func(*Codec)) []byte {
	c := Codec{b: append(earlier[:0], version)}
	describe(&c)
	return binary.BigEndian.AppendUint32(c.b, crc32.ChecksumIEEE(c.b))
}

// Read overwrites the fields that describe passes on. After an error their values mean
// nothing. It retains no part of record.
func Read(record []byte, version byte, describe func(*Codec)) error {
	if !Intact(record) || record[0] != version {
		return ErrInvalid
	}
	c := Codec{b: record[1 : len(record)-crc32.Size], reading: true}
	describe(&c)
	if c.invalid || len(c.b) > 0 {
		return ErrInvalid
	}
	return nil
}

// Intact reports whether a record of any version matches its checksum.
func Intact(record []byte) bool {
	end := len(record) - crc32.Size
	return end >= 1 && crc32.ChecksumIEEE(record[:end]) == binary.BigEndian.Uint32(record[end:])
}

// Reading reports whether the fields are overwritten.
func (c *Codec) Reading() bool { return c.reading }

// Tail reports whether a record has its optional last fields. A writer says so in present.
func (c *Codec) Tail(present bool) bool {
	if c.reading {
		return len(c.b) > 0
	}
	return present
}

// Require makes a record invalid unless ok is true.
func (c *Codec) Require(ok bool) {
	if c.reading && !ok {
		c.invalid = true
		c.b = nil
	}
}

// Number passes an integer.
func Number[T ~int | ~int32 | ~int64 | ~uint8 | ~uint32 | ~uint64](c *Codec, v *T) {
	if !c.reading {
		c.b = binary.AppendVarint(c.b, int64(*v))
		return
	}
	n, size := binary.Varint(c.b)
	c.b = c.b[max(size, 0):]
	*v = T(n)
	c.Require(size > 0 && int64(*v) == n)
}

// Bool passes a flag.
func (c *Codec) Bool(v *bool) {
	var n uint8
	if *v {
		n = 1
	}
	Number(c, &n)
	if c.reading {
		*v = n != 0
	}
}

// Hash passes a number whose bits are all in use.
func (c *Codec) Hash(v *uint64) {
	if !c.reading {
		c.b = binary.LittleEndian.AppendUint64(c.b, *v)
		return
	}
	c.Require(len(c.b) >= 8)
	if !c.invalid {
		*v = binary.LittleEndian.Uint64(c.b)
		c.b = c.b[8:]
	}
}

// length passes the number of elements that follow, each of at least a byte.
func (c *Codec) length(n int) int {
	Number(c, &n)
	c.Require(n >= 0 && n <= len(c.b))
	if c.invalid {
		return 0
	}
	return n
}

// Text passes a string or bytes.
func Text[T ~string | ~[]byte](c *Codec, v *T) {
	n := c.length(len(*v))
	if !c.reading {
		c.b = append(c.b, *v...)
		return
	}
	*v = T(string(c.b[:n]))
	c.b = c.b[n:]
}

// List passes a slice, whose elements each pass at least one field.
func List[T any](c *Codec, list *[]T, each func(*Codec, *T)) {
	n := c.length(len(*list))
	if c.reading {
		*list = nil
		if n > 0 {
			*list = make([]T, n)
		}
	}
	for i := range n {
		each(c, &(*list)[i])
	}
}

// Optional passes what a pointer refers to, unless it is nil.
func Optional[T any](c *Codec, p **T, describe func(*Codec, *T)) {
	present := *p != nil
	c.Bool(&present)
	if c.reading {
		*p = nil
		if present {
			*p = new(T)
		}
	}
	if present {
		describe(c, *p)
	}
}
