package adapter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const (
	// LogFile is the log of a detached adapter, in its [RunDir].
	LogFile = "adapter.log"

	maxPayloadBytes = 32 << 20
	startTimeout    = 5 * time.Second
)

// Start runs cmd, which is an adapter for dir, in the background and waits until
// it listens. If several start at once, all return the one that got the lock.
func Start(ctx context.Context, dir string, cmd *exec.Cmd) (Instance, error) {
	log, err := OpenLog(dir)
	if err != nil {
		return Instance{}, err
	}
	defer func() { _ = log.Close() }()
	cmd.Dir = dir
	cmd.Stderr = log.file
	cmd.SysProcAttr = platform.Detached()
	if err := cmd.Start(); err != nil {
		return Instance{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	go func() {
		if cmd.Wait() != nil {
			cancel()
		}
	}()
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		if in, err := Find(dir); !errors.Is(err, ErrNotRunning) {
			return in, err
		}
	}
	if err := CheckDisk(dir); err != nil {
		return Instance{}, fmt.Errorf("the adapter did not start: %w", err)
	}
	return Instance{}, fmt.Errorf("the adapter did not start: see %s", log.file.Name())
}

// Stop shuts down the adapter in dir and waits for it, or returns ErrNotRunning.
func Stop(ctx context.Context, dir string) error {
	in, err := Find(dir)
	if err != nil {
		return err
	}
	if _, err := in.request(ctx, http.MethodPost, "/stop", nil); err != nil {
		return err
	}
	for deadline := time.Now().Add(stopTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if now, _ := Find(dir); now != in {
			return nil
		}
	}
	return fmt.Errorf("process %d did not stop within %s (fixed limit)", in.PID, stopTimeout)
}

// PeekCaller reports whether another program has run the hook of a tool (R2020).
// VS Code counts only if hasOwnHooks says that it reports the chats in a folder itself (R3065).
// The reader that it returns yields the whole payload.
func PeekCaller(tool string, payload io.Reader, getenv func(string) string, hasOwnHooks func(dir string) bool) (whole io.Reader, foreign bool, err error) {
	if tool != sharedHooksTool {
		return payload, false, nil
	}
	var head bytes.Buffer
	_, err = head.ReadFrom(io.LimitReader(payload, maxPayloadBytes))
	dir, byVSCode := hooks.CalledByVSCode(head.Bytes())
	foreign = hooks.ForeignCaller(head.Bytes(), getenv) || (byVSCode && hasOwnHooks(dir))
	return io.MultiReader(&head, payload), foreign, err
}

// Hook is HookFrom for a hook of unknown origin.
func (in Instance) Hook(ctx context.Context, tool string, payload io.Reader) ([]byte, error) {
	return in.HookFrom(ctx, hooks.Origin{}, tool, payload)
}

// HookFrom streams a hook's payload and returns the reply for the tool, which is
// empty unless there is a decision. secrets are from [Instance.Secrets].
func (in Instance) HookFrom(ctx context.Context, origin hooks.Origin, tool string, payload io.Reader, secrets ...string) ([]byte, error) {
	return in.requestFrom(ctx, origin, secrets, http.MethodPost, "/hooks/"+url.PathEscape(tool), payload)
}

func (in Instance) request(ctx context.Context, method, path string, body io.Reader) ([]byte, error) {
	return in.requestFrom(ctx, hooks.Origin{}, nil, method, path, body)
}

func (in Instance) requestFrom(ctx context.Context, origin hooks.Origin, secrets []string, method, path string, body io.Reader) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(replyTimeout, func() { cancel(os.ErrDeadlineExceeded) })
	defer timer.Stop()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
		timer.Reset(max(origin.MayWait, HookTimeout))
		return nil
	}})
	req, err := http.NewRequestWithContext(ctx, method, "http://"+in.Address+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+in.Key)
	req.Header.Set(headerProgress, "1")
	addSecrets(req.Header, secrets)
	if origin != (hooks.Origin{}) {
		text, _ := json.Marshal(origin) // its members always encode
		req.Header.Set(headerOrigin, string(text))
	}
	resp, err := (&http.Transport{DisableKeepAlives: true, WriteBufferSize: 64 << 10}).RoundTrip(req) // no proxy, no redirects
	if err != nil {
		return nil, fmt.Errorf("no reply from the adapter (process %d): %w", in.PID, err)
	}
	defer func() { _ = resp.Body.Close() }()
	reply, err := io.ReadAll(io.LimitReader(resp.Body, maxPayloadBytes))
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(termsafe.Printable(strings.TrimSpace(string(reply)), 512))
	}
	return reply, err
}

// maxLogBytes is the size at which the log starts over.
const maxLogBytes = 1 << 20

// Log is the size-limited log file of a detached adapter.
type Log struct{ file *os.File }

// OpenLog opens this machine's log in the state directory dir for appending.
func OpenLog(dir string) (Log, error) {
	run, err := makeRunDir(dir)
	if err != nil {
		return Log{}, err
	}
	f, err := os.OpenFile(filepath.Join(run, LogFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		Log{f}.trim()
	}
	return Log{f}, err
}

// Write implements io.Writer.
func (l Log) Write(line []byte) (int, error) {
	l.trim()
	return l.file.Write(line)
}

// Close implements io.Closer.
func (l Log) Close() error { return l.file.Close() }

func (l Log) trim() {
	if info, err := l.file.Stat(); err == nil && info.Size() > maxLogBytes {
		_ = os.Truncate(l.file.Name(), 0)
	}
}
