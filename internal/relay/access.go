package relay

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/settings"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

const (
	// accessPoll is how often the access file is read. Comparing its contents also
	// detects renames and swapped symbolic links, on any file system.
	accessPoll = 500 * time.Millisecond
	// expiryPoll is how late a connection can end after its grant has expired.
	// All that expire in one interval share one walk over the connections.
	expiryPoll = time.Second
	// maxLoggedNames bounds each list of grants in the log line of a reload.
	maxLoggedNames = 20
)

var errTruncated = errors.New("the access file looks half-written, because its last table has lost its last lines; " +
	"if that is intended, send SIGHUP")

// accessLoader keeps an Auth up to date with the token file and the access file.
// Any goroutine but a loop.
type accessLoader struct {
	// note records a moment of the last hour. It may be nil; set before use.
	note func(kind, text string)

	// Immutable after construction.
	cfg  config.Config
	log  *slog.Logger
	auth *auth.Auth

	mu sync.Mutex
	// Guarded by mu.
	tokens  []string
	access  *auth.Access      // nil without an access file
	text    []byte            // of access
	polled  [sha256.Size]byte // of the text at the previous poll
	failure string            // why the current file is not loaded, as last logged
}

func newAccessLoader(cfg config.Config, log *slog.Logger) (l *accessLoader, err error) {
	l = &accessLoader{cfg: cfg, log: log, auth: auth.New()}
	if l.tokens, err = cfg.Tokens(); err != nil {
		return nil, err
	}
	attrs, err := l.readLocked(l.tokens)
	if err != nil {
		return nil, &settings.VariableError{Env: config.EnvAccess, Err: err}
	}
	if l.access != nil {
		log.Info("access file loaded", attrs...)
	}
	return l, nil
}

// reload reads both files. A broken one does not keep the other from revoking
// a token.
func (l *accessLoader) reload() {
	l.mu.Lock()
	defer l.mu.Unlock()
	tokens, tokensErr := l.cfg.Tokens()
	if tokensErr != nil {
		tokens = l.tokens
	}
	attrs, err := l.readLocked(tokens)
	if err != nil {
		var conflict error
		if attrs, conflict = l.applyLocked(tokens, l.access); conflict != nil {
			tokensErr, err = conflict, nil // the next poll reports on the access file
		} else {
			l.failure = err.Error()
		}
	}
	l.report("SIGHUP", attrs, tokensErr, err)
}

// poll loads the access file if it has changed and then stayed the same since
// the previous poll, and reports whether it did. A broken file is logged once
// but tried again, since the cause can be a key file that arrives later.
func (l *accessLoader) poll() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, err := auth.ReadAccessText(l.cfg.AccessFile)
	previous := l.polled
	l.polled = sha256.Sum256(text)
	if l.polled != previous || bytes.Equal(text, l.text) && l.failure == "" {
		return false
	}
	if err == nil && endsInsideTable(text, l.text) {
		if _, err = auth.ParseAccess(l.cfg.AccessFile, text); err == nil { // prefer an error with a line
			err = errTruncated
		}
	}
	var attrs []any
	if err == nil {
		attrs, err = l.parseLocked(l.tokens, text)
	}
	if err != nil {
		if l.failure == err.Error() {
			return false
		}
		l.failure = err.Error()
	}
	l.report("file changed", attrs, nil, err)
	return err == nil
}

// endsInsideTable reports whether text is a prefix of whole that ends within a
// table. That can be valid TOML in which a grant has lost its restrictions.
func endsInsideTable(text, whole []byte) bool {
	lost, isPrefix := bytes.CutPrefix(whole, text)
	if !isPrefix || len(text) == 0 {
		return false
	}
	for line := range bytes.Lines(lost) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			nested := bytes.HasPrefix(line, []byte("[grant.")) || bytes.HasPrefix(line, []byte("[issuer."))
			return line[0] != '[' || nested
		}
	}
	return false
}

// readLocked applies tokens and the current access file, if one is configured.
func (l *accessLoader) readLocked(tokens []string) (attrs []any, err error) {
	if l.cfg.AccessFile == "" {
		return l.applyLocked(tokens, nil)
	}
	text, err := auth.ReadAccessText(l.cfg.AccessFile)
	if err != nil {
		return nil, err
	}
	return l.parseLocked(tokens, text)
}

// parseLocked applies tokens and the text of an access file.
func (l *accessLoader) parseLocked(tokens []string, text []byte) (attrs []any, err error) {
	access, err := auth.ParseAccess(l.cfg.AccessFile, text)
	if err != nil {
		return nil, err
	}
	if attrs, err = l.applyLocked(tokens, access); err == nil {
		l.text, l.failure = text, ""
	}
	return attrs, err
}

// applyLocked puts tokens and access in force, and describes them for the log.
func (l *accessLoader) applyLocked(tokens []string, access *auth.Access) (attrs []any, err error) {
	changes, err := l.auth.Load(tokens, access)
	if err != nil {
		return nil, err
	}
	old := l.access
	l.tokens, l.access = tokens, access
	attrs = []any{"tokens", len(tokens)}
	if access == nil {
		return attrs, nil
	}
	fleets, bound := l.cfg.BufferBound(access)
	attrs = append(attrs, "grants", access.Grants(), "issuers", len(access.Issuers), "fleets", fleets, "buffer_bytes", bound)
	if old != nil {
		attrs = append(attrs, namesAttr("added", changes.Added), namesAttr("changed", changes.Changed), namesAttr("removed", changes.Removed))
		if access.ChangesBounds(old) {
			attrs = append(attrs, "note", "fleets in use keep their old bounds until a restart")
		}
	}
	if l.cfg.FleetsTight(access) && (old == nil || !l.cfg.FleetsTight(old)) {
		l.log.Warn("the replay buffers of all fleets together could fill the memory limit: "+
			"lower buffer_bytes under [fleet_defaults] or max_fleets in the access file, or raise GOMEMLIMIT",
			"fleets", fleets, "buffer_bytes", bound, "memory_limit_bytes", l.cfg.MemoryLimitBytes)
	}
	return attrs, nil
}

// namesAttr lists grants, or returns the empty Attr, which is not logged.
func namesAttr(key string, names []string) slog.Attr {
	switch more := len(names) - maxLoggedNames; {
	case len(names) == 0:
		return slog.Attr{}
	case more > 0:
		return slog.String(key, fmt.Sprintf("%s and %d more", strings.Join(names[:maxLoggedNames], ","), more))
	}
	return slog.String(key, strings.Join(names, ","))
}

// report writes the one log line of a reload.
func (l *accessLoader) report(cause string, attrs []any, tokensErr, accessErr error) {
	attrs = append(attrs, "cause", cause)
	text := "A reload failed; the log says why"
	failed := append([]any{"error", errors.Join(tokensErr, accessErr)}, attrs...)
	switch {
	case tokensErr != nil:
		l.log.Error("reload failed, keeping the previous tokens", failed...)
	case accessErr != nil:
		l.log.Error("reload failed, keeping the previous grants", failed...)
	default:
		l.log.Info("reloaded", attrs...)
		text = "Tokens and grants were reloaded"
	}
	if l.note != nil {
		l.note("reload", text+" ("+cause+").")
	}
}

// reload handles SIGHUP.
func (r *Relay) reload() {
	r.access.reload()
	r.endRevoked()
}

// endRevoked ends the connections whose grant was revoked or has expired.
func (r *Relay) endRevoked() { r.post((*serve.Worker).EndRevoked) }

// watchAccess follows the access file and ends expired connections until the
// relay stops. The two are separate, so that a hung disk cannot delay expiry.
func (r *Relay) watchAccess() {
	defer r.host.Auth.WatchKeys(r.log, r.endRevoked)()
	go r.host.Every(accessPoll, func() {
		if r.access.poll() {
			r.endRevoked()
		}
	})
	r.host.Every(expiryPoll, func() {
		if r.host.Auth.ExpiryDue(time.Now()) {
			r.endRevoked()
		}
	})
}
