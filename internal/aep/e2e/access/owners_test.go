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
	person     string // "" for grants of all fleets and for workloads
	issuer     string // "" unless its token is signed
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

// subject is equal for the grants that are one holder.
func (g *grant) subject() string { return g.issuer + " " + g.label }

// actsIn reports whether a session's owner and holder let g publish and claim.
func (g *grant) actsIn(name string) bool {
	holder := g.fleet.holders[name]
	return g.actsAs(g.fleet.ownerOf(name)) && (holder == "" || g.plain || g.subject() == holder)
}

// isTooLate reports whether e asks for a session that has begun without a holder.
func (g *grant) isTooLate(e *event) bool {
	_, used := g.fleet.owners[e.Session]
	return e.exclusive && used && g.fleet.holders[e.Session] == "" && !g.plain
}

// ownerBehind returns for whom the sender of a command must answer. There is a target.
func ownerBehind(targets []*client, name string) string {
	g := targets[0].grant
	if owner := g.fleet.ownerOf(name); owner != "" || len(targets) > 1 {
		return owner
	}
	if g.fleet.hasOwners && g.adapter {
		return g.person
	}
	return ""
}

// relaysHolder stands for any value of sluiceholder that the relay has written.
const relaysHolder = "a holder"

// describeHolder keeps only the forged values, which are the names of people.
func describeHolder(attribute string) string {
	if attribute == "" || slices.Contains(people, attribute) {
		return attribute
	}
	return relaysHolder
}

func (g *grant) mayCommand(typ, owner string) bool {
	answers := len(g.answersFor) > 0 && filter{"owner": g.answersFor}.allows("owner", owner)
	return typ == "control.cancel" || typ == "control.pause" || g.actsAs(owner) || answers
}

// toldPatterns returns the answers_for of g's snapshots, or nil if they have none.
func (g *grant) toldPatterns() *[]string {
	if g.allFleets || !g.fleet.hasOwners {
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

// stamp gives an accepted event, and a session that it begins, their owner and holder.
func (f *fleet) stamp(g *grant, e *event) {
	if !f.hasOwners {
		return
	}
	e.owner, e.holder = "", ""
	if !e.NoSeq || e.Type == "attention.routed" {
		e.owner = f.ownerOf(e.Session)
	}
	if e.NoSeq {
		return
	}
	if _, used := f.owners[e.Session]; !used {
		if e.owner == "" && g.adapter {
			e.owner = g.person
		}
		f.owners[e.Session] = e.owner
		if e.exclusive {
			f.holders[e.Session] = g.subject()
		}
	}
	if f.holders[e.Session] != "" {
		e.holder = relaysHolder
	}
}

// holds reports whether c has a claim that counts.
func (c *client) holds(name string) bool {
	return c.claims[name] && c.grant.actsIn(name)
}

// ownership describes a row's owner. Without one, its person is whatever an event has said.
func ownership(owner, person string) string {
	if owner == "" {
		return "nobody's"
	}
	return owner + " as " + person
}
