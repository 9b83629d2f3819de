package push

import (
	"slices"
	"time"
)

const (
	// burstWait is how long a notice that is due waits for the rest of its burst.
	burstWait = time.Second
	// quietTime is the pause after a device's message. What falls due in it becomes one message.
	quietTime = 5 * time.Second
)

// retryPauses follow the attempts that a push service could not take. For a question,
// the last one is repeated (R2211).
var retryPauses = [...]time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute}

// sleep reports whether the service still runs. wake, which may be nil, ends it early.
func (s *Service) sleep(d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-s.stopping:
		return false
	}
	return true
}

// deliver serves a device's queue until it is empty.
func (s *Service) deliver(d *device) {
	for {
		due, wait := s.takeDue(d)
		wake := d.wake
		if len(due) > 0 {
			wait, wake = s.announce(d, due), nil
		} else if wait == 0 {
			return
		}
		if !s.sleep(wait, wake) {
			return
		}
	}
}

// takeDue returns the notices to announce now, or how long to wait. With neither, the
// caller no longer serves the queue.
func (s *Service) takeDue(d *device) (due []notice, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(d.queue) == 0 {
		d.queue, d.delivering = nil, false
		return nil, 0
	}
	now := time.Now()
	first := slices.MinFunc(d.queue, func(a, b notice) int { return a.due.Compare(b.due) })
	wait = max(first.due.Add(burstWait).Sub(now), d.notBefore.Sub(now))
	if wait > 0 {
		return nil, wait
	}
	var later []notice
	for _, n := range d.queue {
		if n.due.After(now) {
			later = append(later, n)
		} else {
			due = append(due, n)
		}
	}
	d.queue = later
	return due, 0
}

// announce sends a message for the questions and one for the runs, and returns the
// pause before the device's next message.
func (s *Service) announce(d *device, due []notice) (pause time.Duration) {
	var questions, runs []notice
	for _, n := range due {
		if n.typ == questionType {
			questions = append(questions, n)
		} else {
			runs = append(runs, n)
		}
	}
	pause = s.tell(d, questions)
	if s.isHeldBack(d) { // by the answer to the questions
		s.enqueue(d, runs)
		return pause
	}
	return max(pause, s.tell(d, runs))
}

func (s *Service) isHeldBack(d *device) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(d.notBefore)
}

// tell sends one message for those of the notices that are still news to a device. They
// are all of questions, or all of runs.
func (s *Service) tell(d *device, notices []notice) (pause time.Duration) {
	h := s.holderOf(d)
	if h.grant == nil || len(notices) == 0 {
		return 0
	}
	areQuestions := notices[0].typ == questionType
	fresh, known := s.untold(d, h.standing(notices))
	var waiting []notice
	if areQuestions {
		waiting = s.stillWaiting(d, h, known)
	}
	if len(fresh) == 0 {
		return 0
	}
	if h.unchecked {
		return s.retry(d, fresh)
	}
	m := messageOf(fresh, waiting, h.grant.Capture)
	if !s.allowTopic(d) {
		m.topic = ""
	}
	answer, err := s.send(d, h.registration, m)
	if err != nil || answer.isTemporary() {
		return s.retry(d, fresh)
	}
	s.mu.Lock()
	if areQuestions {
		d.waiting = slices.Concat(d.waiting, fresh)
	}
	d.told = d.told.with(keysOf(fresh)...)
	s.version++
	s.mu.Unlock()
	s.save()
	return quietTime
}

// retry queues notices again, and returns the pause before the next attempt.
func (s *Service) retry(d *device, notices []notice) (pause time.Duration) {
	var again []notice
	pause = retryPauses[len(retryPauses)-1]
	for _, n := range notices {
		if n.isGivenUp() {
			s.dropped.Add(1)
			continue
		}
		if n.tries < len(retryPauses) {
			pause = min(pause, retryPauses[n.tries])
		}
		n.tries++
		again = append(again, n)
	}
	if len(again) == 0 {
		return quietTime
	}
	s.enqueue(d, again)
	return pause
}

func (n notice) isGivenUp() bool {
	if n.typ == questionType {
		return time.Since(n.due) > maxQuestionAge
	}
	return n.tries == len(retryPauses)
}
