package http1

import "bytes"

// RouteMethod returns the method to route the request by: GET for HEAD (RFC
// 9110 section 9.3.2), otherwise Method.
func (h *Head) RouteMethod() string {
	switch string(h.Method) {
	case "GET", "HEAD":
		return "GET"
	case "POST": // without an allocation
		return "POST"
	}
	return string(h.Method)
}

// Authorization returns the value of the Authorization header, nil if there is
// none. Of several, it returns the one with the scheme Bearer, or else the first:
// a proxy may add its own, such as Basic. ok is false if those with Bearer differ.
// Such a request must be refused: a proxy may have checked the other token.
func (h *Head) Authorization() (value []byte, ok bool) {
	for name, v := range h.Each {
		switch {
		case !equalFold(name, "authorization"):
		case value == nil, IsBearer(v) && !IsBearer(value):
			value = v[:len(v):len(v)]
		case IsBearer(v) && !bytes.Equal(v, value):
			return nil, false
		}
	}
	return value, true
}

// IsBearer reports whether an Authorization value has the scheme Bearer.
func IsBearer(value []byte) bool {
	if i := bytes.IndexAny(value, " \t"); i >= 0 {
		value = value[:i]
	}
	return equalFold(value, "bearer")
}

// Proxied reports whether the request says that it came through a proxy. Any
// client can say so.
func (h *Head) Proxied() bool {
	return h.Header("X-Forwarded-For") != nil || h.Header("Via") != nil
}

// Lists reports whether the comma-separated header name has the member want.
// Case is ignored, and so are parameters after a semicolon.
func (h *Head) Lists(name, want string) bool {
	for _, member := range h.members(name) {
		member, _, _ = bytes.Cut(member, []byte(";"))
		if equalFold(trimOWS(member), want) {
			return true
		}
	}
	return false
}

// ContentCoding returns the codings of the body (RFC 9110 section 8.4) in lower
// case, joined by ", ". It omits identity and spells x-gzip as gzip.
func (h *Head) ContentCoding() string {
	var codings [][]byte
	for _, coding := range h.members("Content-Encoding") {
		if equalFold(coding, "x-gzip") {
			coding = coding[len("x-"):]
		}
		if !equalFold(coding, "identity") {
			codings = append(codings, coding)
		}
	}
	return string(bytes.ToLower(bytes.Join(codings, []byte(", "))))
}

// members returns the non-empty members of all headers of that name.
func (h *Head) members(name string) (members [][]byte) {
	for _, list := range h.Values(name) {
		for list != nil {
			var member []byte
			if member, list = nextMember(list); len(member) > 0 {
				members = append(members, member)
			}
		}
	}
	return members
}
