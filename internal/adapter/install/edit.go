package install

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

// editor adds and removes a target's entries in a document.
type editor struct {
	*document
	target *Target
	memo   *memo
}

// entries returns our handlers, skipping anything of an unknown shape.
func (e editor) entries() []node { return e.entriesOf("") }

// entriesOf returns our handlers of one event, or of all if name is "".
func (e editor) entriesOf(name string) (list []node) {
	for _, all := range e.root.members("hooks") {
		for _, event := range all.children() {
			if name == "" || name == event.name {
				list = append(list, slices.DeleteFunc(handlers(event), func(n node) bool { return !e.target.owns(n) })...)
			}
		}
	}
	return list
}

// entriesFor returns our handlers of one row of the tool's table.
func (e editor) entriesFor(hook hooks.Hook) []node {
	return slices.DeleteFunc(e.entriesOf(hook.Name), func(n node) bool {
		source := e.source(n)
		return strings.Contains(source, " "+rewakeFlag) != hook.Rewakes || strings.Contains(source, " "+wordsFlag) != hook.Words
	})
}

// handlers returns an event's elements and those of its matcher groups.
func handlers(event node) (list []node) {
	for _, group := range event.children() {
		list = append(list, group)
		for _, inner := range group.members("hooks") {
			list = append(list, inner.children()...)
		}
	}
	return list
}

// install gives each hook that the tool's version has its handler.
func (e editor) install(endpoint Endpoint) (err error) {
	for _, hook := range e.target.Tool.Hooks {
		switch {
		case hook.Optional:
			err = e.update(hook, endpoint)
		case !endpoint.gets(hook):
			err = e.removeAll(func() []node { return e.entriesFor(hook) })
		default:
			err = e.set(hook, endpoint)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// set updates our handlers of a hook, or adds one.
func (e editor) set(hook hooks.Hook, endpoint Endpoint) error {
	if len(e.entriesFor(hook)) == 0 {
		return e.addHandler(hook, e.target.handler(hook, endpoint, ""))
	}
	if _, err := e.eventList(hook.Name); err != nil {
		return err
	}
	return e.update(hook, endpoint)
}

func (e editor) addHandler(hook hooks.Hook, h handler) error {
	list, err := e.eventList(hook.Name)
	switch {
	case err != nil:
		return err
	case e.target.Tool.Layout.Flat:
		return e.add(list, "", h)
	}
	return e.add(list, "", map[string][]handler{"hooks": {h}})
}

// update replaces our outdated handlers of a hook. An optional hook that the user
// added changes only if it is an HTTP hook, which holds a key.
func (e editor) update(hook hooks.Hook, endpoint Endpoint) error {
	for i := range len(e.entriesFor(hook)) {
		n, old := e.entriesFor(hook)[i], handler{} // an edit invalidates nodes
		h := e.target.handler(hook, endpoint, commandOf(n))
		if n.decode(&old) == nil && (old == h || (hook.Optional && old.Command != "")) {
			continue
		}
		if err := e.replace(n, format(h)); err != nil {
			return err
		}
	}
	return nil
}

// eventList returns the array of an event, creating it if necessary.
func (e editor) eventList(event string) (node, error) {
	e.remember(e.root)
	all, err := e.container(func() node { return e.root }, "hooks", '{')
	if err != nil {
		return node{}, err
	}
	return e.container(func() node { return e.root.children()[all.index] }, event, '[')
}

// container returns a member that is an object or array, creating it if
// necessary. The parent is a function because an edit invalidates nodes.
func (e editor) container(parent func() node, name string, kind hujson.Kind) (node, error) {
	empty, want := any(struct{}{}), "an object"
	if kind == '[' {
		empty, want = []any{}, "an array"
	}
	switch found := parent().members(name); {
	case len(found) > 1:
		return node{}, fmt.Errorf("line %d: %q appears twice; merge the two", e.line(found[1]), name)
	case len(found) == 1 && found[0].kind() != kind:
		return node{}, fmt.Errorf("line %d: %q must be %s", e.line(found[0]), name, want)
	case len(found) == 1:
		e.remember(found[0])
		return found[0], nil
	}
	if err := e.add(parent(), name, empty); err != nil {
		return node{}, err
	}
	return parent().members(name)[0], nil
}

func (e editor) line(n node) int { return 1 + strings.Count(e.text[:n.first.StartOffset], "\n") }

// remember records an empty container that the user wrote.
func (e editor) remember(n node) {
	if bare(e.source(n)) {
		e.memo.Empty[n.path()] = e.source(n)
	}
}

// bare reports whether an object or array holds only white space.
func bare(source string) bool { return strings.Trim(source[1:len(source)-1], whiteSpace) == "" }

// removeAll removes the handlers that find returns.
func (e editor) removeAll(find func() []node) error {
	for list := find(); len(list) > 0; list = find() {
		if err := e.prune(list[0]); err != nil {
			return err
		}
	}
	return nil
}

// prune removes n and the containers that existed only to hold it.
func (e editor) prune(n node) error {
	parent := *n.parent
	if isGroup := n.name == "hooks" && parent.parent != nil; isGroup {
		return e.prune(parent) // a matcher without hooks is invalid
	}
	rest := e.text[parent.value.StartOffset:n.first.StartOffset] + e.text[n.value.EndOffset:parent.value.EndOffset]
	original, existed := e.memo.Empty[parent.path()]
	switch {
	case !bare(strings.Replace(rest, ",", "", 1)):
		return e.remove(n)
	case existed:
		return e.replace(parent, original)
	case parent.parent == nil:
		return e.replace(parent, "{}")
	}
	return e.prune(parent)
}

// unseeded returns the text without an empty object that parseSettings added.
func (e editor) unseeded() string {
	if e.source(e.root) == "{}" {
		return strings.TrimSuffix(e.text, e.memo.Seed)
	}
	return e.text
}

// parseSettings parses a settings file. If it has no value yet, an empty object
// is appended and returned as the seed.
func parseSettings(text string) (d *document, seed string, err error) {
	if d, err = parse(text); err == nil {
		if d.root.kind() != '{' {
			return nil, "", errors.New("the settings must be a JSON object")
		}
		return d, "", nil
	}
	for _, separator := range []string{"", newline(text)} {
		seed = separator + "{}" + newline(text)
		if seeded, invalid := parse(text + seed); invalid == nil {
			return seeded, seed, nil
		}
	}
	return nil, "", err
}
