// Package strlist has the operations on lists of strings that codecs share.
//
// Thread rule: its functions are safe for concurrent use.
package strlist
