// Package fields stores a value as a version, a sequence of fields and a checksum.
//
// One function describes both directions: it passes each field's address to a [Codec],
// which appends the field or overwrites it. So a reader cannot drift from its writer.
//
//	record = version:1 field... crc32:4
//
// Numbers are varints, hashes take 8 bytes, and texts and lists follow their length.
// What a reader allocates is in proportion to its input.
//
// Thread rule: a Codec belongs to the function that gets it. Writing changes no field.
package fields
