package http1

import (
	"bytes"
	"slices"
)

// Clone returns a copy of the head that does not refer to the Scratch.
func (h *Head) Clone() *Head {
	c := *h
	for _, part := range []*[]byte{&c.Method, &c.Target, &c.Path, &c.RawQuery, &c.Host, &c.block} {
		*part = bytes.Clone(*part)
	}
	c.fields = slices.Clone(h.fields)
	return &c
}
