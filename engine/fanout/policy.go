package fanout

// Compress says when output is compressed for the members that accept it.
type Compress uint8

// The compression policies.
const (
	CompressOff  Compress = iota // never; it is not negotiated either
	CompressAuto                 // where enough members share the result
	CompressOn                   // always
)

// String returns off, auto or on.
func (c Compress) String() string { return [...]string{"off", "auto", "on"}[c] }
