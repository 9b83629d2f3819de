// Package bulkjson encodes large or numerous values with sonic, into the
// bytes that encoding/json gives. FuzzMarshal checks that they are the same.
//
// Sonic compiles an encoder when it first meets a type, which takes several
// milliseconds. Nothing is compiled at the start, because most relays never need
// most of these types.
//
// Sonic is faster than encoding/json for reports of usage and for the operator's
// series and tables. To compare the two, and to time a whole report, run:
//
//	make microbench BENCH='Sonic|Report' PKG='./internal/admin ./internal/aep/usage/breakdown'
//
// Thread rule: any goroutine but a loop.
package bulkjson
