package otlp

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxSeenRecords   = 64
	maxSeenNames     = 12
	maxSeenNameBytes = 40
)

// Seen helps a person tell what sent an export that has no use (R2363). It has no value
// of a record.
type Seen struct {
	Service string
	// Attributes are the first two parts of some attributes' names, such as "llm.token_count".
	Attributes []string
}

// see notes the names in a record, unless the export has proved useful.
func (m *mapper) see(a attributes) {
	if m.Mapped > 0 || m.Dropped+m.Rejected >= maxSeenRecords {
		return
	}
	s := &m.Seen
	s.Service = cmp.Or(s.Service, m.origin.service)
	for _, kv := range a {
		if len(s.Attributes) == maxSeenNames {
			return
		}
		if kv.Value.GetValue() == nil { // only JSON keeps the name of a nested value
			continue
		}
		parts := strings.SplitN(printable(kv.Key, maxSeenNameBytes), ".", 3)
		name := strings.Join(parts[:min(len(parts), 2)], ".")
		if name != "" && !strings.Contains(name, " ") && !slices.Contains(s.Attributes, name) {
			s.Attributes = append(s.Attributes, name)
		}
	}
}
