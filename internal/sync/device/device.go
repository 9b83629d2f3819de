package device

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

var (
	ErrNoRelays = errors.New("the device has no relay: add one first")
	// ErrOwnerClosed means that a relay has closed the owner (D34). Only a re-key
	// helps.
	ErrOwnerClosed = errors.New("the owner is closed at the relay: re-key the device to continue")
	// ErrLostAgain means that a relay lost the owner again right after a re-seed
	// (D35).
	ErrLostAgain = errors.New("the relay has lost the owner's data again after all rows were resent")
)

// Options configure a device. Zero fields take their defaults.
type Options struct {
	// Now is the wall clock; nil is time.Now. Any goroutine calls it.
	Now func() time.Time
	// Log receives warnings and retried errors, never secrets or rows. nil
	// discards them.
	Log *slog.Logger
	// SchemaVersion overrides the stored version, unless it is 0.
	SchemaVersion int
	// Roots are the certificate authorities to trust; nil selects the system's.
	Roots *x509.CertPool
	// Transport makes the requests; nil selects one with timeouts.
	Transport http.RoundTripper
	// Pace is the pause between polls and after network errors (default 5 s).
	// TerminalPause follows a refusal that a retry would repeat (default 5 min).
	// ReseedPause separates a relay's first two automatic re-seeds (default 1
	// min). See D34 and D35.
	Pace, TerminalPause, ReseedPause time.Duration
	// PushEvents and PullEvents limit the events per request (default 1,000).
	// SeenMax and DeferredMax are passed to the store.
	PushEvents, PullEvents int
	SeenMax, DeferredMax   int
}

func (o Options) withDefaults() Options {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	orInt := func(p *int, n int) {
		if *p <= 0 {
			*p = n
		}
	}
	orTime := func(p *time.Duration, d time.Duration) {
		if *p <= 0 {
			*p = d
		}
	}
	orInt(&o.PushEvents, 1000)
	orInt(&o.PullEvents, 1000)
	orTime(&o.Pace, 5*time.Second)
	orTime(&o.TerminalPause, 5*time.Minute)
	orTime(&o.ReseedPause, time.Minute)
	return o
}

// Device is one device of one owner: its database, its credential and its
// relays. Any goroutine may use it; several processes may hold one directory.
type Device struct {
	// Immutable after construction.
	dir   string
	o     Options // with defaults
	store *devicestore.Store
	// load rereads the credential after another process has re-keyed the device.
	load func(owner string) (*synccrypt.Identity, error)

	// Atomic.
	id           atomic.Pointer[synccrypt.Identity]
	schema       atomic.Int64 // the stored schema version, as last read
	warnedBehind atomic.Bool  // the warning about a clock that is behind was logged
	lostUnsent   atomic.Int64 // unsent edits that have lost since the last sumUpLostUnsent

	mu sync.Mutex
	// Guarded by mu.
	peers     map[string]*peer
	listeners map[*listener]struct{}
}

// newDevice returns a device on an open store; id is the store's owner.
func newDevice(dir string, store *devicestore.Store, id *synccrypt.Identity, load func(owner string) (*synccrypt.Identity, error), o Options) *Device {
	d := &Device{
		dir: dir, o: o.withDefaults(), store: store, load: load,
		peers: map[string]*peer{}, listeners: map[*listener]struct{}{},
	}
	d.id.Store(id)
	return d
}

// closeConnections closes the idle connections to all relays.
func (d *Device) closeConnections() {
	d.forgetPeers(func(string) bool { return false })
}

// identity returns the database's current owner, which another process may have
// changed. A caller that also needs a relay's generation must read that first.
// A race then pairs an old generation with the new identity, and the store
// rejects the result.
func (d *Device) identity() (*synccrypt.Identity, error) {
	owner, err := d.store.Owner()
	if err != nil {
		return nil, err
	}
	if id := d.id.Load(); id != nil && id.OwnerID == owner {
		return id, nil
	}
	id, err := d.load(owner)
	switch {
	case err != nil:
		return nil, err
	case id.OwnerID != owner:
		return nil, fmt.Errorf("the credential belongs to owner %s and the database to %s", id.OwnerID, owner)
	}
	d.id.Store(id)
	return id, nil
}

// AddRelay adds a relay by its http, https or unix URL, as RelayURL spells it:
// every current row is queued for it (D31). A known relay only gets the URL's new
// registration token (D56). The errors are client.ErrURL and
// devicestore.ErrRelayExists.
func (d *Device) AddRelay(url string) error {
	url, err := RelayURL(url)
	if err != nil {
		return err
	}
	known, err := d.findRelay(url)
	switch _, token := splitRegistration(url); {
	case err != nil:
	case token == syncwire.MaskedToken:
		err = fmt.Errorf("%w: replace %s with the registration token", client.ErrURL, token)
	case known.URL == "":
		_, err = d.store.AddRelay(url)
	case known.URL == url || token == "":
		err = fmt.Errorf("%w: %s", devicestore.ErrRelayExists, known.Name())
	default:
		err = d.store.SetRelayURL(known.ID, url)
	}
	if err == nil {
		d.wrote()
	}
	return err
}

// RemoveRelay forgets a relay and all that was queued for it. url needs no
// registration token. The errors are client.ErrURL and devicestore.ErrNoRelay.
func (d *Device) RemoveRelay(url string) error {
	url, err := RelayURL(url)
	if err != nil {
		return err
	}
	known, err := d.findRelay(url)
	if err != nil {
		return err
	}
	err = d.store.RemoveRelay(cmp.Or(known.URL, url))
	_ = platform.Remove(d.lastChunksPath(known.ID)) // there may be none
	d.wrote()
	return err
}

// listener notifies one Follow of local writes.
type listener struct{ wrote chan struct{} } // capacity 1

// wrote notifies every Follow in this process of a local write, so that it
// pushes at once despite any back-off (D34).
func (d *Device) wrote() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for l := range d.listeners {
		poke(l.wrote)
	}
}

// listen adds a listener; the returned function removes it.
func (d *Device) listen() (*listener, func()) {
	l := &listener{wrote: make(chan struct{}, 1)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.listeners[l] = struct{}{}
	return l, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.listeners, l)
	}
}

// poke signals a channel of capacity 1 without blocking.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
