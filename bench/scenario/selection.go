package scenario

import (
	"fmt"
	"path"
	"slices"

	"github.com/sluice-relay/sluice/bench/runner"
)

// Selection narrows a benchmark. The zero value selects everything.
type Selection struct {
	Only    []string // patterns (path.Match) of the scenarios' names
	Targets []string // names of servers
}

func (s Selection) hasTarget(name string) bool {
	return len(s.Targets) == 0 || slices.Contains(s.Targets, name)
}

// scenarios returns those that are selected.
func (s Selection) scenarios(all []Scenario) (selected []Scenario, err error) {
	for _, scenario := range all {
		wanted := len(s.Only) == 0
		for _, pattern := range s.Only {
			match, err := path.Match(pattern, scenario.Name)
			if err != nil {
				return nil, fmt.Errorf("%w: pattern %q: %w", runner.ErrOptions, pattern, err)
			}
			wanted = wanted || match
		}
		if wanted {
			selected = append(selected, scenario)
		}
	}
	return selected, nil
}
