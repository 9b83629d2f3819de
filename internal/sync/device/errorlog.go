package device

import (
	"errors"
	"log/slog"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// sayAgain is the minimum time between identical log lines. A relay that is
// down for a day is tried 17,000 times.
const sayAgain = 5 * time.Minute

// errorLog logs a recurring error at a limited rate. One goroutine.
type errorLog struct {
	what, relay string
	said        string    // the last error logged
	again       time.Time // when it may be logged again
}

// say logs an error unless it was logged recently, or was caused by a re-key in
// another process.
func (c *errorLog) say(log *slog.Logger, now time.Time, err error) {
	text := err.Error()
	if errors.Is(err, devicestore.ErrOwnerChanged) || (text == c.said && now.Before(c.again)) {
		return
	}
	c.said, c.again = text, now.Add(sayAgain)
	log.Warn(c.what, "relay", c.relay, "err", err)
}
