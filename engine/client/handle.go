package client

import (
	"context"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"

	"github.com/sluice-relay/sluice/codec/digest"
)

const (
	maxWaitingCommands    = 64
	maxRememberedCommands = 4096
	// reserveBytes is how far the client's own events may exceed MaxPending.
	reserveBytes = 1 << 20
	// maxCommandIDBytes bounds the remembered acknowledgements, which repeat the id.
	maxCommandIDBytes = 1024
)

// Command is a command for one of the client's sessions.
type Command struct {
	Event   Event
	By      string // the sender's grant, verified by the relay; empty if it has named none
	Session *Session
}

// job is a command on its way to its handler.
type job struct {
	Command
	ack  *[]byte // guarded by Client.mu; set already if a cancel has stopped a question
	runs []*Run  // that it stops if the handler accepts it
}

// receive acts on a command once, and repeats the acknowledgement to its retries
// (R2759). A command that it drops is retried by its sender.
func (c *Client) receive(command Command) {
	e := &command.Event
	form := digest.Canonical(e.Raw)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes-reserveBytes > c.options.MaxPending || e.ID == "" || len(e.ID) > maxCommandIDBytes || e.Session == "" {
		return
	}
	command.Session = c.latestLocked(e.Session)
	if command.Session == nil {
		command.Session = c.foreignSessionLocked(e.Session)
	}
	if ack, retried := c.acks.find(e); retried {
		if *ack != nil {
			c.repeatLocked(eventOf(*ack))
		}
		return
	}
	stopped, runs := c.stoppedLocked(e)
	j := job{command, new([]byte), runs}
	hasHandler := c.options.Commands[e.Type] != nil
	q := c.questions[e.Subject]
	switch {
	case e.Type == typeRespond && q != nil && q.session.name == e.Session:
		*j.ack = q.answerLocked(&command, form != nil)
	case form == nil:
		*j.ack = command.rejectLocked("invalid", "the command repeats a member's name", nil)
	case len(stopped) > 0, slices.ContainsFunc(runs, (*Run).isAskingKeptLocked), len(runs) > 0 && !hasHandler:
		*j.ack = command.acceptLocked()
		dismissLocked(stopped, &command, withdrawn("somebody has stopped the session"))
		stopRunsLocked(runs, &command)
		if hasHandler {
			c.offer(j)
		}
	case !command.Session.isOpenLocked():
		*j.ack = command.rejectLocked("refused", "this worker has released the session", Attributes{"sluicereason": "released"})
	case hasHandler:
		if !c.offer(j) {
			return
		}
	case e.Type == typeRespond:
		*j.ack = command.rejectLocked("invalid", "no such question is open", nil)
	case stopsOneRun(e) && command.Session.hasRun:
		*j.ack = command.rejectLocked("refused", "the run has ended", nil)
	default:
		*j.ack = command.rejectLocked("unsupported", "the agent has no handler for this command", nil)
	}
	c.acks.remember(e, j.ack)
}

// stoppedLocked returns the questions and runs that a command is meant to end. The Stop of one run
// spares only those that name another (R3401).
func (c *Client) stoppedLocked(command *Event) (questions []*question, runs []*Run) {
	if command.Type != typeCancel {
		return nil, nil
	}
	isForRun := stopsOneRun(command)
	isSpared := func(run string) bool { return isForRun && run != "" && run != command.Run }
	questions = slices.DeleteFunc(slices.Clone(c.asking[command.Session]), func(q *question) bool { return isSpared(q.Run) })
	runs = slices.DeleteFunc(slices.Clone(c.runs[command.Session]), func(r *Run) bool { return isSpared(r.id) })
	return questions, runs
}

func stopsOneRun(command *Event) bool {
	return command.Type == typeCancel && command.Run != "" && value(command.Data).text("scope") == "run"
}

// repeatLocked queues an acknowledgement again. It may be older than its name's open
// session, so it makes no claim for that one.
func (c *Client) repeatLocked(ack Event) {
	c.sendTextLocked(ack.Session)
	c.foreignSessionLocked(ack.Session).queueLocked(pending{text: ack.Raw, id: ack.ID, typ: ack.Type})
}

// offer reports whether there was room for the job.
func (c *Client) offer(j job) bool {
	select {
	case c.inbox <- j:
		return true
	default:
		return false
	}
}

func (c *Client) runHandlers() {
	defer close(c.handled)
	for c.life.Err() == nil {
		select {
		case <-c.life.Done():
		case j := <-c.inbox:
			err := c.handle(c.life, j.Command)
			c.mu.Lock()
			switch {
			case *j.ack != nil:
			case err != nil:
				*j.ack = j.rejectLocked("refused", err.Error(), nil)
			default:
				*j.ack = j.acceptLocked()
				stopRunsLocked(j.runs, &j.Command)
			}
			c.mu.Unlock()
		}
	}
}

// handle calls the handler. As in net/http, its panic does not end the program.
func (c *Client) handle(ctx context.Context, command Command) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the handler of %s has failed", command.Event.Type)
			c.problems.report(failure(KindRejected, "refused", "%v: %v: %s", err, cause, debug.Stack()))
		}
	}()
	return c.options.Commands[command.Event.Type](ctx, command)
}

func (c *Command) acceptLocked() (ack []byte) {
	return c.Session.reactLocked(typeAccepted, nil, nil, c)
}

func (c *Command) rejectLocked(reason, detail string, attributes Attributes) (ack []byte) {
	all := Attributes{"severity": "warning"}
	maps.Copy(all, attributes)
	return c.Session.reactLocked(typeRejected, object{"reason": reason, "detail": fmt.Sprintf("%.500s", detail)}, all, c)
}
