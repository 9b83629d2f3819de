package client

import (
	"maps"
	"regexp"
	"slices"
)

// maxAttributeBytes leaves an event room for its data.
const maxAttributeBytes = 8 << 10

var (
	attributeName = regexp.MustCompile(`^[a-z0-9]{1,20}$`)             // R111
	extensionText = regexp.MustCompile(`^(".*"|true|false|-?[0-9]+)$`) // R112
)

// reservedAttributes belong to the protocol, the relay or the client, as ownMembers do.
var reservedAttributes = []string{
	"subject", "run", "step", "cause", "severity", "capture", "traceparent",
	"sluiceboard", "sluiceby", "sluicedigest", "sluiceexclusive", "sluicefleet", "sluiceholder", "sluiceowner", "sluicereason",
}

// origin is what all events of a session have. It is immutable.
type origin struct {
	members    []byte            // as in an event, the attributes included
	attributes map[string]string // their values as JSON text
}

// sessionAttributes checks a session's attributes, and returns their values as JSON text.
func sessionAttributes(given Attributes) (map[string]string, error) {
	if len(given) == 0 {
		return nil, nil
	}
	texts, size := map[string]string{}, 0
	for name, v := range given {
		text := encode(v)
		size += len(name) + len(text)
		switch {
		case !attributeName.MatchString(name):
			return nil, usage("an attribute's name has 1 to 20 lower-case letters or digits, unlike %.100q", name)
		case slices.Contains(ownMembers, name), slices.Contains(reservedAttributes, name):
			return nil, usage("%q is reserved: a session takes only extension attributes of your own", name)
		case size > maxAttributeBytes:
			return nil, usage("a session's attributes exceed 8 KiB")
		case !extensionText.Match(text):
			return nil, usage("the attribute %q must be a string, an integer or a boolean", name)
		}
		texts[name] = string(text)
	}
	return texts, nil
}

// draft returns an event of the session without its position. Its attributes may repeat
// the session's, but not contradict them (R3400).
func (s *Session) draft(id, typ string, data any, attributes Attributes) ([]byte, error) {
	if _, named := attributes["sluiceexclusive"]; named {
		return nil, usage("Session and SharedSession decide on sluiceexclusive")
	}
	o := s.origin.Load()
	for name, fixed := range o.attributes {
		v, named := attributes[name]
		if !named {
			continue
		}
		if string(encode(v)) != fixed {
			return nil, usage("session %.100q has another value for the attribute %q", s.name, name)
		}
		attributes = maps.Clone(attributes)
		delete(attributes, name)
	}
	return draft(id, typ, o.members, data, attributes)
}

// with sets an attribute unless its value is empty, which the relay would refuse.
func (a Attributes) with(name, text string) Attributes {
	if text != "" {
		a[name] = text
	}
	return a
}

// run returns the attribute "run", whichever type of string it has.
func (a Attributes) run() string { return value(encode(a["run"])).text() }
