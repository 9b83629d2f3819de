package hooks

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// maxRulesBytes is how much of rules a person can be expected to read in a label.
	maxRulesBytes = 512

	allowEditsLabel = "Allow, and accept edits for this session (also allows `rm` and other file commands)"
)

// claudeEditTools are the tools on whose questions "accept edits" is offered.
var claudeEditTools = []string{"Edit", "MultiEdit", "Write", "NotebookEdit"}

// grant is an option that allows a call, and later ones like it.
type grant struct {
	choice
	reply []byte
}

// claudeRule is a permission rule. It has only the members that a label shows.
type claudeRule struct {
	Tool    string `json:"toolName"`
	Content string `json:"ruleContent,omitempty"`
}

// claudeGrants returns what Claude Code's own dialog offers for the rest of the
// session. Each reply extends the decision allow. It comes from the hook alone,
// and never changes a settings file or adds a directory (HOOK-3).
func (c *call) claudeGrants(allow object) (grants []grant) {
	add := func(id, label string, update object) {
		update["destination"] = "session"
		decision := maps.Clone(allow)
		decision["updatedPermissions"] = []object{update}
		grants = append(grants, grant{choice{ID: id, Label: label}, permissionReply(decision)})
	}
	var rules []claudeRule
	acceptsEdits := c.toolName() == "ExitPlanMode" // its dialog offers that without a suggestion
	for _, s := range member[[]payload](c.payload, "permission_suggestions") {
		switch {
		case s.text("type") == "addRules" && s.text("behavior") == "allow":
			rules = append(rules, member[[]claudeRule](s, "rules")...)
		case s.text("type") == "setMode" && s.text("mode") == "acceptEdits":
			acceptsEdits = acceptsEdits || slices.Contains(claudeEditTools, c.toolName())
		}
	}
	if words := describeRules(rules); words != "" {
		add("allow-session", "Allow "+words+" for this session", object{"type": "addRules", "behavior": "allow", "rules": rules})
	}
	if acceptsEdits {
		add("allow-edits", allowEditsLabel, object{"type": "setMode", "mode": "acceptEdits"})
	}
	return grants
}

// describeRules names all rules, or returns "" if a label cannot show them plainly.
func describeRules(rules []claudeRule) string {
	var names []string
	for _, r := range rules {
		switch {
		case r.Tool == "" || strings.ContainsFunc(r.Tool+r.Content, isUnfitForLabel):
			return ""
		case r.Content == "":
			names = append(names, "every call of `"+r.Tool+"`")
		case r.Tool == "Bash":
			names = append(names, "`"+r.Content+"`")
		default:
			names = append(names, "`"+r.Tool+"("+r.Content+")`")
		}
	}
	if words := strings.Join(names, " and "); len(words) <= maxRulesBytes {
		return words
	}
	return ""
}

func isUnfitForLabel(r rune) bool { return r == '`' || !unicode.IsPrint(r) }

// readable returns the grants that a person can judge: their labels are published
// as they are, beside a complete prompt.
func (c *call) readable(grants []grant, prompt aep.Prompt) []grant {
	preview := c.mapper.options.Preview
	if len(grants) == 0 || preview == nil {
		return nil
	}
	data := object{"kind": "permission", "options": choicesOf(grants)}
	prompt.Put(data)
	sent := preview(data)
	if aep.ReadPrompt(sent).Incomplete {
		return nil
	}
	options := member[[]choice](payload{"options": encode(sent["options"])}, "options")
	return slices.DeleteFunc(grants, func(g grant) bool { return !slices.Contains(options, g.choice) })
}

func choicesOf(grants []grant) (choices []choice) {
	for _, g := range grants {
		choices = append(choices, g.choice)
	}
	return choices
}
