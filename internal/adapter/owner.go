package adapter

import (
	"fmt"
	"os"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Special values of Settings.Person and Settings.ProjectNames.
const (
	NoName   = "none" // omits the attribute
	AutoName = "auto" // the login name, or the name of the repository's folder
)

const (
	// MaxOwnerBytes bounds a project's or person's name, which every event carries.
	MaxOwnerBytes  = 64
	maxFolderBytes = 255
)

// Owner returns the owner of a session that starts in dir, and its branch.
func (s Settings) Owner(dir string) (owner hooks.Owner, branch string) {
	if s.ProjectNames != "" {
		home, _ := os.UserHomeDir()
		owner.Folder, branch = findProject(dir, home)
		owner.Folder, branch = termsafe.Truncate(owner.Folder, maxFolderBytes, ""), termsafe.Printable(branch, maxFolderBytes)
		owner.Project = termsafe.Printable(s.projectName(owner.Folder), MaxOwnerBytes)
	}
	owner.Person = s.Person
	return s.allowed(owner), branch
}

// projectName applies ProjectNames to a folder's name.
func (s Settings) projectName(folder string) string {
	name := AutoName
	for rule := range strings.SplitSeq(s.ProjectNames, ",") {
		if from, to, renames := strings.Cut(rule, "="); !renames {
			name = rule
		} else if from == folder {
			name = to
			break
		}
	}
	if name == AutoName {
		return folder
	}
	return name
}

// allowed removes the names that the settings omit. A session keeps its owner when
// the settings change, but must stop sending those.
func (s Settings) allowed(o hooks.Owner) hooks.Owner {
	if s.Capture == "none" || s.projectName(o.Folder) == NoName {
		o.Project = ""
	}
	if s.Capture == "none" || s.Person == NoName {
		o.Person = ""
	}
	return o
}

// attributes returns the members that an owner adds to an event's envelope.
func (s Settings) attributes(o hooks.Owner) map[string]any {
	o, members := s.allowed(o), map[string]any{}
	if o.Project != "" {
		members[aep.AttrProject] = o.Project
	}
	if o.Person != "" {
		members[aep.AttrPerson] = o.Person
	}
	return members
}

func (s Settings) validateOwner() error {
	valid := func(name string) bool {
		return name != "" && name == strings.TrimSpace(termsafe.Printable(name, MaxOwnerBytes))
	}
	const want = "1 to %d bytes of printable text; to send no name, use " + NoName
	if s.Person != "" && !valid(s.Person) {
		return fmt.Errorf("--person: %q is not "+want, s.Person, MaxOwnerBytes)
	}
	for rule := range strings.SplitSeq(s.ProjectNames, ",") {
		name := rule
		if folder, to, renames := strings.Cut(rule, "="); renames {
			name = to
			if folder == "" || strings.ContainsAny(folder, `/\`) {
				return fmt.Errorf("--project-name: %q must start with a folder's name, without its path", rule)
			}
		}
		if s.ProjectNames != "" && !valid(name) {
			return fmt.Errorf("--project-name: %q is not "+want, name, MaxOwnerBytes)
		}
	}
	return nil
}
