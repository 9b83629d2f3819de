package forward

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

var (
	// maxWaiting is twice a fleet's live questions (R5024), and has room for them at their
	// largest. Beyond it, the question that is due first is settled early.
	maxWaiting = amount{count: 20_000, bytes: 1 << 30}
	// maxListed is what the list holds. Each change rewrites it, and 1.13 takes no more.
	maxListed = amount{count: 1024, bytes: 4 << 20}
)

// amount measures questions, and their events.
type amount struct{ count, bytes int }

func (a amount) plus(count, bytes int) amount { return amount{a.count + count, a.bytes + bytes} }
func (a amount) exceeds(limit amount) bool    { return a.count > limit.count || a.bytes > limit.bytes }

// waiting has the questions whose Options.OpenFor has not passed (R2280). Each change is on the
// disk when it returns.
//
// The file at path lists as many questions as maxListed allows. Each further one is a list of one,
// in a directory beside it, and its event is not kept in memory. So neither the cost of a change
// nor the memory follows the bytes that wait.
type waiting struct {
	path      string
	questions []*waitingQuestion // the one that is due first comes first
	byKey     map[string]*waitingQuestion
	all       amount
	listed    amount // of those in the file at path
}

type waitingQuestion struct {
	Due   time.Time `json:"due"`
	Key   string    `json:"key"`   // from keyOf
	Event []byte    `json:"event"` // not raw JSON, whose encoding would change its text; see read
	// Fleet is set if the relay has named it. A later run may have another Options.Follow.ShowFleet.
	Fleet string `json:"fleet,omitempty"`
	// HiddenFleet is that of render.Event.
	HiddenFleet string `json:"hidden_fleet,omitempty"`
	// Token is the origin.token that read it, or "" for the one that ran last.
	Token string `json:"token,omitempty"`
	// Webhook is the Webhook.urlDigest that it was meant for, if that is known.
	Webhook string `json:"webhook,omitempty"`

	file string // its own, or "" if it is in the list
	size int    // of Event
}

// read returns a copy of the question that has its Event.
func (q *waitingQuestion) read() (waitingQuestion, error) {
	if q.file == "" {
		return *q, nil
	}
	list, err := readQuestions(q.file)
	if err != nil || len(list) != 1 {
		return waitingQuestion{}, cmp.Or(err, fmt.Errorf("the question in %s: %w", q.file, fs.ErrNotExist))
	}
	return list[0], nil
}

func (q *waitingQuestion) parse() (e render.Event, isObject bool) {
	e, isObject = render.Parse(q.Event)
	e.Fleet, e.HiddenFleet = q.Fleet, q.HiddenFleet
	return e, isObject
}

// readQuestions reads a file, which may be missing.
func readQuestions(path string) (list []waitingQuestion, err error) {
	limit := maxWaiting.bytes / 2 * 3 // with room for base64 and the other members
	err = client.ReadFile(path, limit, func(text []byte) error { return json.Unmarshal(text, &list) })
	return list, err
}

func writeQuestions(path string, list ...*waitingQuestion) error {
	text, _ := json.Marshal(list) // times, strings and bytes
	return explainUnsaved(client.WriteFile(path, text))
}

func explainUnsaved(err error) error {
	if err != nil {
		return fmt.Errorf("the questions that wait cannot be saved: %w", err)
	}
	return nil
}

func (w *waiting) dir() string { return w.path + ".d" }

// load reads the files, which may be missing.
func (w *waiting) load() error {
	list, err := readQuestions(w.path)
	if err != nil {
		return err
	}
	for _, q := range list {
		e, _ := q.parse()
		q.Key = keyOf(&e, e.ID) // stored keys may lack the session
		w.hold(q, "")
	}
	entries, err := os.ReadDir(w.dir())
	if err := unlessMissing(err); err != nil {
		return err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".json" { // a kill can leave an unfinished copy
			continue
		}
		file := filepath.Join(w.dir(), entry.Name())
		list, err := readQuestions(file)
		if err != nil {
			return err
		}
		if len(list) == 1 {
			w.hold(list[0], file)
		}
	}
	slices.SortStableFunc(w.questions, func(a, b *waitingQuestion) int { return a.Due.Compare(b.Due) })
	return nil
}

// hold appends a question in memory, and leaves the order to its caller.
func (w *waiting) hold(q waitingQuestion, file string) *waitingQuestion {
	q.file, q.size = file, len(q.Event)
	w.all = w.all.plus(1, q.size)
	if file == "" {
		w.listed = w.listed.plus(1, q.size)
	} else {
		q.Event = nil
	}
	if w.byKey == nil {
		w.byKey = map[string]*waitingQuestion{}
	}
	w.byKey[q.Key] = &q
	w.questions = append(w.questions, &q)
	return &q
}

func (w *waiting) saveList() error {
	return writeQuestions(w.path, slices.DeleteFunc(slices.Clone(w.questions), func(q *waitingQuestion) bool { return q.file != "" })...)
}

// find returns the question with the given ID in an event's session, or nil.
func (w *waiting) find(e *render.Event, id string) *waitingQuestion {
	for _, key := range keysOf(e, id) {
		if q := w.byKey[key]; q != nil {
			return q
		}
	}
	return nil
}

// add keeps a question once. Its repetition for the terminal does not begin to wait anew.
// A kept question's next round takes the earlier one's place.
func (w *waiting) add(e *render.Event, text []byte, due time.Time, token, webhook string) error {
	if w.find(e, e.ID) != nil {
		return nil
	}
	first := w.find(e, e.Cause)
	isNextRound := first != nil && e.Kept.Reason != ""
	if isNextRound || (first != nil && e.InTerminal()) {
		due = first.Due
	}
	err := w.insert(waitingQuestion{
		Due: due, Key: keyOf(e, e.ID), Event: bytes.Clone(text), Fleet: e.Fleet, HiddenFleet: e.HiddenFleet, Token: token, Webhook: webhook,
	})
	if err != nil || !isNextRound {
		return err
	}
	return w.remove(slices.Index(w.questions, first))
}

func (w *waiting) insert(q waitingQuestion) error {
	var file string
	if w.listed.plus(1, len(q.Event)).exceeds(maxListed) {
		file = filepath.Join(w.dir(), q.Key+".json")
		if err := w.makeDir(); err != nil {
			return explainUnsaved(err)
		}
		if err := writeQuestions(file, &q); err != nil {
			return err
		}
	}
	at := sort.Search(len(w.questions), func(i int) bool { return w.questions[i].Due.After(q.Due) })
	held := w.hold(q, file)
	copy(w.questions[at+1:], w.questions[at:])
	w.questions[at] = held
	if file != "" {
		return nil
	}
	return w.saveList()
}

func (w *waiting) makeDir() error {
	if exists(w.dir()) {
		return nil
	}
	if err := os.Mkdir(w.dir(), 0o700); err != nil {
		return err
	}
	return client.SyncDir(filepath.Dir(w.dir()))
}

// remove forgets the question at an index. After a power cut it may wait, and be sent, again.
func (w *waiting) remove(index int) error {
	q := w.questions[index]
	w.questions = slices.Delete(w.questions, index, index+1)
	delete(w.byKey, q.Key)
	w.all = w.all.plus(-1, -q.size)
	if q.file != "" {
		return explainUnsaved(unlessMissing(os.Remove(q.file)))
	}
	w.listed = w.listed.plus(-1, -q.size)
	return w.saveList()
}

func (w *waiting) isOverfull() bool { return w.all.exceeds(maxWaiting) }
func (w *waiting) isHalfFull() bool {
	return w.all.exceeds(amount{maxWaiting.count / 2, maxWaiting.bytes / 2})
}
