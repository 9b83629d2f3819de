package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

// paddedSecrets are forms in which shells, editors and secret stores deliver a
// secret.
var paddedSecrets = []string{secret + "\n", secret + "\r\n", " \t" + secret + " \n\n", "\uFEFF" + secret + "\r\n"}

// wantSecretsRefused runs a command with each kind of unusable secret in a
// variable.
func wantSecretsRefused(t *testing.T, name string, args ...string) {
	t.Helper()
	for _, value := range []string{" ", "\n", "\uFEFF\r\n", secret + "\x1bx", secret + "\x7f"} {
		o := run(t, []string{name + "=" + value}, args...)
		if o.code != exitUsage || !strings.Contains(o.stderr, name+": ") || strings.Count(o.stderr, "\n") != 1 {
			t.Errorf("%q with %s=%q: exit %d, stderr %q", args, name, value, o.code, o.stderr)
		}
	}
}

func TestR11RelayReadsSecretsAlike(t *testing.T) {
	for name, field := range map[string]func(*config.Config) config.Secret{
		config.EnvToken:         func(c *config.Config) config.Secret { return c.Token },
		config.EnvAEPWSToken:    func(c *config.Config) config.Secret { return c.AEPWSToken },
		config.EnvSyncAdmin:     func(c *config.Config) config.Secret { return c.SyncAdminToken },
		config.EnvPublishToken:  func(c *config.Config) config.Secret { return c.FirehosePublishToken },
		config.EnvFirehoseAdmin: func(c *config.Config) config.Secret { return c.FirehoseAdminToken },
	} {
		for _, value := range paddedSecrets {
			if o := run(t, []string{name + "=" + value}, "serve"); o.served == nil || field(o.served).Reveal() != secret {
				t.Errorf("%s=%q is not trimmed; stderr %q", name, value, o.stderr)
			}
		}
		wantSecretsRefused(t, name, "serve")
		if o := run(t, []string{name + "=one\ntwo"}, "serve"); o.code != exitUsage {
			t.Errorf("%s with two lines: exit %d", name, o.code)
		}
	}
}

func TestR11TokenFileIsTrimmed(t *testing.T) {
	for _, text := range append([]string{"\uFEFF# a comment\r\n" + secret}, paddedSecrets...) {
		got, err := config.Config{TokenFile: tokenFile(t, text)}.Tokens()
		if err != nil || !slices.Equal(got, []string{secret}) {
			t.Errorf("%q: tokens %q, %v", text, got, err)
		}
	}
}

func TestCommandsReadSecretsAlike(t *testing.T) {
	f := func(name string, args ...string) {
		t.Helper()
		sent := make(chan string, 1)
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case sent <- r.Header.Get("Authorization"):
			default:
			}
			w.WriteHeader(http.StatusUnauthorized)
		}))
		defer srv.Close()
		args = append(args, "--url", srv.URL)
		for _, value := range paddedSecrets {
			o := run(t, []string{name + "=" + value}, args...)
			if len(sent) == 0 || <-sent != "Bearer "+secret {
				t.Errorf("%q with %s=%q did not send the trimmed token; stderr %q", args, name, value, o.stderr)
			}
		}
		wantSecretsRefused(t, name, args...)
	}
	f(config.EnvSyncAdmin, "sync", "compact")
	f(config.EnvToken, "tail")
	f(config.EnvAEPWSToken, "agent", "tail")
	wantSecretsRefused(t, config.EnvPublishToken, "firehose", "publish", "--url", "unix:"+socketPath(t), "-")
}

func TestUnusablePhraseNamesItsVariable(t *testing.T) {
	wantSecretsRefused(t, envDevicePhrase, "device", "restore", "--dir", filepath.Join(t.TempDir(), "device"))
}
