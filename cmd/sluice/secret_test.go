package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aepws"
	"github.com/sluice-relay/sluice/internal/firehose"
	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/internal/sync"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// paddedSecrets are forms in which shells, editors and secret stores deliver a
// secret.
var paddedSecrets = []string{cmdtest.Secret + "\n", cmdtest.Secret + "\r\n", " \t" + cmdtest.Secret + " \n\n", "\uFEFF" + cmdtest.Secret + "\r\n"}

// wantSecretsRefused runs a command with each kind of unusable secret in a
// variable.
func wantSecretsRefused(t *testing.T, name string, args ...string) {
	t.Helper()
	for _, value := range []string{" ", "\n", "\uFEFF\r\n", cmdtest.Secret + "\x1bx", cmdtest.Secret + "\x7f"} {
		o := run(t, []string{name + "=" + value}, args...)
		if o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, name+": ") || strings.Count(o.Stderr, "\n") != 1 {
			t.Errorf("%q with %s=%q: exit %d, stderr %q", args, name, value, o.Code, o.Stderr)
		}
	}
}

// Covers R11.
func TestRelayReadsSecretsAlike(t *testing.T) {
	for name, field := range map[string]func(*config.Config) settings.Secret{
		settings.EnvToken:        func(c *config.Config) settings.Secret { return c.Token },
		"AEPWS_TOKEN":            func(c *config.Config) settings.Secret { return c.Modules[1].(*aepws.Module).Token },
		"SYNC_ADMIN_TOKEN":       func(c *config.Config) settings.Secret { return c.Modules[2].(*sync.Module).AdminToken },
		"FIREHOSE_PUBLISH_TOKEN": func(c *config.Config) settings.Secret { return c.Modules[3].(*firehose.Module).PublishToken },
		"FIREHOSE_ADMIN_TOKEN":   func(c *config.Config) settings.Secret { return c.Modules[3].(*firehose.Module).AdminToken },
	} {
		for _, value := range paddedSecrets {
			if o := run(t, []string{name + "=" + value}, "serve"); o.served == nil || field(o.served).Reveal() != cmdtest.Secret {
				t.Errorf("%s=%q is not trimmed; stderr %q", name, value, o.Stderr)
			}
		}
		wantSecretsRefused(t, name, "serve")
		if o := run(t, []string{name + "=one\ntwo"}, "serve"); o.Code != cmdline.ExitUsage {
			t.Errorf("%s with two lines: exit %d", name, o.Code)
		}
	}
}

// Covers R11.
func TestTokenFileIsTrimmed(t *testing.T) {
	for _, text := range append([]string{"\uFEFF# a comment\r\n" + cmdtest.Secret}, paddedSecrets...) {
		got, err := config.Config{TokenFile: cmdtest.File(t, "token", text)}.Tokens()
		if err != nil || !slices.Equal(got, []string{cmdtest.Secret}) {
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
			if len(sent) == 0 || <-sent != "Bearer "+cmdtest.Secret {
				t.Errorf("%q with %s=%q did not send the trimmed token; stderr %q", args, name, value, o.Stderr)
			}
		}
		wantSecretsRefused(t, name, args...)
	}
	f("SYNC_ADMIN_TOKEN", "sync", "compact")
	f("AEP_TOKEN", "tail")
	f("AEPWS_TOKEN", "agent", "tail")
	wantSecretsRefused(t, "FIREHOSE_PUBLISH_TOKEN", "firehose", "publish", "--url", "unix:"+socketPath(t), "-")
}

func TestUnusablePhraseNamesItsVariable(t *testing.T) {
	wantSecretsRefused(t, "SLUICE_DEVICE_PHRASE", "device", "restore", "--dir", filepath.Join(t.TempDir(), "device"))
}
