package push

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	questionType = "attention.requested"
	failedType   = "run.failed"
)

// How long news must stand before a device is told (R2206, R2207).
const (
	ownWait    = 3 * time.Second
	othersWait = 30 * time.Second
)

const (
	// maxQuestionAge and maxRunAge keep a node that reads old events from announcing them.
	maxQuestionAge = 24 * time.Hour
	maxRunAge      = 10 * time.Minute
	// clockSlack allows for the coarse times of stored events.
	clockSlack = 5 * time.Second
)

// Limits of the queues (R2214).
const (
	maxInboxEvents = 8192
	maxInboxBytes  = 32 << 20
	maxQueued      = 1024 // of a device
)

// inbox is a fleet's events that the devices have not been offered yet. It exists while
// a goroutine serves it. Guarded by Service.mu.
type inbox struct {
	events      []storedEvent
	bytes       int64
	hasQuestion bool
}

type storedEvent struct {
	*aep.Event
	at time.Time

	// Of a question, once it has left the inbox.
	addressees []string
	isHandover bool     // it only gives an open kept question to other people
	named      []string // whom a handover adds
}

func (e *storedEvent) readPeople() {
	e.addressees = e.Addressees()
	e.isHandover = aep.IsKeptSession(e.Session()) && attribute(e.Event, aep.AttrReason) == aep.ReasonReplaced
	if e.isHandover {
		_ = json.Unmarshal([]byte(attribute(e.Event, aep.AttrNamed)), &e.named) // missing if it adds nobody
	}
}

// isFor reports whether an event names nobody, or g. A plain token has no name to look for (R4362).
func (e storedEvent) isFor(g *auth.Grant) bool {
	return len(e.addressees) == 0 || g.IsPlain() || slices.Contains(e.addressees, g.Name)
}

// news is a question or the end of a run. It retains no event. Immutable.
type news struct {
	fleet   *hub.Fleet
	topic   summary.Topic
	typ     string
	key     key
	first   key // of the question that this one may repeat for the terminal, or else key
	cause   key // of the request that a handover replaces
	owner   string
	expires time.Time // zero for never
	words
}

// notice is news in a device's queue.
type notice struct {
	*news
	grant *auth.Grant // whose filter has matched the event
	due   time.Time
	tries int
	quiet bool             // a handover that is no news to this device: it only counts as waiting
	state summary.Standing // when it was last looked up
}

// note implements hub.NewsFunc.
func (s *Service) note(f *hub.Fleet, ev *aep.Event, millis int64) {
	e := storedEvent{Event: ev, at: time.UnixMilli(millis)}
	maxAge := maxRunAge
	if ev.Type() == questionType {
		maxAge = maxQuestionAge
	}
	if time.Since(e.at) > maxAge {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.inboxes[f]
	if in == nil {
		in = new(inbox)
		s.inboxes[f] = in
		s.goLocked(func() { s.distribute(f) })
	}
	isQuestion := ev.Type() == questionType
	isFirstQuestion := isQuestion && !in.hasQuestion
	if s.isFullLocked(in) && !isFirstQuestion {
		s.dropped.Add(1)
		return
	}
	in.events = append(in.events, e)
	in.hasQuestion = in.hasQuestion || isQuestion
	in.bytes += int64(ev.SizeBytes())
	s.inboxBytes += int64(ev.SizeBytes())
}

// isFullLocked lets an inbox grow while it has less than is free of the budget, so that
// busy fleets leave room for others (R3027).
func (s *Service) isFullLocked(in *inbox) bool {
	free := s.hub.Memory.Fit(math.MaxInt64) - s.inboxBytes
	return len(in.events) >= maxInboxEvents || in.bytes >= min(maxInboxBytes, free)
}

func (s *Service) noteOpenQuestions() {
	for _, f := range s.hub.All() {
		for _, q := range summary.OpenQuestionsIn(f.Summaries) {
			s.note(f, q.Event, q.Millis)
		}
	}
}

// gatherPause lets a busy fleet's events share one pass over the devices.
const gatherPause = 100 * time.Millisecond

// distribute serves a fleet's inbox until it is empty.
func (s *Service) distribute(f *hub.Fleet) {
	for s.sleep(gatherPause, nil) {
		events, bytes := s.takeInbox(f)
		if len(events) == 0 {
			return
		}
		for i, e := range events {
			if e.Type() == questionType {
				events[i].readPeople()
			}
		}
		made := make([]*news, len(events))
		for _, d := range s.devicesOf(f.Name) {
			s.offer(d, f, events, made)
		}
		s.mu.Lock()
		s.inboxBytes -= bytes
		s.mu.Unlock()
	}
}

func (s *Service) takeInbox(f *hub.Fleet) (events []storedEvent, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.inboxes[f]
	events, bytes = in.events, in.bytes
	*in = inbox{}
	if len(events) == 0 {
		delete(s.inboxes, f)
	}
	return events, bytes
}

// offer queues the events that a device may have and wants. made caches their news.
func (s *Service) offer(d *device, f *hub.Fleet, events []storedEvent, made []*news) {
	h := s.holderOf(d)
	g := h.grant
	if g == nil || !g.Sees(f.Name) {
		return
	}
	var notices []notice
	now := time.Now()
	for i, e := range events {
		isEarlier := e.at.Add(clockSlack).Before(d.since)
		if isEarlier || !h.wants(e.Type()) || !e.isFor(g) || (g.Filter != nil && !g.Filter.Match(e.Event)) {
			continue
		}
		if made[i] == nil {
			made[i] = newsOf(f, e.Event)
		}
		if n := made[i]; g.MayAnswer(n.owner) {
			quiet := e.isHandover && !slices.Contains(e.named, g.Name)
			notices = append(notices, notice{news: n, grant: g, due: now.Add(n.waitFor(g)), quiet: quiet})
		}
	}
	s.enqueue(d, notices)
}

func (r *registration) wants(typ string) bool {
	switch typ {
	case questionType:
		return true
	case failedType:
		return r.Failed
	}
	return r.Finished
}

func newsOf(f *hub.Fleet, ev *aep.Event) *news {
	n := &news{
		fleet: f, topic: summary.TopicOf(ev), typ: strings.Clone(ev.Type()), key: keyOf(f.Name, ev.Session(), ev.Type(), ev.ID()),
		owner: f.OwnerOf(ev.Session()), words: wordsOf(f.Name, ev),
	}
	n.first = n.key
	if n.typ != questionType {
		return n
	}
	// When its wait ends, an adapter asks again for the tool's own dialog, with the first
	// question as the cause (R1421). To a person, both are one question.
	if cause := attribute(ev, "cause"); cause != "" {
		n.cause = keyOf(f.Name, ev.Session(), questionType, cause)
		if !ev.AnswersByControl() {
			n.first = n.cause
		}
	}
	n.expires, _ = time.Parse(time.RFC3339, ev.DataString("expires_at"))
	return n
}

func (n *news) waitFor(g *auth.Grant) time.Duration {
	if n.typ == questionType && n.owner != "" && n.owner != g.Person() {
		return othersWait
	}
	return ownWait
}

func (s *Service) enqueue(d *device, notices []notice) {
	if len(notices) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasLocked(d) {
		return
	}
	for _, n := range notices {
		// A handover closes the earlier request, so it takes the place of one that is yet to be told.
		isOwed := func(earlier notice) bool { return earlier.key == n.cause && !earlier.quiet && !d.told.has(earlier.key) }
		n.quiet = n.quiet && !slices.ContainsFunc(d.queue, isOwed)
		d.queue = append(d.queue, n)
	}
	s.trimQueueLocked(d, maxQueued)
	d.signal()
	if !d.delivering {
		d.delivering = true
		s.startDeliveryLocked(d, notices[0].fleet)
	}
}

// trim drops the oldest quiet notices and those of runs, and then those of questions.
func trim(queue []notice, excess int) []notice {
	queue = slices.DeleteFunc(queue, func(n notice) bool {
		if excess == 0 || (n.typ == questionType && !n.quiet) {
			return false
		}
		excess--
		return true
	})
	return queue[excess:]
}
