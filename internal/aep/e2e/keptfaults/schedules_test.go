package keptfaults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

const (
	allowed    = "allow by ada"
	denied     = "deny by ada"
	takenStory = "accepted, " + allowed + ", answered"
)

// answered asks a new question, and has ada answer it.
func (j *journal) answered(n *node, key, choice string) call {
	j.tb.Helper()
	c := newCall(key)
	n.wantAsk(c, "open")
	j.decide(n, "ada", key, choice)
	return c
}

// wantOneTake checks that the call gets the Allow, and no other call does.
func (n *node) wantOneTake(c call) {
	n.tb.Helper()
	n.wantAsk(c, allowed)
	n.wantAsk(c.again(), "taken")
}

// A renewed token must not lead to a second card, and so to a second refund.
func TestRenewedTokenFindsItsQuestion(t *testing.T) {
	t.Parallel()
	private, public, err := signed.GenerateKey()
	must(t, err)
	signer, err := signed.NewSigner(private)
	must(t, err)
	keyFile := filepath.Join(t.TempDir(), "key.pub")
	must(t, os.WriteFile(keyFile, public, 0o600))
	n := newFileWorld(t, accessFile(t, fmt.Sprintf("[[issuer]]\nkeys = %q\n", keyFile))).join(current)
	j := n.startJournal()
	renewed := func(key, subject string) call {
		c := newCall(key)
		c.token, err = signer.Sign(signed.Claims{ID: c.taker, Subject: subject, Fleet: "blue", May: []string{"publish"}, Expires: time.Now().Add(time.Hour)})
		must(t, err)
		return c
	}

	n.wantAsk(renewed("order", ""), "open")
	n.wantAsk(renewed("order", ""), "open")
	j.decide(n, "ada", "order", "allow")
	if r, err := renewed("order", "stranger").ask(t.Context(), n.itself); statusOf(err) != http.StatusForbidden {
		t.Errorf("another asker gets %q, %v", r, err)
	}
	n.wantAsk(renewed("order", ""), allowed)
	n.wantAsk(renewed("order", ""), "taken")
	j.wantStory("order", takenStory)

	n.wantAsk(renewed("other", ""), "open")
	n.wantWithdraw(renewed("other", ""), "withdrawn")
}

// inTime plays a schedule on new keys, with ever longer timeouts, until a busy machine has
// done so before the expiry. It returns after that expiry.
func (j *journal) inTime(n *node, choice string, prepare func(call) call) call {
	j.tb.Helper()
	for timeout := time.Second; ; timeout *= 2 {
		c := newCall(fmt.Sprint(choice, "-", time.Now().UnixNano()))
		c.timeout = timeout
		begun := time.Now()
		asked, err := c.ask(j.tb.Context(), n.itself)
		must(j.tb, err)
		question, _ := j.await(c.key, "attention.requested")
		verdict := n.sendOnce("ada", newOrder(question, choice))
		c = prepare(c)
		if time.Since(begun) >= timeout || verdict == unconfirmed {
			continue
		}
		if verdict != accepted {
			j.tb.Fatalf("the %s gets %q", choice, verdict)
		}
		time.Sleep(time.Until(asked.ExpiresAt) + time.Millisecond)
		return c
	}
}

func TestWhatIsLeftAfterTheExpiry(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, choice        string
		takes, isRepeatable bool
		// The replies to that call, to another one, to another repeatable one, and to a withdrawal.
		own, other, repeatable, withdrawal string
	}{
		{"a taken Allow", "allow", true, false, allowed, "taken", "taken", "taken"},
		{"a repeatable Allow", "allow", true, true, allowed, "taken", allowed, "taken"},
		{"an Allow that nobody took", "allow", false, true, "expired", "expired", "expired", "expired"},
		{"a Deny", "deny", false, false, denied, denied, denied, "denied"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := newFileWorld(t).join(current)
			c := n.startJournal().inTime(n, row.choice, func(c call) call {
				c.repeatable = row.isRepeatable
				if row.takes {
					_, err := c.ask(t.Context(), n.itself)
					must(t, err)
				}
				return c
			})
			n.crash()
			n.wantWithdraw(c, row.withdrawal)
			n.wantAsk(c, row.own)
			c.repeatable = false
			n.wantAsk(c.again(), row.other)
			c.repeatable = true
			n.wantAsk(c.again(), row.repeatable)
		})
	}
}

func TestDenyOutlastsItsSession(t *testing.T) {
	t.Parallel()
	n := newFileWorld(t).join(current)
	c := n.startJournal().answered(n, "order", "deny")
	n.wantAsk(c.again(), denied)
	session := n.wantAsk(c.again(), denied).Session
	_, err := n.do(t.Context(), tokenOf("operator"), "DELETE", "/sessions?session="+session, nil)
	must(t, err)
	n.wantAsk(c.again(), denied)
	n.crash()
	n.wantAsk(c.again(), denied)
}
