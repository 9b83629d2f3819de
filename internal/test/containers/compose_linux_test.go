package containers

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// composeService has the members of "docker compose config" that the test obeys.
type composeService struct {
	Command         []string
	Environment     map[string]string
	User            string
	ReadOnly        bool   `json:"read_only"`
	StopGracePeriod string `json:"stop_grace_period"`
	Ports           [2]struct{ Target int }
	Volumes         []struct {
		Type, Source, Target string
		ReadOnly             bool `json:"read_only"`
	}
}

// TestCompose starts the relay as Docker Compose reads compose.yaml. An event must
// outlast its container.
func TestCompose(t *testing.T) {
	if !isolated(t, "docker-compose", "openssl") {
		return
	}
	h := newHost(t)
	r := newRunner(t, "DOCKER_HOST=unix:///run/no-engine")
	compose, err := exec.LookPath("docker-compose")
	fixture.NoError(t, err)
	r.Save("bin/docker", fmt.Sprintf("#!/bin/sh\nshift\nexec %q \"$@\"\n", compose))
	fixture.NoError(t, os.WriteFile(filepath.Join(r.Dir, "compose.yaml"), []byte(manual.Page(t, "deploy/compose.yaml")), 0o600))
	r.Run(manual.ExampleUnder(t, "edge.md", "Docker Compose", "sh"))
	var project struct {
		Services struct{ Sluice composeService }
	}
	fixture.NoError(t, json.Unmarshal([]byte(r.RunScript("docker compose config --format json")), &project))
	s := project.Services.Sluice
	grace, err := time.ParseDuration(s.StopGracePeriod)
	fixture.NoError(t, err)

	for _, name := range []string{"first", "second"} {
		d := s.describe(t, h, name)
		if needed := shutdownTime(t, d.env); grace < needed {
			t.Errorf("the relay has %v to stop, but may need %v", grace, needed)
		}
		c, err := h.start(d)
		fixture.NoError(t, err)
		t.Cleanup(c.Kill)
		for _, port := range s.Ports {
			awaitReady(t, c, port.Target)
		}
		address := fmt.Sprint(c.address, ":", s.Ports[0].Target)
		checkStrangers(t, address)
		r.Save("bin/inside", c.script())
		// The runner would replace the port in a script, but not in a variable.
		r.Env = append(r.Env, "SLUICE_URL=http://"+address, "AEP_TOKEN="+s.Environment["AEP_TOKEN"])
		r.RunScript(emit(name + "_container"))
		r.RunScript("inside /sluice doctor --quick; inside /sluice history backup - >backup.db")
		if stored := r.RunScript("sluice history export --data backup.db"); !strings.Contains(stored, "first_container") {
			t.Errorf("the %s container's backup lacks the first event:\n%s", name, stored)
		}
		fixture.NoError(t, c.StopWithin(grace))
	}
}

func (s composeService) describe(t *testing.T, h *host, name string) description {
	d := description{name: name, args: s.Command, user: s.User, readOnly: s.ReadOnly}
	for variable, value := range s.Environment {
		d.env = append(d.env, variable+"="+value)
	}
	for _, v := range s.Volumes {
		if v.Type == "volume" { // a new one gets the owner of the image's directory
			var user, group int
			_, err := fmt.Sscanf(h.image.user, "%d:%d", &user, &group)
			fixture.NoError(t, err)
			v.Source, err = h.volume(v.Source, user, group, 0o755)
			fixture.NoError(t, err)
		}
		d.mounts = append(d.mounts, mount{source: v.Source, target: v.Target, readOnly: v.ReadOnly})
	}
	return d
}

func awaitReady(t *testing.T, c *container, port int) {
	t.Helper()
	ready := poll.Within(poll.Patience, func() bool {
		response, err := relaytest.Get(fmt.Sprint(c.address, ":", port), "/readyz", poll.Patience)
		return err == nil && response.Status == 200
	})
	if !ready {
		t.Fatalf("port %d is not ready:\n%s", port, c.Tail())
	}
}
