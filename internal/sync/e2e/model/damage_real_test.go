package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/iotest"

	real "github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/sync/e2e/testdevice"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestRealModelDamage: SYNCMODEL-7 to SYNCMODEL-11 while events are damaged and
// pages are cut.
func TestRealModelDamage(t *testing.T) {
	realModels(t, slow.Size(1, 3), slow.Size(40, 90), realFaults{damage: true})
}

// uplink is one device's way to the relays. It gives them the model's time and
// damages what they send.
type uplink struct {
	run *realRun

	// Changed only between syncs.
	noisy     bool // it damages events and cuts pages
	garbling  bool // the damage may hit an event's id and stream too
	unchecked bool // it hides the relays' time, so wrong stamps are sent

	mu sync.Mutex
	// Guarded by mu during syncs.
	rng     *rand.Rand
	damaged map[devicestore.Key]string // the greatest damaged event of each row
}

func (u *uplink) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := u.run.net.transport.RoundTrip(req)
	health := req.URL.Path == "/health"
	page := req.Method == http.MethodGet && req.URL.Path == "/v1/events"
	if err != nil || resp.StatusCode != http.StatusOK || !health && (!page || !u.noisy) {
		return resp, err
	}
	var answer map[string]any
	if err := errors.Join(json.NewDecoder(resp.Body).Decode(&answer), resp.Body.Close()); err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	events, _ := answer["events"].([]any)
	cut := len(events) > 1 && u.rng.IntN(8) == 0
	for i, e := range events {
		if !cut && u.rng.IntN(3) == 0 {
			events[i] = u.damage(e.(map[string]any))
		}
	}
	delete(answer, "serverTime")
	if health && u.run.clocks && !u.unchecked {
		answer["serverTime"] = u.run.now
	}
	body, err := json.Marshal(answer)
	resp.ContentLength, resp.Body = int64(len(body)), io.NopCloser(bytes.NewReader(body))
	if cut {
		resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body[:u.rng.IntN(len(body))]), iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return resp, err
}

// damage records an envelope and returns it broken. The caller holds mu.
func (u *uplink) damage(envelope map[string]any) any {
	text, _ := json.Marshal(envelope)
	p, h, _, err := u.run.owner.OpenPayload(text)
	if err != nil {
		u.run.t.Errorf("SYNCMODEL-9: a relay sent %s: %v", text, err)
	}
	key := devicestore.Key{Table: p.Table, ID: p.ID}
	u.damaged[key] = max(u.damaged[key], h.EventID)
	members := []string{"ciphertext", "nonce", "ownerId"}
	if u.garbling {
		members = append(members, "eventId", "streamId", "")
	}
	name := members[u.rng.IntN(len(members))]
	if name == "" {
		return nil
	}
	value := []byte(envelope[name].(string))
	value[u.rng.IntN(len(value))] ^= 1
	envelope[name] = string(value)
	return envelope
}

// noise turns the damage on a device's uplink on or off.
func (r *realRun) noise(d *testdevice.Device, rng *rand.Rand) {
	u := r.uplinks[d.Name]
	u.noisy = !u.noisy
	u.garbling = u.garbling || rng.IntN(6) == 0
	r.tell("%s: noisy %v, garbling %v", d.Name, u.noisy, u.garbling)
}

// endNoise ends the damage on all uplinks.
func (r *realRun) endNoise() {
	for _, u := range r.uplinks {
		u.noisy = false
	}
}

// excused reports whether damage or a purge explains the error of a sync.
func (r *realRun) excused(d *testdevice.Device, err error) bool {
	return errors.Is(err, real.ErrMissing) && (r.clocks || len(r.uplinks[d.Name].damaged) > 0)
}

// missesNothing checks a device whose sync succeeded: it has every event that
// was damaged on its way, or a later one of the same row (SYNCMODEL-11).
func (r *realRun) missesNothing(d *testdevice.Device) {
	damaged := r.uplinks[d.Name].damaged
	if len(damaged) == 0 || r.clocks || d.State().Deferred > 0 {
		return // the event may be retracted or deferred
	}
	rows := d.Held()
	for key, hlc := range damaged {
		if rows[key].HLC < hlc {
			r.t.Fatalf("SYNCMODEL-11: step %d: %s reports no loss, but lacks %s of %v and has %s", r.step, d.Name, hlc, key, testdevice.Text(rows[key]))
		}
	}
}

// acceptGarbled accepts the loss of events that the device cannot identify, or
// that a repair may have purged. All other damage must heal without the user.
func (r *realRun) acceptGarbled(d *testdevice.Device) {
	if u := r.uplinks[d.Name]; u.garbling || r.clocks && r.damage {
		n, err := d.AcceptDamaged()
		if err != nil {
			r.t.Fatal(err)
		}
		clear(u.damaged)
		r.tell("%s accepts the loss of %d events", d.Name, n)
	}
}
