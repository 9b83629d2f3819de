package push

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Covers R2204.
func TestDevicesEndWithTheirTokens(t *testing.T) {
	inWorld(t, func(w *world) {
		if w.hub.OnNews.Load() != nil {
			t.Error("the hub calls although there is no device")
		}
		ann, bob, lead, blind, brief := w.device("ann"), w.device("bob"), w.device("lead"), w.device("blind"), w.device("brief")
		narrow := w.device("narrow")
		w.emit(question("mine"))
		pass(time.Second)
		w.reload(strings.NewReplacer(
			`"ann-token"`, `"rotated"`, `"bob-token", may = ["observe", `, `"bob-token", may = [`,
			`name = "lead"`, `name = "chief"`, `session = "mine"`, `session = "other"`,
		).Replace(team))
		pass(time.Minute + soon)
		w.want(ann)
		w.want(bob)
		w.want(narrow)
		w.want(lead, asks)
		w.want(brief, asks)
		w.wantDevices(3)
		w.check(w.Remove(w.grant("lead"), lead.Endpoint))

		w.Stop()
		w.access = "grant = []"
		w.start()
		pass(long)
		w.wantDevices(0)
		if strings.Contains(w.stored(), blind.Key) || w.hub.OnNews.Load() != nil {
			t.Error("the file keeps a device, or the hub still calls")
		}
	})
}

// Covers R2204.
func TestSignedTokens(t *testing.T) {
	inWorld(t, func(w *world) {
		const issuer = "[[issuer]]\nkeys = 'key.pub'\n"
		newKey := func() *signed.Signer {
			private, public, err := signed.GenerateKey()
			w.check(err)
			w.check(os.WriteFile(filepath.Join(w.dir, "key.pub"), public, 0o600))
			signer, err := signed.NewSigner(private)
			w.check(err)
			return signer
		}
		signer := newKey()
		w.reload(issuer)
		grant := func(id string, life time.Duration) *auth.Grant {
			token, err := signer.Sign(signed.Claims{ID: id, Fleet: "blue", May: []string{"observe"}, Expires: time.Now().Add(life)})
			w.check(err)
			verified := make(chan *auth.Grant, 1)
			w.hub.Auth.Verify(netip.Addr{}, token, func(g *auth.Grant, _ error) { verified <- g })
			return <-verified
		}
		expiring, revoked, lasting := w.deviceOf(grant("a", time.Minute)), w.deviceOf(grant("b", time.Hour)), w.deviceOf(grant("c", time.Hour))
		w.access = issuer + "revoked_ids = ['b']\n"
		w.restart()
		pass(long)
		w.emitIn("blue", question("s"))
		pass(soon)
		w.want(expiring)
		w.want(revoked)
		w.want(lasting, asks)

		w.Stop()
		w.access = "[[issuer]]\nkeys = 'http://127.0.0.1:1/keys'\nissuer = 'sluice'\naudience = 'sluice'\n" // never fetched: nothing watches the keys
		w.start()
		w.emitIn("blue", question("while-the-keys-load"))
		pass(soon)
		w.want(lasting)
		w.reload(issuer)
		pass(soon)
		w.want(lasting, "2 questions wait")

		newKey()
		w.restart()
		w.wantDevices(0)
	})
}

// Covers R2205.
func TestTheFile(t *testing.T) {
	inWorld(t, func(w *world) {
		if _, err := os.Stat(w.file.path()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("before the first device: %v", err)
		}
		d := w.device("ann")
		info, err := os.Stat(w.file.path())
		w.check(err)
		if text := w.stored(); info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" || strings.Contains(text, "ann-token") {
			t.Errorf("the mode is %v, and the text %s", info.Mode(), text)
		}
		wantInMemory := func() {
			got, err := w.Register(w.grant("ann"), subscription(d), "")
			if err != nil || got.Durable == nil || *got.Durable {
				t.Errorf("got %+v, %v", got, err)
			}
		}
		for _, text := range []string{`{"format":2,"devices":{}}`, `{"format":1,"devi`} {
			w.Stop()
			w.check(os.WriteFile(w.file.path(), []byte(text), 0o600))
			w.start()
			wantInMemory()
			if got := w.stored(); got != text {
				t.Errorf("%s has become %s", text, got)
			}
		}
		if log := w.log.String(); !strings.Contains(log, "it has format 2") {
			t.Errorf("the log is %s", log)
		}
		w.dir = filepath.Join(w.file.path(), "below-a-file")
		w.restart()
		wantInMemory()
	})
}

// Covers R3080.
func TestAnUnreadableFileIsReadAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		old := w.device("ann")
		w.Stop()
		text := w.stored()
		w.check(os.WriteFile(w.file.path(), []byte("{"), 0o600))
		w.start()
		added := w.device("bob")
		w.emit(question("s"))
		pass(3 * rereadInterval)
		if w.stored() != "{" || strings.Count(w.log.String(), "cannot read the devices") != 1 {
			t.Errorf("the file is %s, and the log %s", w.stored(), w.log.String())
		}
		sent := w.Counters().Sent

		w.check(os.WriteFile(w.file.path(), []byte(text), 0o600))
		pass(2 * rereadInterval)
		w.wantDevices(2)
		if got := w.Counters().Sent - sent; got != 1 {
			t.Errorf("%d more messages for the open question, want 1", got)
		}
		if got := w.stored(); !strings.Contains(got, old.Endpoint) || !strings.Contains(got, added.Endpoint) {
			t.Errorf("the file is %s", got)
		}
	})
}

// testdata/format1.json pins the format. Its keys are those of RFC 8291's example.
// Covers R2205.
func TestFormat1Opens(t *testing.T) {
	inWorld(t, func(w *world) {
		text, err := os.ReadFile("testdata/format1.json")
		w.check(err)
		w.check(os.WriteFile(w.file.path(), text, 0o600))
		w.restart()
		w.wantDevices(1)
		d := w.devices["https://push.test/1"]
		if !d.Failed || d.Finished || !d.told.has(keyOf("default", "s", questionType, "q")) {
			t.Errorf("got %+v", d)
		}
	})
}

// Covers R2200, R2201, R2203.
func TestLimitsOfDevices(t *testing.T) {
	inWorld(t, func(w *world) {
		ann, bob := w.grant("ann"), w.grant("bob")
		renewed, oldest := w.device("ann"), w.device("ann")
		pass(time.Second)
		_, err := w.Register(ann, subscription(renewed), "")
		w.check(err)
		for range maxGrantDevices - 1 {
			w.device("ann")
		}
		w.wantDevices(maxGrantDevices)
		if _, err := w.Test(ann, oldest.Endpoint); !errors.Is(err, errUnknown) {
			t.Errorf("the oldest device gets %v", err)
		}
		for i := range testBurst + 1 {
			if _, err := w.Test(ann, renewed.Endpoint); errors.Is(err, ErrTooSoon) != (i == testBurst) {
				t.Errorf("test %d gets %v", i, err)
			}
		}
		for i := range requestBurst + 1 {
			if err := w.Admit(ann, time.Now()); errors.Is(err, ErrTooSoon) != (i == requestBurst) {
				t.Errorf("request %d gets %v", i, err)
			}
		}

		stolen := subscription(oldest)
		stolen.Endpoint = renewed.Endpoint
		if _, err := w.Register(bob, stolen, ""); !errors.Is(err, ErrForeign) || !errors.Is(w.Remove(bob, renewed.Endpoint), ErrForeign) {
			t.Errorf("another grant gets %v", err)
		}
		_, err = w.Register(bob, subscription(renewed), "")
		w.check(err)
		w.check(w.Remove(bob, renewed.Endpoint))

		for i := 0; err == nil; i++ {
			r := &registration{Grant: grantName{Fleet: "default", Name: fmt.Sprint(i)}}
			r.Endpoint = fmt.Sprint(i)
			err = w.put(r)
		}
		w.wantDevices(maxFleetDevices)
		w.device("blue")
	})
}
