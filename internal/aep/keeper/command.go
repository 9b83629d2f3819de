package keeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	typeRespond = "control.attention.respond"
	typeCancel  = "control.cancel"
	optionAllow = "allow"
	optionDeny  = "deny"

	maxAnswerBytes    = 8 << 10 // of an answer's text
	maxCommandIDBytes = 1024
)

var (
	noQuestion = control.Refusal{Code: aep.CodeNoRoute, Detail: "the relay keeps no such question"}
	errClosed  = errors.New("the question is not open")
	errGone    = errors.New(noQuestion.Detail)
)

// Find is control.Router.FindClaimants for a command to a question's own session, whose claimant
// is the relay, on every node. The grant has the right to control.
func (k *Keeper) Find(ctx context.Context, g *auth.Grant, command *aep.Event) (control.Claimants, control.Refusal) {
	id := idOfSession(command.Session())
	f := k.fleetOf(g, id)
	if k.records == nil || f == nil {
		return control.Claimants{}, noQuestion
	}
	r, err := k.read(ctx, f, id)
	switch {
	case err != nil:
		return control.Claimants{}, control.Refusal{Code: aep.CodeUnavailable, Detail: err.Error()}
	case !r.isReachedBy(g):
		return control.Claimants{}, noQuestion
	case len(command.ID()) > maxCommandIDBytes:
		detail := fmt.Sprintf("the id of a command to a kept question has at most %d bytes (fixed limit)", maxCommandIDBytes)
		return control.Claimants{}, control.Refusal{Code: aep.CodeLimitExceeded, Detail: detail, Permanent: true}
	}
	found := control.Claimants{Count: 1, Fleet: f.Name, Unsupported: command.Type() != typeRespond && command.Type() != typeCancel}
	if command.Type() == typeRespond && f.HasOwners() && !g.MayAnswer(r.Owner) {
		found.Forbidden = r.Owner
	}
	return found, control.Refusal{}
}

// fleetOf returns the fleet in which g means a record, or nil. An ID depends on its fleet, so
// only one can have it.
func (k *Keeper) fleetOf(g *auth.Grant, id string) *hub.Fleet {
	if !g.AllFleets {
		return k.hub.Find(g.Fleet)
	}
	if q := k.find(id); q != nil {
		return q.fleet
	}
	fleets, session := k.hub.All(), sessionOf(id)
	if i := slices.IndexFunc(fleets, func(f *hub.Fleet) bool { return f.Knows(session) }); i >= 0 {
		return fleets[i]
	}
	return k.hub.Find(g.Fleet)
}

func (r *Record) isReachedBy(g *auth.Grant) bool {
	return r.State != "" && !r.Deleted && r.isWithin(g.Filter)
}

// Command applies a command that has passed [Keeper.Find], and has its acknowledgement published.
func (k *Keeper) Command(ctx context.Context, g *auth.Grant, f *hub.Fleet, command *aep.Event) control.Refusal {
	approver, err := k.hub.Auth.ReferenceTo(g)
	if err != nil {
		return control.Refusal{Code: aep.CodeUnauthorized, Detail: err.Error()}
	}
	act := Act{By: g.Name, Command: hashOf(g.Holder(), command.Source(), command.ID()), Cause: strings.Clone(command.ID())}
	var ack []event // unless it follows from the change
	r, _, err := k.change(ctx, f, idOfSession(command.Session()), func(r *Record, now time.Time) (bool, error) {
		ack = nil
		if !r.isReachedBy(g) {
			return false, errGone
		}
		if earlier := r.actOf(act.Command); earlier != nil {
			ack = []event{earlier.accepted()}
			return false, nil
		}
		act.At = storedTime(now)
		var why error
		if command.Type() == typeCancel {
			why = r.stop(act)
		} else {
			why = r.respond(g, command, Answer{Act: act, Approver: &approver})
		}
		if why != nil {
			ack = []event{r.reject(act, why)}
		}
		return true, nil
	})
	if err == nil && ack == nil { // the sender's next command need not wait for the events
		k.publishSoon(r)
	} else if err == nil {
		err = k.publish(f, r, ack...)
	}
	switch {
	case errors.Is(err, errGone):
		return noQuestion
	case err != nil:
		return control.Refusal{Code: aep.CodeUnconfirmed, Detail: "the command may or may not have been applied: " + err.Error()}
	}
	return control.Refusal{}
}

// actOf returns what a command has done to the record, or nil.
func (r *Record) actOf(command string) *Act {
	switch {
	case r.Answer != nil && r.Answer.Command == command:
		return &r.Answer.Act
	case r.Stop != nil && r.Stop.Command == command:
		return r.Stop
	}
	return nil
}

func (r *Record) stop(act Act) error {
	if !r.isLive() {
		return fmt.Errorf("%w: it is %s", errClosed, r.State)
	}
	act.Seq = r.takeSeqs(1)
	r.Stop = &act
	r.end(Withdrawn, act.At)
	return nil
}

// respond completes a with the answer in a command and stores it, or says why it does not count.
func (r *Record) respond(g *auth.Grant, command *aep.Event, a Answer) error {
	if r.State != Open {
		return fmt.Errorf("%w: it is %s", errClosed, r.State)
	}
	subject, _ := command.Subject()
	isLate := slices.ContainsFunc(r.Past, func(p Round) bool { return p.questionID() == subject })
	if subject != r.questionID() && !isLate {
		return fmt.Errorf("%w: the command's subject is not its id", errClosed)
	}
	q, err := r.question()
	if err != nil {
		return err
	}
	q.Published(r.textIn(r.OwnSession(), r.requested()))
	checked, err := q.Check(command.Text(), g.Name, g.Capture)
	if isLate && (err != nil || checked.Option != optionDeny) { // a handover keeps nobody from refusing
		return fmt.Errorf("%w: it has been asked again since", errClosed)
	}
	if err != nil {
		return err
	}
	if checked.Option != optionDeny && hides(g.Capture, r.Capture) { // the digest may be guessed, or another reader's
		return approval.ErrTextWithheld
	}
	a.Option, a.Text = checked.Option, checked.Text
	if len(a.Text) > maxAnswerBytes {
		if a.Option != optionDeny { // nothing keeps a person from refusing
			return fmt.Errorf("the answer to a kept question has at most %d bytes (fixed limit)", maxAnswerBytes)
		}
		a.Text = strings.ToValidUTF8(a.Text[:maxAnswerBytes], "") + "…"
	}
	if len(checked.Values) > 0 {
		a.Values = encode(checked.Values)
		// That bounds a number's digits, and leaves it one reading.
		if err := a.Values.Canonicalize(); err != nil {
			return err
		}
	}
	a.Seq = r.takeSeqs(2)
	r.Answer = &a
	r.State = Answered
	if a.Option == optionDeny {
		r.end(Denied, a.At)
	}
	return nil
}

// hides reports whether a ceiling is below a capture level.
func hides(ceiling aep.Ceiling, capture string) bool {
	level, _ := aep.ParseLevel(capture)
	return ceiling.Hides(level)
}

// reject returns a control.rejected, whose position it takes from the record.
func (r *Record) reject(act Act, why error) event {
	reason, attribute := approval.RejectionOf(why)
	if errors.Is(why, errClosed) {
		attribute = aep.ReasonQuestionClosed
	}
	return event{
		Type: "control.rejected", Seq: r.takeSeqs(1), Time: act.At, Severity: "warning", Cause: act.Cause, By: act.By,
		Reason: attribute, Data: object{"reason": reason, "detail": fmt.Sprintf("%.500s", why)},
	}
}
