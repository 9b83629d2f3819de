package render

import (
	"cmp"
	"strings"
)

// Origin says whose work an event or a session is. Any part may be empty.
type Origin struct {
	Project string `json:"project,omitempty"`
	Host    string `json:"host,omitempty"`
	Person  string `json:"person,omitempty"`
}

// Fill takes the parts that o lacks from other.
func (o *Origin) Fill(other Origin) {
	*o = Origin{cmp.Or(o.Project, other.Project), cmp.Or(o.Host, other.Host), cmp.Or(o.Person, other.Person)}
}

// Phrase returns the origin in words, not escaped: "in shop on laptop by alice".
func (o Origin) Phrase() string {
	return strings.TrimSpace(prefixed(" in ", o.Project) + prefixed(" on ", o.Host) + prefixed(" by ", o.Person))
}
