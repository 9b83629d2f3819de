package containers

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// syncInterval replaces the periods of probes and volumes, to save time.
const syncInterval = 200 * time.Millisecond

// execDir has a script for each pod, NAMESPACE.NAME, that runs a command in it.
const execDir = "/run/exec"

// kubelet stands in for the scheduler, the kubelet and kube-proxy. It restarts no
// container. It fails the test if a pod that is told to stop does not exit with 0
// within its grace period.
type kubelet struct {
	// immutable after construction
	t   *testing.T
	api *controlPlane

	// owned by the kubelet's goroutine
	host     *host
	running  map[string]*runningPod // by UID
	written  map[string]files       // by the volume's directory
	services map[string]*service    // by UID
	problem  error                  // the latest; the next round tries again
}

type runningPod struct {
	*container
	pod      *pod
	phase    string
	ready    bool
	deadline time.Time // of its exit, once it was told to stop
}

func startKubelet(t *testing.T, api *controlPlane, h *host) {
	fixture.NoError(t, os.Mkdir(execDir, 0o700))
	k := &kubelet{t: t, api: api, host: h, running: map[string]*runningPod{}, written: map[string]files{}, services: map[string]*service{}}
	var loop sync.WaitGroup
	loop.Go(func() {
		for t.Context().Err() == nil {
			if err := errors.Join(k.syncServices(), k.syncPods()); err != nil {
				k.problem = err
			}
			time.Sleep(syncInterval)
		}
	})
	t.Cleanup(func() {
		loop.Wait()
		k.close()
	})
}

func (k *kubelet) close() {
	for _, r := range k.running {
		r.Kill()
		if k.t.Failed() {
			k.t.Logf("the log of %s:\n%s", r.pod.Metadata.Name, r.Tail())
		}
	}
	if k.t.Failed() {
		k.t.Logf("the kubelet's last problem: %v", k.problem)
	}
}

func (k *kubelet) syncPods() error {
	var list struct{ Items []*pod }
	err := k.api.call(http.MethodGet, "/api/v1/pods", nil, &list)
	for _, p := range list.Items {
		r := k.running[p.Metadata.UID]
		switch {
		case p.Metadata.DeletionTimestamp != "":
			err = errors.Join(err, k.stop(p, r))
		case r == nil:
			err = errors.Join(err, k.start(p))
		default:
			err = errors.Join(err, k.watch(r))
		}
	}
	return err
}

func (k *kubelet) start(p *pod) error {
	m := p.Metadata
	if p.Spec.NodeName == "" { // only a pod on a node is deleted gracefully
		binding := object{"metadata": object{"name": m.Name}, "target": object{"name": "test"}}
		if err := k.api.call(http.MethodPost, m.path("pods/"+m.Name+"/binding"), binding, nil); err != nil {
			return err
		}
	}
	d, err := k.describe(p)
	if err != nil {
		return err
	}
	k.checkGracePeriod(p, d.env)
	c, err := k.host.start(d)
	if err != nil {
		return err
	}
	k.running[m.UID] = &runningPod{container: c, pod: p}
	return os.WriteFile(filepath.Join(execDir, m.Namespace+"."+m.Name), []byte(c.script()), 0o700)
}

func (k *kubelet) checkGracePeriod(p *pod, env []string) {
	grace := time.Duration(p.Spec.TerminationGracePeriodSeconds) * time.Second
	if needed := shutdownTime(k.t, env); grace < needed {
		k.t.Errorf("%s has %v to stop, but may need %v", p.Metadata.Name, grace, needed)
	}
}

// shutdownTime returns the time that the manual tells a service manager to allow.
func shutdownTime(t *testing.T, env []string) time.Duration {
	total := 15 * time.Second
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if name == "SLUICE_SHUTDOWN_DELAY" || name == "SLUICE_DRAIN" {
			d, err := time.ParseDuration(value)
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			total += d
		}
	}
	return total
}

// watch updates a pod's Secrets, and reports its status if that has changed.
func (k *kubelet) watch(r *runningPod) error {
	for _, v := range r.pod.Spec.Volumes {
		if v.Secret != nil {
			if _, err := k.fill(r.pod, v); err != nil {
				return err
			}
		}
	}
	c := r.pod.Spec.Containers[0]
	live := r.Alive() && r.passes(c.LivenessProbe)
	ready := live && r.passes(c.ReadinessProbe)
	phase := "Pending" // so Running shows that the liveness probe passes
	switch {
	case live:
		phase = "Running"
	case r.ExitCode() == 0:
		phase = "Succeeded"
	}
	if phase == r.phase && ready == r.ready {
		return nil
	}
	r.ready = ready
	k.route() // before a test can learn that the pod is ready
	condition := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now()}
	if ready {
		condition["status"] = "True"
	}
	status := object{"phase": phase, "podIP": r.address, "conditions": []object{condition}}
	m := r.pod.Metadata
	r.phase = "" // until the API server knows
	err := k.api.call(http.MethodPatch, m.path("pods/"+m.Name+"/status"), object{"status": status}, nil)
	if err == nil {
		r.phase = phase
	}
	return err
}

// passes calls a probe at the pod's address. A missing probe passes.
func (r *runningPod) passes(p *probe) bool {
	if p == nil {
		return true
	}
	if p.TCPSocket != nil {
		conn, err := relaytest.Dial(fmt.Sprint(r.address, ":", r.pod.port(p.TCPSocket.Port)))
		return err == nil && conn.Close() == nil
	}
	response, err := relaytest.Get(fmt.Sprint(r.address, ":", r.pod.port(p.HTTPGet.Port)), p.HTTPGet.Path, poll.Patience)
	return err == nil && response.Status == http.StatusOK
}

// stop sends SIGTERM, and in a later round removes the pod that has exited.
func (k *kubelet) stop(p *pod, r *runningPod) error {
	m := p.Metadata
	if r != nil && r.Alive() {
		if r.deadline.IsZero() {
			r.deadline = time.Now().Add(time.Duration(p.Spec.TerminationGracePeriodSeconds) * time.Second)
			r.ready = false
			k.route()
			return r.Terminate()
		}
		if time.Now().After(r.deadline) {
			r.Kill()
		}
		return nil
	}
	if r != nil && !r.deadline.IsZero() && r.ExitCode() != 0 {
		k.t.Errorf("%s did not stop gracefully: exit code %d\n%s", m.Name, r.ExitCode(), r.Tail())
	}
	delete(k.running, m.UID)
	k.route()
	options := object{"gracePeriodSeconds": 0, "preconditions": object{"uid": m.UID}}
	return k.api.call(http.MethodDelete, m.path("pods/"+m.Name), options, nil)
}
