package adapter

import (
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
)

// headerSecret holds one value of a secret variable in base64, and may repeat.
const headerSecret = "Sluice-Secret"

const (
	// maxSecretBytes is how much of a value a hook brings. A redacted string is no
	// longer (R1430), so it cannot show the rest.
	maxSecretBytes = 8 << 10
	maxHookSecrets = 64  // values of one hook
	maxKeptSecrets = 256 // values of all hooks
)

var errMalformedSecret = errors.New("the header " + headerSecret + " is malformed, or exceeds its fixed limits")

// Secrets returns the values that a hook brings to the adapter: those of its secret
// variables in the hook's environment (R2043).
func (in Instance) Secrets(getenv func(string) string) (values []string) {
	for _, name := range secretNames(in.SecretVariables) {
		value := strings.TrimSpace(getenv(name))
		end := min(len(value), maxSecretBytes)
		for end > 0 && end < len(value) && !utf8.RuneStart(value[end]) {
			end--
		}
		if end > 0 && len(values) < maxHookSecrets {
			values = append(values, value[:end])
		}
	}
	return values
}

func secretNames(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// secretHeaderBytes returns how much room a hook's secrets may need in its header.
func secretHeaderBytes(list string) int {
	line := len(headerSecret+": \r\n") + base64.StdEncoding.EncodedLen(maxSecretBytes)
	return line * min(len(secretNames(list)), maxHookSecrets)
}

func addSecrets(header http.Header, values []string) {
	for _, value := range values {
		header.Add(headerSecret, base64.StdEncoding.EncodeToString([]byte(value)))
	}
}

func readSecrets(header http.Header) (values []string, err error) {
	for _, text := range header.Values(headerSecret) {
		value, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(value) > maxSecretBytes || len(values) == maxHookSecrets {
			return nil, errMalformedSecret
		}
		values = append(values, string(value))
	}
	return values, nil
}

// redactor redacts with the adapter's own secrets and with those that hooks have
// brought, which exist only here (R2044). Any goroutine may use it.
type redactor struct {
	// immutable after construction
	own redact.Options

	// atomic
	current atomic.Pointer[redact.Redactor]

	mu sync.Mutex
	// guarded by mu
	brought []string // the most recent last
}

func newRedactor(cfg Config) *redactor {
	secrets := []string{cfg.Token, cfg.HookKey, cfg.TelemetryKey()}
	for _, name := range secretNames(cfg.SecretVariables) {
		value := cfg.Getenv(name)
		if value == "" {
			cfg.Log.Warn("a secret variable is not set in the adapter's environment, so its value is redacted only once a hook brings it", "name", name)
		}
		secrets = append(secrets, value)
	}
	home, _ := os.UserHomeDir()
	r := &redactor{own: redact.Options{Home: home, Secrets: secrets, KeepPII: cfg.KeepPII}}
	r.current.Store(redact.New(r.own))
	return r
}

// Data is [redact.Redactor.Data].
func (r *redactor) Data(e redact.Event, level aep.Level) map[string]any {
	return r.current.Load().Data(e, level)
}

// Text is [redact.Redactor.Text].
func (r *redactor) Text(s string) string { return r.current.Load().Text(s) }

// learn adds a hook's values. At the limit, it forgets those that no hook has
// brought for the longest time.
func (r *redactor) learn(values []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := len(r.brought)
	for _, value := range values {
		if i := slices.Index(r.brought, value); i >= 0 {
			r.brought = slices.Delete(r.brought, i, i+1)
		}
		r.brought = append(r.brought, value)
	}
	if len(r.brought) == known {
		return
	}
	r.brought = slices.Delete(r.brought, 0, max(len(r.brought)-maxKeptSecrets, 0))
	options := r.own
	options.Secrets = slices.Concat(r.own.Secrets, r.brought)
	r.current.Store(redact.New(options))
}
