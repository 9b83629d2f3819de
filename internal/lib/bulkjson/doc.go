// Package bulkjson encodes large or numerous values with sonic, into the
// bytes that encoding/json gives. bench/baseline/json.md has the gain.
//
// Sonic compiles an encoder when it first meets a type, which takes several
// milliseconds. Nothing is compiled at the start, because most relays never need
// most of these types.
//
// Thread rule: any goroutine but a loop.
package bulkjson
