package age

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	operatorToken = "operator-0123456789"
	historyDays   = 7
	// usageDays is below the default, so that totals expire too, and their fleets with them.
	usageDays = 90
)

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: poll.Patience}

// relay is a process with a history, whose time is a clock's.
type relay struct {
	*process.Relay
	t        *testing.T
	program  string
	settings []string
	data     string
}

func startRelay(t *testing.T, c *clock, publicKey []byte) *relay {
	key := filepath.Join(t.TempDir(), "key.pub")
	fixture.NoError(t, os.WriteFile(key, publicKey, 0o600))
	access := fmt.Sprintf("max_fleets = 1000\n[fleet_defaults]\nowners = true\n[[issuer]]\nkeys = %q\n", key)
	r := &relay{t: t, program: buildWithClock(t), data: t.TempDir(), settings: []string{
		"TEST_CLOCK_FILE=" + c.file, "AEP_TOKEN=" + operatorToken, testrelay.Access(t, access),
		"SLUICE_SURFACES=aep", "SLUICE_MEMORY_LIMIT=off", "SLUICE_HISTORY=1GiB",
		fmt.Sprintf("SLUICE_HISTORY_AGE=%dh", 24*historyDays), fmt.Sprintf("SLUICE_USAGE_DAYS=%d", usageDays),
	}}
	r.start()
	return r
}

func (r *relay) start() {
	r.Relay = testrelay.Run(r.t, process.RelayCommand(r.program, []string{"serve", "--data", r.data}, r.settings...))
}

// restartedCopy starts a second relay on what r would leave if it were killed now.
func (r *relay) restartedCopy() *relay {
	copied := *r
	copied.data = r.t.TempDir()
	db, err := sqldb.Open(sqldb.Source(filepath.Join(r.data, "history.db"), poll.Patience))
	fixture.NoError(r.t, err)
	defer func() { _ = db.Close() }()
	fixture.NoError(r.t, db.Exec("VACUUM INTO ?", filepath.Join(copied.data, "history.db")))
	copied.start()
	return &copied
}

// request is one that may be repeated.
type request struct {
	method, target, token string
	contentType, body     string
}

// open returns a response of success. It tries again, since a jump of the clock can time
// out a connection that the relay accepts just then. Any goroutine.
func (r *relay) open(q request) (response *http.Response, err error) {
	poll.Within(poll.Patience, func() bool {
		response, err = r.openOnce(q)
		return err == nil || !r.Alive()
	})
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", q.method, q.target, err, r.Tail())
	}
	return response, nil
}

func (r *relay) openOnce(q request) (*http.Response, error) {
	req, err := http.NewRequest(q.method, "http://"+r.Addr+q.target, strings.NewReader(q.body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+q.token)
	req.Header.Set("AEP-Version", "0.1")
	req.Header.Set("Content-Type", q.contentType)
	response, err := client.Do(req)
	if err != nil || response.StatusCode < 300 {
		return response, err
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return nil, fmt.Errorf("%s: %s", response.Status, body)
}

// do returns the body of a response of success. Any goroutine.
func (r *relay) do(q request) ([]byte, error) {
	response, err := r.open(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// heapBytes returns the size of what is in use. It takes that from a heap profile, which reads
// it right after its collection. The metric would also count the garbage of making that profile
// and the page of metrics, which is some megabytes.
func (r *relay) heapBytes() (size float64, _ error) {
	if err := r.Collect(); err != nil { // only a second collection empties the pools
		return 0, err
	}
	profile, err := r.Page("/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc = ")
	_, err = fmt.Sscan(rest, &size)
	return size, err
}

// keepHeapProfile returns the name of a file that outlasts the test.
func (r *relay) keepHeapProfile(name string) string {
	profile, err := r.Page("/debug/pprof/heap")
	fixture.NoError(r.t, err)
	file, err := os.CreateTemp("", "sluice-"+name+"-*.pprof")
	fixture.NoError(r.t, err)
	defer file.Close()
	_, err = file.Write(profile)
	fixture.NoError(r.t, err)
	return file.Name()
}
