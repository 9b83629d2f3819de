package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep"
)

// Covers R806 and R811.
func TestHistorySettings(t *testing.T) {
	if c := mustRead(t); c.History.Enabled() || c.Cluster.Enabled() {
		t.Errorf("on by default: %+v, %+v", c.History, c.Cluster)
	}
	c := mustRead(t, "SLUICE_CLUSTER=a, tls://b:4222,[::1]:1", "SLUICE_CLUSTER_USER=u", "SLUICE_CLUSTER_PASSWORD=hidden", "SLUICE_CLUSTER_TOKEN=hidden")
	if want := []string{"nats://a", "tls://b:4222", "tls://[::1]:1"}; !slices.Equal(c.Cluster.Servers, want) {
		t.Errorf("servers %q, want %q", c.Cluster.Servers, want)
	}
	if want := (aep.History{MaxBytes: 1 << 30, MaxAge: 7 * 24 * time.Hour, Sync: true}); c.History != want {
		t.Errorf("a cluster's history is %+v, want %+v", c.History, want)
	}
	if text := fmt.Sprint(c, c.Cluster); leaks(text, "hidden") {
		t.Errorf("secret shown: %s", text)
	}
}

// Covers R4780.
func TestOnlyAnAgeThatIsSetRaisesAClusters(t *testing.T) {
	for age, want := range map[string]bool{"": false, "168h": true, "90d": true} {
		if got := mustRead(t, "SLUICE_CLUSTER=a", "SLUICE_HISTORY_AGE="+age).Cluster.RaiseAge; got != want {
			t.Errorf("%q: %t, want %t", age, got, want)
		}
	}
}

func TestInvalidHistorySettings(t *testing.T) {
	for settings, want := range map[string]string{
		"SLUICE_HISTORY=1":                                "at least 1MiB",
		"SLUICE_HISTORY=0 SLUICE_CLUSTER=a":               "at least 1MiB",
		"SLUICE_HISTORY=1GiB SLUICE_SURFACES=sync":        "SLUICE_HISTORY: has no effect",
		"SLUICE_CLUSTER=a SLUICE_SURFACES=sync":           "SLUICE_CLUSTER: has no effect",
		"SLUICE_QUESTIONS=2GiB":                           "has no effect",
		"SLUICE_QUESTIONS_AGE=1h":                         "has no effect",
		"SLUICE_CLUSTER=a SLUICE_QUESTIONS=1":             "SLUICE_QUESTIONS",
		"SLUICE_HISTORY_AGE=1h":                           "has no effect",
		"SLUICE_CLUSTER_NAME=blue":                        "has no effect",
		"SLUICE_CLUSTER=nats://u:hidden,x@a":              "must not contain credentials",
		"SLUICE_CLUSTER=http://a":                         "not a NATS server",
		"SLUICE_CLUSTER=a,":                               "not a NATS server",
		"SLUICE_CLUSTER=a:99999":                          "not a NATS server",
		"SLUICE_MAX_SUBSCRIBER_AGE=30m":                   "has no effect",
		"SLUICE_MAX_SUBSCRIBER_AGE=30ms":                  "at least 1s",
		"SLUICE_CLUSTER_DOMAIN=hub":                       "has no effect",
		"SLUICE_CLUSTER_DOMAIN=a.b":                       "not a JetStream domain",
		"SLUICE_CLUSTER_NAME=a.b":                         "1 to 32",
		"SLUICE_CLUSTER=a SLUICE_CLUSTER_PASSWORD=hidden": "needs SLUICE_CLUSTER_USER",
		"SLUICE_CLUSTER_CERT=c":                           "needs SLUICE_CLUSTER_KEY",
		"SLUICE_CLUSTER_KEY=k":                            "needs SLUICE_CLUSTER_CERT",
	} {
		_, err := FromEnv(env(strings.Fields(settings)...))
		if err == nil || !strings.Contains(err.Error(), want) || leaks(err.Error(), "hidden") {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
}

// Covers R5024, R5025.
func TestTheLimitsOfKeptQuestionsAreRead(t *testing.T) {
	got := mustRead(t, "SLUICE_HISTORY=1GiB", "SLUICE_QUESTIONS=3MiB", "SLUICE_QUESTIONS_AGE=400d").Questions
	if got.BudgetBytes != 3<<20 || got.Retention.Hours() != 400*24 {
		t.Errorf("got %+v", got)
	}
}
