package auth

import (
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Covers R615 and R616.
func TestEqualTokensShareACheckAndAFullPoolIsBusy(t *testing.T) {
	a := New()
	a.valid.Store(&tokenSet{issuers: signed.Issuers{"any": nil}})
	var checks atomic.Int32
	var answered sync.WaitGroup
	release := make(chan struct{})
	verify := func() (*Grant, error) {
		checks.Add(1)
		<-release
		return &Grant{}, nil
	}
	answered.Add(maxWaiting / 2)
	for range maxWaiting / 2 {
		if err := a.pool.submit(&tokenCheck{verify: verify}, func(*Grant, error) { answered.Done() }); err != nil {
			t.Fatal(err)
		}
	}
	result := make(chan error, 1)
	a.Verify(netip.Addr{}, "e.x.y", func(_ *Grant, err error) { result <- err })
	if _, err := a.Authenticate([]byte("Bearer e.x.y"), "wrong", time.Now()); !errors.Is(err, ErrBusy) || !errors.Is(<-result, ErrBusy) {
		t.Errorf("with a full pool: %v", err)
	}
	close(release)
	answered.Wait()
	a.Verify(netip.Addr{}, "e.x.y", func(_ *Grant, err error) { result <- err })
	if err := <-result; err == nil || errors.Is(err, ErrBusy) || checks.Load() != 1 {
		t.Errorf("afterwards: %v, %d checks", err, checks.Load())
	}
}

// Covers R615 and R616.
func TestOneAddressCannotKeepOthersFromThePool(t *testing.T) {
	p := pool{workers: maxWorkers} // so that none starts
	var n uint64
	submit := func(client string) error {
		n++
		return p.submit(&tokenCheck{digest: digest{n}, client: netip.MustParseAddr(client)}, nil)
	}
	for range maxWaiting {
		_ = submit("2001:db8::1")
	}
	if err := submit("2001:db8::2"); !errors.Is(err, ErrBusy) || p.waiting != maxWaiting/2 {
		t.Fatalf("same network: %v with %d waiting", err, p.waiting)
	}
	if err := submit("192.0.2.1"); err != nil {
		t.Fatalf("another address: %v", err)
	}
	for turn := range p.waiting {
		c := p.next(normal)
		if c.client.Is4() && turn != 1 {
			t.Errorf("the other address waited for %d checks", turn)
		}
		p.finish(c, nil, ErrInvalid)
	}
	if len(p.queues)+len(p.turns)+p.waiting+p.queued != 0 {
		t.Errorf("%d queues, %d turns and %d waiters remain", len(p.queues), len(p.turns), p.waiting)
	}
}

// Covers R3150.
func TestOnlyALongQueueGetsEveryCore(t *testing.T) {
	for cores, want := range map[int][priorities]int{1: {1, 0}, 2: {1, 1}, 5: {2, 3}} {
		if got := workersFor(cores); got != want {
			t.Errorf("%d cores: %v", cores, got)
		}
	}
	f := func(tokens int, want [priorities]int) {
		t.Helper()
		var p pool
		var answered sync.WaitGroup
		started, release := make(chan struct{}, tokens), make(chan struct{})
		verify := func() (*Grant, error) {
			started <- struct{}{}
			<-release
			return &Grant{}, nil
		}
		answered.Add(tokens)
		for i := range uint64(tokens) {
			_ = p.submit(&tokenCheck{digest: digest{i}, verify: verify}, func(*Grant, error) { answered.Done() })
		}
		got := p.workers // none can retire yet
		if got != want {
			t.Errorf("%d tokens: workers %v, want %v", tokens, got, want)
		}
		for range got[normal] + got[background] {
			<-started
		}
		close(release)
		answered.Wait()
	}
	f(1, [priorities]int{normal: 1})
	f(longQueue-1, [priorities]int{normal: min(maxWorkers[normal], longQueue-1)})
	f(4000, maxWorkers)
}

func TestWaitingForKeysOccupiesNoWorker(t *testing.T) {
	var p pool
	fetched, result := make(chan struct{}), make(chan error)
	done := func(_ *Grant, err error) { result <- err }
	slow := &signed.KeysError{Fetched: fetched}
	for i := range maxWorkers[normal] {
		_ = p.submit(&tokenCheck{digest: digest{1, uint64(i)}, verify: func() (*Grant, error) { return nil, slow }}, done)
	}
	_ = p.submit(&tokenCheck{verify: func() (*Grant, error) { panic("parser") }}, done)
	if err := <-result; !errors.Is(err, ErrInvalid) {
		t.Errorf("first result: %v", err)
	}
	close(fetched)
	for range maxWorkers[normal] {
		if err := <-result; !errors.Is(err, slow) {
			t.Errorf("after the fetch: %v", err)
		}
	}
}

func TestVerdictCacheIsBoundedAndKeepsWhatIsUsed(t *testing.T) {
	var c verdictCache
	for i := range uint64(100) {
		c.put(digest{i}, &verdict{bytes: generationBytes / 4})
		if held := len(c.recent) + len(c.older); c.get(digest{0}) == nil || held > 8 {
			t.Fatalf("step %d: holds %d, the used one is %v", i, held, c.get(digest{0}))
		}
	}
	if c.sweep(time.Now()); len(c.recent)+len(c.older)+c.recentBytes != 0 {
		t.Errorf("after the sweep: %+v", c)
	}
}
