package hooks

import "cmp"

// Owner says whose session it is. It is fixed when the session starts.
type Owner struct {
	Folder  string `json:"folder,omitempty"` // that Project is named for; never published
	Project string `json:"project,omitempty"`
	Person  string `json:"person,omitempty"`
}

// findOwner fixes the owner of a session that starts, and adds the branch to the
// label of its first event.
func (c *call) findOwner(data object) {
	if c.mapper.options.Owner == nil {
		return
	}
	var branch string
	c.session.Owner, branch = c.mapper.options.Owner(c.dir)
	title, _ := data["label"].(string)
	if title != "" && branch != "" {
		title += " (" + branch + ")"
	}
	data["label"] = cmp.Or(title, branch)
}

// owner returns the owner of the current session. The reply to a command may know
// only that session's ID.
func (c *call) owner() Owner {
	if c.session.Seen.IsZero() {
		for _, s := range c.mapper.sessions {
			if s.ID == c.session.ID {
				return s.Owner
			}
		}
	}
	return c.session.Owner
}
