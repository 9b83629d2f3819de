package access

import (
	"cmp"
	"slices"
	"strings"
)

var (
	people = []string{"ann", "bob", "ci/eve"}
	// earlier lists, for a resumed session, the names whose owner it takes.
	earlier = map[string][]string{"s0.2": {"s0"}, "s0.3": {"s0.2", "s0"}}
)

// identity is who a grant is within its fleet.
type identity struct {
	label      string // its name in the access file or the token
	person     string // "" for the plain token and for workloads
	adapter    bool
	workload   bool
	answersFor []string
}

func (w *world) choosePerson(g *grant) {
	g.person = pick(w, people...)
	g.label = g.person + pick(w, "", "/adapter", "/adapter")
	g.adapter = g.label != g.person
	g.answersFor = []string{}
	if w.oneIn(6) {
		g.workload = true
		g.person = ""
	} else if w.oneIn(3) {
		g.answersFor = []string{pick(w, "ann", "bob", "ci/*", "ci", "*")}
	}
}

func (g *grant) actsAs(owner string) bool { return owner == "" || g.plain || g.person == owner }

func (g *grant) mayCommand(typ, owner string) bool {
	answers := len(g.answersFor) > 0 && filter{"owner": g.answersFor}.allows("owner", owner)
	return typ == "control.cancel" || typ == "control.pause" || g.actsAs(owner) || answers
}

// toldPatterns returns the answers_for of g's snapshots, or nil if they have none.
func (g *grant) toldPatterns() *[]string {
	if g.plain || !g.fleet.hasOwners {
		return nil
	}
	return new(slices.Concat(strings.Fields(g.person), g.answersFor))
}

func (f *fleet) ownerOf(name string) string {
	owner, used := f.owners[name]
	if !used {
		for _, before := range earlier[name] {
			owner = cmp.Or(owner, f.owners[before])
		}
	}
	return owner
}

// stamp gives an accepted event, and a session that it begins, their owner.
func (f *fleet) stamp(g *grant, e *event) {
	if !f.hasOwners {
		return
	}
	e.owner = ""
	if !e.NoSeq || e.Type == "attention.routed" {
		e.owner = f.ownerOf(e.Session)
	}
	if _, used := f.owners[e.Session]; used || e.NoSeq {
		return
	}
	if e.owner == "" && g.adapter {
		e.owner = g.person
	}
	f.owners[e.Session] = e.owner
}

// holds reports whether c has a claim that counts.
func (c *client) holds(name string) bool {
	return c.claims[name] && c.grant.actsAs(c.grant.fleet.ownerOf(name))
}

// ownership describes a row's owner. Without one, its person is whatever an event has said.
func ownership(owner, person string) string {
	if owner == "" {
		return "nobody's"
	}
	return owner + " as " + person
}
