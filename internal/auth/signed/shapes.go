package signed

import (
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4/jwt"
)

var (
	errFleetCount   = errors.New("the token must name exactly one fleet")
	errFleetUnknown = errors.New("the token's fleet ID is not among its issuer's fleets in the access file")
)

// keysOf returns an object's keys, except those that are set to false or null.
func keysOf(raw []byte) ([]string, error) {
	var m members
	err := json.Unmarshal(raw, &m)
	keys := make([]string, 0, len(m))
	for key, value := range m {
		if string(value) != "false" && string(value) != "null" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, err
}

// scopes is a string of words, an array of such strings, or an object's keys
// (R905).
type scopes []string

// UnmarshalJSON implements json.Unmarshaler.
func (s *scopes) UnmarshalJSON(raw []byte) (err error) {
	if raw[0] == '{' {
		*s, err = keysOf(raw)
		return err
	}
	var texts jwt.Audience // a string or an array of strings
	err = json.Unmarshal(raw, &texts)
	*s = strings.Fields(strings.Join(texts, " "))
	return err
}

// fleetID is a string, or the digits of a whole number of any size.
type fleetID string

var wholeNumber = regexp.MustCompile(`^-?[0-9]+$`)

// UnmarshalJSON implements json.Unmarshaler.
func (id *fleetID) UnmarshalJSON(raw []byte) error {
	if wholeNumber.Match(raw) {
		*id = fleetID(raw)
		return nil
	}
	return json.Unmarshal(raw, (*string)(id))
}

// fleetIDs is one ID, an array of them, or an object's keys (R906). It is nil
// for "" and null, which count as an absent claim.
type fleetIDs []fleetID

// UnmarshalJSON implements json.Unmarshaler.
func (ids *fleetIDs) UnmarshalJSON(raw []byte) error {
	switch raw[0] {
	case '[':
		return json.Unmarshal(raw, (*[]fleetID)(ids))
	case '{':
		keys, err := keysOf(raw)
		*ids = make(fleetIDs, len(keys))
		for n, key := range keys {
			(*ids)[n] = fleetID(key)
		}
		return err
	}
	var id fleetID
	err := json.Unmarshal(raw, &id)
	if id != "" {
		*ids = fleetIDs{id}
	}
	return err
}

// fleet returns the one fleet that ids name, or "" for an absent claim. If there
// is a table, every ID must be in it: otherwise a stranger's ID could equal the
// name of a fleet (R907).
func (ids fleetIDs) fleet(table map[string]string) (fleet string, err error) {
	for _, id := range ids {
		name := string(id)
		if table != nil {
			if name = table[name]; name == "" {
				return "", errFleetUnknown
			}
		}
		if name == "" || (fleet != "" && name != fleet) {
			return "", errFleetCount
		}
		fleet = name
	}
	if ids != nil && fleet == "" {
		return "", errFleetCount
	}
	return fleet, nil
}
