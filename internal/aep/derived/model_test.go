package derived_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// The model takes random steps with one or two relays on a history.db, in simulated time.
// After each step, the rows and totals of each relay that has read the whole log must equal a
// naive fold of it, or say that they are incomplete. They may say so only after a real loss:
// the log has dropped events while a relay lagged or could not save.
//
// The steps follow from the seed. To repeat a run, and to try further seeds:
//
//	go test ./internal/aep/derived -run TestDerivedStateEqualsAFoldOfTheLog -derived.seed=7 -derived.runs=100
var (
	firstModelSeed = flag.Uint64("derived.seed", 1, "the first seed of the model of derived state")
	modelRuns      = flag.Uint64("derived.runs", 0, "how many seeds it tries; 0 for the default")
)

const (
	modelSteps = 60
	modelPoll  = 10 * time.Second // after this, each relay has read the others' batches

	modelLogBytes    = 256 << 10
	modelVolumeBytes = 1 << 20
	// fillerFleets share the log, so a fleet's share is less than what makes a save due.
	fillerFleets  = 10
	fillerSession = "filler"
	fillerBytes   = 8 << 10
)

// modelFleets have jobs with the same names.
var modelFleets = []string{"blue", "red"}

// modelZones are those of the readers. Their offsets are those of January, when the simulated time begins.
var modelZones = []*time.Location{time.UTC, time.FixedZone("America/Los_Angeles", -8*3600), time.FixedZone("Asia/Tokyo", 9*3600)}

// Covers R1600, R1602, R1603, R1607, R1608, R1815, R2300, R2301, R2302, R2304, R2306, R2314,
// R2316, R2600, R3541, R3543, R3544, USAGE-1, DERIVED-7 and DERIVED-8.
func TestDerivedStateEqualsAFoldOfTheLog(t *testing.T) {
	t.Parallel()
	runs := *modelRuns
	if runs == 0 {
		runs = slow.Size[uint64](3, 120)
	}
	for seed := *firstModelSeed; seed < *firstModelSeed+runs; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), historystore.FileName)
			synctest.Test(t, func(t *testing.T) { newStateModel(t, path, seed).run() })
		})
	}
}

// stateModel is a file, its relays, and all that they have stored.
type stateModel struct {
	t      *testing.T
	random *rand.Rand
	cfg    historystore.Config
	relays []*modelRelay
	jobs   []*job

	began   time.Time // after the log's first record, and before any job's
	fillers map[string]uint64
	drops   *history.Drops // as last seen
	hasLost bool           // there has been a real loss
	steps   []string
}

// newStateModel goes through all kinds of file and numbers of relays in six seeds.
func newStateModel(t *testing.T, path string, seed uint64) *stateModel {
	time.Sleep(time.Until(simloop.NewClock().Now())) // a rig expires totals by its loop's clock
	m := &stateModel{t: t, random: rand.New(rand.NewPCG(seed, 0)), fillers: map[string]uint64{}, drops: new(history.Drops)}
	m.cfg = historystore.Config{Path: path, NoSync: true, PollInterval: modelPoll, UpkeepInterval: modelPoll}
	switch seed % 3 {
	case 0:
		m.cfg.MaxBytes = 64 << 20 // it never trims
	case 1:
		m.note("the log has %d KiB", modelLogBytes>>10)
		m.cfg.MaxBytes = modelLogBytes
	case 2:
		m.note("the volume has %d KiB", modelVolumeBytes>>10)
		m.cfg.MaxBytes = 64 << 20
		m.cfg.FreeBytes = func(string) (int64, error) {
			return modelVolumeBytes - sqldb.Size(path) - sqldb.Size(path+"-wal"), nil
		}
	}
	for _, name := range []string{"A", "B"}[:1+seed%2] {
		m.relays = append(m.relays, startModelRelay(t, name, m.cfg))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("steps:\n%s", strings.Join(m.steps, "\n"))
		}
	})
	m.pad(m.relays[0], fillerSession)
	m.began = time.Now()
	if seed%3 != 0 {
		m.fillUp()
	}
	return m
}

func (m *stateModel) note(format string, args ...any) {
	m.steps = append(m.steps, time.Now().UTC().Format("01-02 15:04:05 ")+fmt.Sprintf(format, args...))
}

func pickFrom[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

func (m *stateModel) run() {
	for step := range modelSteps {
		for range m.random.IntN(4) {
			m.publish()
		}
		m.disturb(step >= modelSteps/2) // a loss excuses much of what follows it
		m.settle()
		for _, r := range m.relays {
			if !r.lags() {
				m.check(r)
			}
		}
	}
}

// disturb takes one step. Only with losses may it cause a real one.
func (m *stateModel) disturb(losses bool) {
	i := m.random.IntN(len(m.relays))
	r := m.relays[i]
	switch choice := m.random.IntN(26); {
	case choice < 4:
		m.evict(r)
	case choice < 6:
		m.claim(r)
	case choice < 8:
		m.delete()
	case choice < 10:
		m.note("stop %s", r.name)
		m.restart(i)
	case choice < 12:
		m.note("kill %s", r.name)
		r.killAfter(0)
		m.restart(i)
	case choice < 15:
		m.cutSave(r)
		m.restart(i)
	case choice < 18:
		m.exceedShare(losses)
	case choice < 21:
		m.lag(r)
	case choice == 21 && losses:
		m.toggleSaves(r)
	case choice >= 24:
		m.erase()
	case choice == 22:
		m.pause()
	default:
		m.note("wait for a save")
		time.Sleep(11 * time.Minute)
	}
}

// settle lets each relay read what it may, and do what is due.
func (m *stateModel) settle() {
	time.Sleep(modelPoll + time.Second)
	synctest.Wait()
	for _, r := range m.relays {
		r.Run()
	}
	m.noteDrops()
}

// writer returns a relay that does not lag. There always is one.
func (m *stateModel) writer() *modelRelay {
	return pickFrom(m.random, slices.DeleteFunc(slices.Clone(m.relays), (*modelRelay).lags))
}

// submit stores records, and returns when. No two have the same time.
func (m *stateModel) submit(r *modelRelay, records ...history.Record) (stored time.Time) {
	time.Sleep(time.Millisecond)
	stored = time.Now()
	r.Submit(records...)
	synctest.Wait()
	m.noteDrops()
	return stored
}

func (m *stateModel) logState() history.State {
	state, err := m.relays[0].File.State(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	return state
}

// anyJob returns one of the latest few, or now and then a new one.
func (m *stateModel) anyJob() *job {
	if len(m.jobs) == 0 || m.random.IntN(12) == 0 {
		n := len(m.jobs)
		m.jobs = append(m.jobs, &job{
			fleet: modelFleets[n%2], name: fmt.Sprint("job", n/2),
			agents: map[string]*modelAgent{}, clocks: map[string]time.Time{},
		})
	}
	return pickFrom(m.random, m.jobs[max(len(m.jobs)-3, 0):])
}

// publish lets an agent send new events, or earlier ones again, or both.
func (m *stateModel) publish() {
	j := m.anyJob()
	session := j.name + pickFrom(m.random, jobSuffixes)
	a := j.agents[session]
	if a == nil {
		a = &modelAgent{job: j, session: session, totals: m.random.IntN(2) == 0}
		j.agents[session] = a
	}
	from := len(a.events)
	if m.random.IntN(4) == 0 {
		from = m.random.IntN(from + 1)
	}
	for range m.random.IntN(5) {
		a.act(m.random)
	}
	if from == len(a.events) {
		return
	}
	var records []history.Record
	var told []string
	for _, e := range a.events[from:] {
		records = append(records, history.Record{Fleet: j.fleet, Session: session, Text: []byte(e.JSON())})
		told = append(told, fmt.Sprint(e.Type, e.used, e.time.UTC().Format("@02T15")))
	}
	r := m.writer()
	stored := m.submit(r, records...)
	batch := r.Journal.Stats().Applied
	m.note("%s/%s sends from %d on to %s, batch %d: %s", j.fleet, session, from, r.name, batch, told)
	if len(j.log) == 0 {
		j.firstBatch = batch
	}
	for _, e := range a.events[from:] {
		j.log = append(j.log, logRecord{session, e, stored})
	}
}

// delete erases a session. Its agent goes on, or another one takes its name.
func (m *stateModel) delete() {
	j := m.anyJob()
	sessions := slices.Sorted(maps.Keys(foldRows(j.log)))
	if len(sessions) == 0 {
		return
	}
	r, session := m.writer(), pickFrom(m.random, sessions)
	stored := m.submit(r, history.Record{Kind: history.KindDelete, Fleet: j.fleet, Session: session})
	j.log = append(j.log, logRecord{session: session, stored: stored})
	m.note("delete %s/%s on %s, batch %d", j.fleet, session, r.name, r.Journal.Stats().Applied)
	if m.random.IntN(2) == 0 {
		m.note("it begins anew")
		delete(j.agents, session)
	}
	if slices.ContainsFunc(m.relays, (*modelRelay).savesFail) { // erasure does not wait for ever
		m.expose(j)
	}
}

// erase ends a fleet, and may kill the relay before it has saved that. The next fleet uses the
// same names, and some of its agents resend the same events.
func (m *stateModel) erase() {
	r, fleet := m.writer(), m.anyJob().fleet
	kills := m.random.IntN(3) == 0
	if kills {
		r.killAfter(m.random.IntN(2))
	}
	m.submit(r, history.Record{Kind: history.KindErase, Fleet: fleet})
	m.note("erase %s on %s, batch %d", fleet, r.name, r.Journal.Stats().Applied)
	for _, j := range m.jobs {
		if j.fleet != fleet {
			continue
		}
		j.log = nil
		j.exposed = false
		j.lostSummary = false
		if m.random.IntN(2) == 0 {
			clear(j.agents)
		}
	}
	if kills {
		m.note("kill %s", r.name)
		m.restart(slices.Index(m.relays, r))
	}
}

func (m *stateModel) sessionsOf(fleet string) (sessions []string) {
	for _, j := range m.jobs {
		if j.fleet == fleet {
			sessions = append(sessions, slices.Sorted(maps.Keys(j.agents))...)
		}
	}
	return sessions
}

func (m *stateModel) evict(r *modelRelay) {
	fleet := m.anyJob().fleet
	sessions := m.sessionsOf(fleet)
	count := 1 + m.random.IntN(len(sessions)+1)
	m.note("evict %d of %s on %s", count, fleet, r.name)
	evictSummaries(&r.FileRig, fleet, sessions, count)
}

// claim brings a summary back into memory, and keeps it there longer than others.
func (m *stateModel) claim(r *modelRelay) {
	if r.Journal.Stats().Restoring { // it lags within a recovery, and admits nobody
		return
	}
	if len(r.claims) == 2 {
		r.claims[0].Reset()
		r.claims = r.claims[1:]
	}
	j := m.anyJob()
	session := j.name + pickFrom(m.random, jobSuffixes)
	m.note("claim %s/%s on %s", j.fleet, session, r.name)
	r.claims = append(r.claims, r.SocketWith("t-"+j.fleet, aeptest.HelloClaiming(adapterName, session)))
	r.SettleNow()
}

// cutSave makes the next save end between some summaries of a job.
func (m *stateModel) cutSave(r *modelRelay) {
	j := m.anyJob()
	sessions := slices.Sorted(maps.Keys(j.agents))
	parts := 1 + m.random.IntN(len(sessions)+1)
	m.note("kill %s after %d parts of a save, with one part each for %s of %s", r.name, parts, sessions, j.fleet)
	r.spreadNextSave(j.fleet, sessions)
	r.killAfter(parts)
}

func (m *stateModel) toggleSaves(r *modelRelay) {
	if r.savesFail() {
		m.note("%s can save again", r.name)
		r.cutSaves(allParts)
		return
	}
	m.note("%s cannot save", r.name)
	r.cutSaves(0)
}

func (m *stateModel) restart(i int) {
	m.relays[i].stop()
	m.relays[i] = startModelRelay(m.t, m.relays[i].name, m.cfg)
}

// pause stops all relays for some hours.
func (m *stateModel) pause() {
	d := time.Duration(1+m.random.IntN(30)) * time.Hour
	m.note("stop all for %v", d)
	for _, r := range m.relays {
		r.stop()
	}
	time.Sleep(d)
	for i, r := range m.relays {
		m.relays[i] = startModelRelay(m.t, r.name, m.cfg)
	}
}

// lag holds a second relay back, lets it read a little, or lets it catch up.
func (m *stateModel) lag(r *modelRelay) {
	if len(m.relays) == 1 {
		return
	}
	if i := slices.IndexFunc(m.relays, (*modelRelay).lags); i >= 0 {
		r = m.relays[i]
	}
	batch := r.Journal.Stats().Applied + m.random.Uint64N(4)
	if r.lags() && m.random.IntN(2) == 0 {
		m.note("%s catches up", r.name)
		batch = allBatches
	} else {
		m.note("%s reads up to batch %d", r.name, batch)
	}
	r.readTo(batch)
}

// pad stores an event that neither compresses nor counts.
func (m *stateModel) pad(r *modelRelay, fleet string) {
	noise := make([]byte, fillerBytes)
	for i := range noise {
		noise[i] = '#' + byte(m.random.IntN('Z'-'#'))
	}
	e := relaytest.Event{Session: fillerSession, Seq: m.fillers[fleet], Data: `{"pad":"` + string(noise) + `"}`}
	m.fillers[fleet]++
	m.submit(r, history.Record{Fleet: fleet, Session: fillerSession, Text: []byte(e.JSON())})
}

// fillUp lets other fleets write until the log trims.
func (m *stateModel) fillUp() {
	for i := 0; m.logState().Drops.Latest == 0; i++ {
		m.pad(m.relays[0], fmt.Sprint(fillerSession, i%fillerFleets))
		if len(m.relays) > 1 {
			m.settle()
		}
	}
}

// exceedShare makes a fleet of jobs exceed its share of a full log.
func (m *stateModel) exceedShare(losses bool) {
	if !losses {
		for _, r := range m.relays {
			r.readTo(allBatches)
		}
	}
	r, fleet, count := m.writer(), m.anyJob().fleet, 1+m.random.IntN(12)
	m.note("flood %s with %d events on %s", fleet, count, r.name)
	for range count {
		if len(m.relays) > 1 {
			m.settle()
		}
		m.pad(r, fleet)
	}
}

// noteDrops finds the real losses: batches that the log has just dropped before a relay had
// read them, or before one whose saves fail had saved them.
func (m *stateModel) noteDrops() {
	before, drops := m.drops, m.logState().Drops
	m.drops = drops
	safe := m.lastSafeBatch()
	isLost := func(was, is uint64) bool { return is > was && is > safe }
	lacksDeletion := isLost(before.Markers, drops.Markers) // no checkpoint is of use then (R1605)
	for _, fleet := range modelFleets {
		dropped := drops.Fleets[fleet].Batch
		if !lacksDeletion && !isLost(before.Fleets[fleet].Batch, dropped) {
			continue
		}
		m.hasLost = true
		for _, j := range m.jobs {
			if j.fleet == fleet && len(j.log) > 0 && j.firstBatch <= dropped {
				m.expose(j)
			}
		}
	}
}

// lastSafeBatch returns the batch up to which a trim must cost nothing.
func (m *stateModel) lastSafeBatch() uint64 {
	safe := uint64(allBatches)
	for _, r := range m.relays {
		if r.lags() {
			safe = min(safe, r.Journal.Stats().Applied)
		}
		if r.savesFail() {
			mark, err := r.File.Log.Get(history.ItemKey{Kind: history.ItemMark})
			if err != nil {
				m.t.Fatal(err)
			}
			safe = min(safe, mark.At.Batch)
		}
	}
	return safe
}

func (m *stateModel) expose(j *job) {
	if !j.exposed {
		m.note("%s/%s may have lost events", j.fleet, j.name)
	}
	j.exposed = true
	m.hasLost = true
}
