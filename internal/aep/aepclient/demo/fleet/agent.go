package fleet

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Bounds of what an agent keeps (FLEET-5).
const (
	pastSessions = 32  // earlier sessions in which commands are still acknowledged
	ackCount     = 256 // acknowledgements that can be repeated
	urgentCount  = 64  // pending events caused by commands
)

// agent is one member of the fleet.
type agent struct {
	// Immutable after construction.
	fleet   *Fleet
	index   int
	name    string
	source  string
	profile *profile
	project *project
	person  string
	level   level

	command *command // while a task acts for it

	rng   *rand.Rand
	ids   int // event IDs issued
	names int // session names issued
	calls int // tool call IDs issued
	ticks int

	now   time.Duration // of the event that is being made
	due   time.Duration // of the next event
	place int           // in the queue

	plan      []task // upcoming events, in order
	urgent    []task // due at once, ahead of the plan
	held      bool   // paused: the plan waits
	finishing bool   // starts nothing new
	gone      bool   // the last events are planned
	fresh     bool   // the event that is being made is the first after a start

	main     *scope
	told     int // stories begun, plus the place of the first
	past     []*scope
	question *question

	acks     map[string][]byte // by source and id of the command; nil while pending
	ackOrder []string
}

// task is a planned event.
type task struct {
	wait     float64       // seconds at scale 1, after the event before
	at       time.Duration // if not 0, when it is due, whatever the scale
	question bool          // scripted end of the open question; dropped if a command answers
	do       func() []byte
}

// scope is a session and what is open in it.
type scope struct {
	name          string
	open          bool // started and not ended
	epoch, seq    uint64
	began         time.Duration
	runs          int
	run, step     string // open ones, "" if none
	runBegan      time.Duration
	runID         string // id of the event that started the run
	last          string // id of the last event
	trace         string // trace id of the run
	input, output int    // tokens of the run so far

	story   *story  // nil for a sub-agent
	turns   []turn  // still to come; the first is the open run's
	done    int     // steps of the first turn that are finished
	resume  bool    // the next run continues one that was lost
	percent float64 // of the open run
	answer  string  // to the last request for input
}

func newAgent(f *Fleet, index int) *agent {
	p := &profiles[index%len(profiles)]
	a := &agent{
		fleet: f, index: index, profile: p,
		name: fmt.Sprintf("%s%s-%d", f.prefix, p.name, index/len(profiles)+1),
		told: index / len(profiles),
		rng:  rand.New(rand.NewPCG(f.cfg.Seed, uint64(index))),
		acks: map[string][]byte{},
	}
	// Two agents in a row share a project, and a person works on one project.
	team := index / 2 % min(len(projects), 3+f.cfg.Agents/25)
	a.project = &projects[team]
	person := (team + index/len(projects)%2*len(projects)) % len(people)
	a.person = f.prefix + people[person]
	host := fmt.Sprint(f.prefix, "pc", 1+person)
	if p.onServer {
		host = fmt.Sprint(f.prefix, "ci", 1+index/len(profiles)%8)
	}
	a.source = "aep://" + host + "/agent/" + a.name
	a.level = []level{levelRedacted, levelFull, levelRedacted, levelRedacted, levelFull, levelMetadata}[index%6]
	a.fresh = true
	a.add(0.3*float64(index%16), func() []byte { return a.presence("online") })
	a.schedule()
	return a
}

// add appends an event to the plan.
func (a *agent) add(wait float64, do func() []byte) {
	a.plan = append(a.plan, task{wait: wait, do: do})
}

// insert puts events before all others of the plan.
func (a *agent) insert(tasks ...task) { a.plan = append(tasks, a.plan...) }

// act makes the event that is due.
func (a *agent) act(now time.Duration) (text []byte, fresh bool) {
	a.now = now
	list := &a.plan
	if len(a.urgent) > 0 {
		list = &a.urgent
	}
	t := (*list)[0]
	*list = (*list)[1:]
	text = t.do()
	fresh, a.fresh = a.fresh, false
	if len(a.plan)+len(a.urgent) == 0 && !a.gone {
		a.refill()
	}
	a.schedule()
	return text, fresh
}

// schedule sets when the agent acts next. An interruption restarts the planned
// wait.
func (a *agent) schedule() {
	switch {
	case len(a.urgent) > 0:
		a.due = a.now
	case a.held || len(a.plan) == 0:
		a.due = never
	case a.plan[0].at != 0:
		a.due = max(a.now, a.plan[0].at)
	default:
		seconds := a.plan[0].wait * a.fleet.scale * (0.6 + 0.8*a.rng.Float64())
		a.due = a.now + time.Duration(min(seconds, 3600)*float64(time.Second))
	}
}

// refill plans what comes next.
func (a *agent) refill() {
	switch {
	case a.finishing:
		a.farewell()
	case a.main == nil || !a.main.open:
		a.planSession()
	case len(a.main.turns) > 0:
		a.planRun()
	default:
		a.planEnd()
	}
}

// newScope names a session. It is open once its first event is made.
func (a *agent) newScope() *scope {
	a.names++
	s := &scope{name: fmt.Sprintf("%s.%s.%d", strings.TrimPrefix(a.name, a.fleet.prefix), a.fleet.tag, a.names)}
	if a.past = append(a.past, s); len(a.past) > pastSessions {
		first := 0
		if a.past[0] == a.main {
			first = 1
		}
		a.past = slices.Delete(a.past, first, first+1)
	}
	return s
}

// scopeOf returns a session that the agent remembers, nil if it does not.
func (a *agent) scopeOf(name string) *scope {
	for _, s := range a.past {
		if s.name == name {
			return s
		}
	}
	return nil
}

// finish makes the agent end everything that is open, after its urgent events.
func (a *agent) finish(now time.Duration) {
	a.plan = nil
	a.finishing = true
	a.held = false
	if len(a.urgent) == 0 {
		a.farewell()
	}
	a.now = max(a.now, now)
	a.schedule()
}

// farewell plans the agent's last events.
func (a *agent) farewell() {
	a.gone = true
	if a.question != nil {
		a.add(0, a.drop)
	}
	for _, s := range slices.Backward(a.past) { // sub-agents first
		if s.run != "" {
			a.add(0, func() []byte { return a.cancelRun(s, "shutdown", "the demonstration ends", "") })
		}
		if s.open {
			a.add(0, func() []byte { return a.endSession(s, "normal", "") })
		}
	}
	a.add(0, func() []byte { return a.presence("offline") })
}

// chance returns true with probability p.
func (a *agent) chance(p float64) bool { return a.rng.Float64() < p }
