package main

import (
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/bench/rivals/floor"
)

// rivals is the table of all floors, in the order of the list.
var rivals = []struct {
	name, about string
	joined      bool
}{
	{"floor", "one write(2) per event and consumer, on locked threads", false},
	{"floorcat", "as floor, waiting events joined in one write", true},
}

// lookup returns the configuration of the floor with that name.
func lookup(name string, loops int) (floor.Config, error) {
	names := make([]string, 0, len(rivals))
	for _, r := range rivals {
		if r.name == name {
			return floor.Config{Loops: loops, Joined: r.joined}, nil
		}
		names = append(names, r.name)
	}
	return floor.Config{}, fmt.Errorf("%w: no rival %q, there are %s", errUsage, name, strings.Join(names, ", "))
}
