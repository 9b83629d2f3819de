package push

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/webpush"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Limits of one node (R2203).
const (
	maxGrantDevices = 32
	maxFleetDevices = 1024
	maxDevices      = 4096

	// A grant gets one more request each interval, up to a burst.
	requestInterval, requestBurst = time.Second, 60
	testInterval, testBurst       = 10 * time.Second, 6
)

// Errors that are no fault of the request's body.
var (
	ErrForeign = errors.New("this device is registered with the token of another grant")
	ErrFull    = fmt.Errorf("the relay has no room for another device: %d in a fleet, and %d in all (fixed limits)", maxFleetDevices, maxDevices)
	ErrTooSoon = errors.New("too many requests for devices; try again in a few seconds")
)

var errUnknown = errors.New("the relay does not know this device; turn notifications off and on again")

// Subscription is the body of POST /devices. All its texts are secrets.
type Subscription struct {
	Endpoint string `json:"endpoint"`
	P256DH   string `json:"p256dh"`
	Auth     string `json:"auth"`
	Key      string `json:"key"`
	Failed   bool   `json:"failed"`
	Finished bool   `json:"finished"`
}

// Registered is the answer to it.
type Registered struct {
	Until   time.Time `json:"until,omitzero"`
	Durable *bool     `json:"durable,omitempty"` // nil or false
	Gone    bool      `json:"gone,omitempty"`    // nothing was registered
}

// grantName is shared by the tokens of one grant.
type grantName struct {
	Fleet     string `json:"fleet"`
	Name      string `json:"name"`
	AllFleets bool   `json:"plain,omitempty"`
}

func nameOf(g *auth.Grant) grantName { return grantName{g.Fleet, g.Name, g.AllFleets} }

// registration is what a page has last said of its device. Immutable.
type registration struct {
	Subscription
	Contact string         `json:"contact"`
	Token   auth.Reference `json:"token"`
	Grant   grantName      `json:"grant"`
	Renewed time.Time      `json:"renewed"`

	url       *url.URL
	recipient *webpush.Recipient
	signer    *webpush.Signer
}

// parse checks the subscription, and fills in what follows from it.
func (r *registration) parse(allowed hosts) (err error) {
	r.Contact = contactOf(r.Contact) // a stored one may be private too
	r.url, err = allowed.check(r.Endpoint)
	if err != nil {
		return err
	}
	r.recipient, err = webpush.ParseRecipient(r.P256DH, r.Auth)
	if err != nil {
		return err
	}
	r.signer, err = webpush.ParseSigner(r.Key)
	return err
}

// device is a browser's subscription.
type device struct {
	// Immutable after construction.
	since time.Time // of its first registration
	wake  chan struct{}

	// Guarded by Service.mu.
	*registration
	told           memory // the questions and runs that it was told of
	signed         signedToken
	notBefore      time.Time // by its push service's Retry-After
	topicsRefilled time.Time // when its allowance of topics is whole again
	queue          []notice
	delivering     bool     // a goroutine serves the queue
	waiting        []notice // the questions that it was told of, and that were open at the last look; never changed in place
}

func newDevice(r *registration, since time.Time) *device {
	return &device{registration: r, since: since, wake: make(chan struct{}, 1)}
}

// Admit returns ErrTooSoon if a grant makes too many requests. Loops may call it.
func (s *Service) Admit(g *auth.Grant, now time.Time) error {
	if ok, _ := s.changes.Allow(nameOf(g), requestInterval, requestBurst*requestInterval, now); !ok {
		return ErrTooSoon
	}
	return nil
}

// Register adds or renews a device (R2200). origin is the request's, or "".
func (s *Service) Register(g *auth.Grant, sub Subscription, origin string) (Registered, error) {
	token, err := s.hub.Auth.ReferenceTo(g)
	if err != nil {
		return Registered{}, err
	}
	r := &registration{Subscription: sub, Contact: origin, Token: token, Grant: nameOf(g), Renewed: time.Now()}
	if err := r.parse(s.hosts); err != nil {
		return Registered{}, err
	}
	if err := s.put(r); err != nil {
		return Registered{}, err
	}
	answer := Registered{Until: g.Expires.UTC().Truncate(time.Second)}
	if answer.Until.Year() > 9999 { // beyond RFC 3339
		answer.Until = time.Time{}
	}
	if !s.save() {
		answer.Durable = new(false)
	}
	return answer, nil
}

// isGone reports whether a subscription's push service has ended it (R2885).
func (s *Service) isGone(sub Subscription) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.devices[sub.Endpoint] == nil && s.ended.has(sub.fingerprint())
}

// removeGone removes a device that its push service has ended, even if it was renewed
// during the request.
func (s *Service) removeGone(d *device) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasLocked(d) {
		s.ended = s.ended.with(d.fingerprint())
		s.removeLocked(d)
	}
}

func (s *Service) put(r *registration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.devices[r.Endpoint]
	if d != nil && d.Grant == r.Grant {
		d.registration = r
		s.version++
		return nil
	}
	// Only the browser itself knows auth, so somebody else has signed in there.
	if d != nil && subtle.ConstantTimeCompare([]byte(d.Auth), []byte(r.Auth)) != 1 {
		return ErrForeign
	}
	if err := s.makeRoomLocked(r.Grant, d); err != nil {
		return err
	}
	added := newDevice(r, r.Renewed)
	if d != nil {
		added.topicsRefilled = d.topicsRefilled
		s.removeLocked(d)
	}
	s.addLocked(added)
	s.version++
	s.listenLocked()
	return nil
}

// makeRoomLocked lets a grant's device that was longest not renewed give way, because
// browsers abandon subscriptions without a word. leaving, which may be nil, does not count.
func (s *Service) makeRoomLocked(name grantName, leaving *device) error {
	var own []*device
	var inFleet, all int
	for _, d := range s.devices {
		if d == leaving {
			continue
		}
		all++
		if d.Grant.Fleet == name.Fleet {
			inFleet++
		}
		if d.Grant == name {
			own = append(own, d)
		}
	}
	switch {
	case len(own) >= maxGrantDevices:
		s.removeLocked(slices.MinFunc(own, func(a, b *device) int { return a.Renewed.Compare(b.Renewed) }))
	case inFleet >= maxFleetDevices || all >= maxDevices:
		return ErrFull
	}
	return nil
}

// Remove forgets a device of g's, if there is one (R2201).
func (s *Service) Remove(g *auth.Grant, endpoint string) error {
	d, r, err := s.find(g, endpoint)
	if d != nil {
		s.remove(d, r)
		s.save()
	}
	return err
}

// find returns nil for a device that is unknown, or whose token has ended.
func (s *Service) find(g *auth.Grant, endpoint string) (*device, *registration, error) {
	if endpoint == "" {
		return nil, nil, errEndpoint
	}
	s.mu.Lock()
	d := s.devices[endpoint]
	s.mu.Unlock()
	if d == nil {
		return nil, nil, nil
	}
	switch h := s.holderOf(d); {
	case h.grant == nil:
		return nil, nil, nil
	case h.Grant != nameOf(g):
		return nil, nil, ErrForeign
	default:
		return d, h.registration, nil
	}
}

// remove spares a device that was renewed after r.
func (s *Service) remove(d *device, r *registration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.registration == r && s.hasLocked(d) {
		s.removeLocked(d)
	}
}

func (s *Service) hasLocked(d *device) bool { return s.devices[d.Endpoint] == d }

func (s *Service) addLocked(d *device) {
	s.devices[d.Endpoint] = d
	s.byFleet[d.Grant.Fleet] = append(s.byFleet[d.Grant.Fleet], d)
}

func (s *Service) removeLocked(d *device) {
	fleet := d.Grant.Fleet
	s.byFleet[fleet] = slices.DeleteFunc(s.byFleet[fleet], func(other *device) bool { return other == d })
	if len(s.byFleet[fleet]) == 0 {
		delete(s.byFleet, fleet)
	}
	delete(s.devices, d.Endpoint)
	d.queue = nil
	d.signal()
	s.version++
	s.listenLocked()
}

func (d *device) signal() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}
