package aepserver

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
)

// restrictions are the parameters that narrow what some route returns.
var restrictions = append([]string{
	"filter", "capture", "fleet", "session", "cursor", "since", "until", "from", "live", "limit", "last", "page", "bytes",
	"asked_since", "asked_before",
}, aep.RowAttributes[:]...)

// filterAttributes are the attributes that AEP or Sluice defines and a filter can test (R211).
var filterAttributes = []string{
	"id", "type", "subject", "source", "agent", "session", "run", "step", "epoch", "cause", "severity", "capture",
	aep.AttrFleet, aep.AttrProject, aep.AttrPerson, aep.AttrOwner, aep.AttrHolder, aep.AttrBy, aep.AttrExclusive, aep.AttrUnowned, aep.AttrReason,
	aep.AttrKept, aep.AttrAsker, aep.AttrKey, aep.AttrNamed,
}

// deleteParametersOf has the query parameters that a DELETE of each route reads, besides
// access_token.
var deleteParametersOf = map[string][]string{
	"/sessions":  {"session", "fleet"},
	"/fleets":    {"fleet", "force"},
	"/questions": {"session", "key"},
}

// refuseParameters answers 400 if a request would read or delete something other than its
// query seems to say, and reports whether it did. The reason repeats no value, which could be
// a token.
func refuseParameters(x *serve.Exchange) bool {
	var reason string
	switch x.Head.RouteMethod() {
	case "GET":
		reason = readRefusal(x.Head)
	case "DELETE":
		reason = deleteRefusal(x.Head)
	}
	if reason != "" {
		respond(x, 400, textCORSFields, []byte(reason+"\n"))
	}
	return reason != ""
}

// readRefusal names the first parameter of a GET that looks like a restriction but has no
// effect, or returns "" (R4801). Other unknown parameters pass, because polyfills, proxies and
// newer clients add their own. An empty fleet or attribute of a row is most likely an unset
// variable, and would show everybody's data to one customer.
func readRefusal(h *http1.Head) string {
	route := routeOf(h)
	known, listed := parametersOf[route]
	if !listed {
		return ""
	}
	for name, value := range http1.QueryPairs(h.RawQuery) {
		switch {
		case !slices.Contains(known, name) && looksLikeRestriction(name, known):
			return fmt.Sprintf("the query parameter %+.64q has no effect here: %s%s", name, readsOnly(route, known), adviceFor(route, name))
		case value == "" && (name == "fleet" || slices.Contains(aep.RowAttributes[:], name)):
			return "the query parameter " + name + " is empty; to select any " + name + ", leave it out"
		}
	}
	return ""
}

// looksLikeRestriction reports whether name does so on a route that reads only known.
func looksLikeRestriction(name string, known []string) bool {
	name, _, _ = strings.Cut(strings.ToLower(name), "[") // libraries send lists and objects as state[] and filter[type]
	if slices.Contains(restrictions, name) || slices.Contains(filterAttributes, name) {
		return true
	}
	return slices.ContainsFunc(known, func(own string) bool {
		return isOneEditApart(name, own) && slices.Contains(restrictions, own)
	})
}

// isOneEditApart reports whether a and b differ by at most one inserted, removed or replaced
// byte, or by one swap of neighbours.
func isOneEditApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if len(a) == 2 && len(b) == 2 {
		return a[0] == b[1] && a[1] == b[0]
	}
	return len(a) <= 1 && len(b) <= 1
}

// adviceFor says how to get the effect that the parameter name lacks on route, or returns "".
func adviceFor(route, name string) string {
	switch {
	case route == "/socket":
		return "; put a filter or a ceiling into the subscribe frame"
	case name == "fleet" || name == aep.AttrFleet:
		if !slices.Contains(parametersOf[route], "fleet") {
			return "; to read one fleet, use a grant of that fleet"
		}
	case slices.Contains(filterAttributes, name) && slices.Contains(parametersOf[route], "filter"):
		return `; to select by it, use filter={"` + name + `":"VALUE"}`
	}
	return ""
}

// deleteRefusal names the first parameter of a DELETE that is unknown or empty, or returns ""
// (R4802). If it were ignored, a default would choose what is deleted.
func deleteRefusal(h *http1.Head) string {
	known := deleteParametersOf[string(h.Path)]
	for name, value := range http1.QueryPairs(h.RawQuery) {
		switch {
		case name != "access_token" && !slices.Contains(known, name):
			return fmt.Sprintf("the query parameter %+.64q is unknown, so nothing was deleted: DELETE %s", name, readsOnly(string(h.Path), known))
		case value == "":
			return "the query parameter " + name + " is empty, so nothing was deleted"
		}
	}
	return ""
}

func readsOnly(route string, known []string) string {
	if len(known) == 0 {
		return route + " reads only access_token"
	}
	return route + " reads only " + strings.Join(known, ", ")
}

// hasParameter reports whether h's query has name, even with an empty value.
func hasParameter(h *http1.Head, name string) bool {
	for present := range http1.QueryPairs(h.RawQuery) {
		if present == name {
			return true
		}
	}
	return false
}
