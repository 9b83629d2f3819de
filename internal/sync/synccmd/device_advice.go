package synccmd

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// absentDevice adds advice to the error for a missing or incomplete device.
func absentDevice(dir string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	credential := credentialPath(dir)
	if _, failed := os.Stat(credential); failed == nil {
		return fmt.Errorf("%w: \"sluice device restore --phrase-file %s\" finishes it", err, credential)
	}
	if _, failed := os.Stat(filepath.Join(dir, "device.db")); failed == nil {
		return fmt.Errorf("%w: write the owner's phrase to %s, as one line and with mode 0600", err, credential)
	}
	return fmt.Errorf("there is no device in %s: \"sluice device init\" creates one for a new owner, "+
		"\"sluice device restore\" creates one for an existing owner; --%s or %s names another directory", dir, flagDeviceDir, envDevice)
}

// presentDevice adds advice to the error for a device that already exists.
func presentDevice(dir string, err error) error {
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("there is a device in %s already, and nothing was changed: --%s or %s names another directory, "+
			"\"sluice device rekey\" gives the owner a new phrase", dir, flagDeviceDir, envDevice)
	}
	return err
}

// explain returns an error's text followed by advice.
func (r *deviceRun) explain(err error) string {
	// errors.Join uses newlines. Uploads, pushes and pulls often fail alike.
	text := strings.Join(slices.Compact(strings.Split(err.Error(), "\n")), "; ")
	if advice := deviceAdvice(err); advice != "" {
		return text + ": " + advice
	}
	return text
}

// deviceAdvice returns advice for err, or "" if its text is enough.
func deviceAdvice(err error) string {
	if errors.Is(err, device.ErrMissing) {
		return `every sync tries them again; "sluice device damaged" lists them, and with --accept gives up on them`
	}
	if errors.Is(err, device.ErrNeverSynced) {
		return "use a device that has the data, or --" + flagDeviceForce + " to lose the rows that only the relays have"
	}
	if errors.Is(err, device.ErrLacksFiles) {
		return "sync a device that has them and try again, or use --" + flagDeviceForce + " and lose those that no other device has"
	}
	if errors.Is(err, device.ErrRekeyUnclosed) {
		return `"sluice device close" closes it now; --` + flagDeviceForce + " continues even if a relay is unreachable"
	}
	if errors.Is(err, device.ErrRekeyUnready) || errors.Is(err, device.ErrCloseUnready) {
		return "try again when the relay is reachable, or use --" + flagDeviceForce + " and lose any data that only this relay has"
	}
	if refusal, ok := errors.AsType[*device.Refusal](err); ok {
		return refusalAdvice(refusal)
	}
	switch {
	case errors.Is(err, device.ErrNoRelays):
		return "\"sluice device relay add URL\""
	case errors.Is(err, devicestore.ErrRelayExists), errors.Is(err, devicestore.ErrNoRelay):
		return "\"sluice device relay list\" shows the relays"
	case errors.Is(err, devicestore.ErrNewerRow):
		return "upgrade the app, then run \"sluice device schema VERSION\""
	case errors.Is(err, sqldb.ErrBusy):
		return "timed out waiting for another process to finish writing; try again"
	case errors.Is(err, sqldb.ErrNewerSchema):
		return "upgrade sluice to open it"
	case errors.Is(err, devicestore.ErrOwnerChanged):
		return "another command has just re-keyed it; run this one again"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the relay speaks http there, not https"
	case errors.Is(err, os.ErrPermission):
		return "run the command as the user who owns the device's directory"
	}
	if isNetworkError(err) {
		return "check the relay and the network; nothing is lost, and the next sync continues"
	}
	return ""
}

// isNetworkError reports whether err comes from a connection. Testing for net.Error
// is not enough: file errors implement it too.
func isNetworkError(err error) bool {
	if _, file := errors.AsType[*fs.PathError](err); file {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network
}

// refusalAdvice says what to do about a relay's answer (D34).
func refusalAdvice(r *device.Refusal) string {
	switch {
	case r.Target != "":
		return `if the relay has moved there, pass that address to "sluice device relay add", and the old one to "relay remove"`
	case r.ProxyLimit():
		return "a proxy in front of the relay limits the size of requests: ask its operator to raise that (in nginx, client_max_body_size), " +
			"or replace the row with a smaller one, or the file with one attached with a smaller --" + flagDeviceChunk
	}
	switch r.Code {
	case "quota_exceeded", "relay_full":
		return "the relay has no room for it: delete files or rows and sync again, or ask its operator for a higher limit; stored data stays readable"
	case "event_too_large", "body_too_large":
		return "make the row smaller or delete it, or ask the relay's operator for a higher limit"
	case "blob_too_large":
		return "attach the file again with a smaller --" + flagDeviceChunk + " and delete this one, or ask the relay's operator for a higher limit"
	case "registration_refused":
		return `ask the relay's operator for a registration URL, and pass it to "sluice device relay add"; your data stays on this device`
	case "busy":
		return "nothing is lost, try again later: the next sync continues from here"
	case "unknown_blob":
		return `the file was deleted, is not uploaded yet, or was lost by the relay: sync a device that has the file; ` +
			`if that does not help, run "sluice device relay remove", "relay add" and "sync" there`
	}
	switch r.Status {
	case http.StatusUnauthorized:
		return "the relay knows this owner by another token, or a proxy requires authentication; check the address"
	case http.StatusForbidden:
		return "the relay does not accept this owner, or any new ones: ask its operator, or use another relay"
	case http.StatusGone:
		return "a re-key on another device, or \"sluice device close\", closed this owner: run \"sluice device rekey --phrase-file FILE\" with the " +
			"new phrase, or \"sluice device rekey\" to create a new owner"
	case http.StatusRequestEntityTooLarge:
		return "ask the relay's operator for a higher limit"
	case http.StatusTooManyRequests:
		return "the relay's rate limit was reached: the device retries in a few minutes"
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return "is it the address of a sync relay?"
	}
	if r.Status >= http.StatusInternalServerError {
		return "the relay has a server error: nothing is lost, try again later"
	}
	return ""
}

// deviceLog returns a logger that prints background failures, with advice, to
// standard error.
func (r *deviceRun) deviceLog() *slog.Logger {
	return slog.New(slog.NewTextHandler(&logLines{r: r}, &slog.HandlerOptions{
		Level: slog.LevelWarn,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey) {
				return slog.Attr{}
			}
			if err, ok := a.Value.Any().(error); ok {
				return slog.String(a.Key, r.explain(err))
			}
			return a
		},
	}))
}

// logLines prints log lines as the command's own messages. The handler writes
// one line at a time, under its lock.
type logLines struct{ r *deviceRun }

// Write implements io.Writer.
func (l *logLines) Write(p []byte) (int, error) {
	line := strings.TrimPrefix(strings.TrimSuffix(string(p), "\n"), slog.MessageKey+"=")
	if quoted, err := strconv.QuotedPrefix(line); err == nil {
		message, _ := strconv.Unquote(quoted)
		line = message + line[len(quoted):]
	}
	l.r.say("%s", line)
	return len(p), nil
}
