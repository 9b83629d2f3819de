package device

import "context"

// pushAndPull pushes, and meanwhile pulls what the relay has acknowledged (R4272).
// That only moves the cursor ahead: the drain that follows checks the
// acknowledgements, and meets again whatever made this pull fail.
func (l *link) pushAndPull(ctx context.Context) error {
	puller := &link{d: l.d, relay: l.relay, url: l.url, progress: func(Progress) {}, unpulled: l.unpulled}
	more := make(chan struct{}, 1)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range more {
			if puller.pullAhead(ctx) != nil {
				return
			}
		}
	}()
	l.pushedPart = func() { poke(more) }
	err := l.push(ctx)
	l.pushedPart = func() {}
	select {
	case <-more: // the drain does that
	default:
	}
	close(more)
	<-ended
	l.report.Pulled += puller.report.Pulled
	l.report.Rows += puller.report.Rows
	l.report.Deferred += puller.report.Deferred
	l.report.Refused += puller.report.Refused
	return err
}

// pullAhead pulls and applies what the relay has now.
func (l *link) pullAhead(ctx context.Context) error {
	rel, r, err := l.open()
	if err != nil {
		return err
	}
	if err := l.learn(ctx, rel, r); err != nil {
		return err
	}
	l.guard.had = nil
	_, err = l.pages(ctx, rel, r)
	return err
}
