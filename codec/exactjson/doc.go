// Package exactjson decodes JSON into structs by exact member names.
//
// Package json also fills the field "option" from a member "Option" or "OPTION",
// while the relay and JavaScript compare names exactly. A sender can use that to
// show one value to a reader and pass another to the program that acts. Use this
// package wherever a struct is filled from an event or a command that somebody
// else wrote. Maps need no help.
//
// A field's name is that of its json tag, or else its Go name as it is spelled.
//
// Thread rule: any goroutine may call any function.
package exactjson
