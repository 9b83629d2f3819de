package aep

import (
	"net/url"
	"strings"
)

// Extension attributes that say whose work an event is. They are fixed for a
// session.
const (
	AttrProject = "sluiceproject" // the name of the repository's folder
	AttrPerson  = "sluiceperson"  // a login name
)

// Extension attributes that hold a name which the relay has verified.
const (
	AttrOwner  = "sluiceowner"  // the session's owner, written by the relay
	AttrHolder = "sluiceholder" // who holds an exclusive session, written by the relay
	AttrBy     = "sluiceby"     // the grant that sent a command, written by its target
)

// AttrExclusive, with the value true on a session's first event, asks a relay with owners
// to let nobody else publish into the session or claim it.
const AttrExclusive = "sluiceexclusive"

// AttrUnowned, with the value true on an exclusive session's first event, says that the
// publisher itself checks who answers. The session then has no owner.
const AttrUnowned = "sluiceunowned"

// SourceHost returns the HOST of a source of the form aep://HOST/..., and "" for
// any other. Any goroutine.
func SourceHost(source string) string {
	rest, ok := strings.CutPrefix(source, "aep://")
	if !ok {
		return ""
	}
	host, _, _ := strings.Cut(rest, "/")
	if decoded, err := url.PathUnescape(host); err == nil {
		return decoded
	}
	return host
}
