// Package canon writes JSON text in a canonical form, for the codecs that hash
// or authenticate it. The form is that of RFC 8785, except that numbers keep
// their spelling: members are sorted by UTF-16 code units, strings are escaped
// as by JSON.stringify, and white space is removed. A lone surrogate stays an
// escape.
//
// Thread rule: a Writer belongs to one goroutine at a time.
package canon
