package device

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// ErrMissing reports that events arrived damaged or were withheld, and are
// neither recovered nor accepted (D41).
var ErrMissing = errors.New("events are missing")

// Damaged lists the missing events and those whose loss was accepted.
func (d *Device) Damaged() ([]devicestore.Damaged, error) {
	list, err := d.store.Damaged()
	for i := range list {
		list[i].Relay = devicestore.MaskURL(list[i].Relay)
	}
	return list, err
}

// AcceptDamaged gives up on all missing events and returns their number. They
// are not requested again, but an intact copy that arrives is still applied.
func (d *Device) AcceptDamaged() (int64, error) { return d.store.AcceptDamaged() }

// complete returns ErrMissing while events are missing.
func (d *Device) complete() error {
	n, err := d.store.Missing()
	if err == nil && n > 0 {
		return ErrMissing
	}
	return err
}

// resolveDamaged clears missing events that are no longer needed.
func (d *Device) resolveDamaged() error {
	if err := d.complete(); !errors.Is(err, ErrMissing) {
		return err
	}
	id, err := d.identity()
	if err != nil {
		return err
	}
	return d.store.ResolveDamaged(func(k devicestore.Key) string { return id.StreamID(k.Table, k.ID) })
}

// damageIn describes the envelopes of a page that cannot be opened. It opens
// the page a second time, which keeps this work off the path of intact pages.
func (d *Device) damageIn(id *synccrypt.Identity, after string, p page, now time.Time) (list []devicestore.Damage) {
	for i, envelope := range p.events {
		o := d.open(id, envelope, now)
		if o.reason == "" {
			continue
		}
		v := devicestore.Damage{
			Span:    devicestore.Span{After: after, Next: p.next, Count: len(p.events)},
			Refusal: devicestore.Refusal{Reason: o.reason, Event: printable(withoutToken(o.id, id))},
		}
		var claims struct{ StreamID, Nonce string }
		_ = json.Unmarshal(envelope, &claims) // unreadable members stay empty
		identity := envelope
		if _, err := synccrypt.ParseHLC(o.id); err == nil && claims.StreamID != "" {
			v.Stream = printable(withoutToken(claims.StreamID, id))
			identity = []byte(v.Event + " " + v.Stream)
		} else if o.id == "" && claims.Nonce == "" {
			// Only its position distinguishes one null from another.
			identity = fmt.Appendf(nil, "%s %d %s", after, i, envelope)
		}
		v.Key = fmt.Sprintf("%.16x", sha256.Sum256(identity))
		list = append(list, v)
	}
	return list
}
