package relay_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/report"
	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// toy is a whole surface: one route, one setting and one metric.
type toy struct {
	greeting string
	greeted  atomic.Int64
	phases   []surface.Phase
}

func (*toy) Name() string            { return "toy" }
func (*toy) Routes() []surface.Route { return []surface.Route{{Path: "/toy"}} }
func (*toy) Ready() error            { return nil }

func (y *toy) Declare(s *settings.Set) {
	s.Add("TOY_GREETING", "hello", settings.Text(&y.greeting), "toy: what /toy answers")
}

func (y *toy) Open(*surface.Host) (surface.Surface, surface.Hooks, error) {
	return y, surface.Hooks{}, nil
}

func (y *toy) Serve(x *serve.Exchange) {
	y.greeted.Add(1)
	x.Respond(&http1.Response{Status: 200, Body: []byte(y.greeting)})
}

func (y *toy) Report() report.Source {
	return report.Source{Metrics: func(m *report.Metrics) {
		m.Counter("sluice_toy_greetings_total", "Greetings sent.", y.greeted.Load())
	}}
}

func (y *toy) Stop(phase surface.Phase) error {
	y.phases = append(y.phases, phase)
	return nil
}

func TestSurfaceNeedsNoSharedFile(t *testing.T) {
	t.Parallel()
	for name, others := range map[string][]surface.Module{"alone": nil, "beside the others": config.Modules()} {
		t.Run(name, func(t *testing.T) {
			y := &toy{}
			env := map[string]string{
				"AEP_HOST": "127.0.0.1", "AEP_PORT": "0", "SLUICE_ADMIN": "127.0.0.1:0", "SLUICE_DATA": t.TempDir(), "TOY_GREETING": "ahoy",
			}
			cfg, err := config.Read(append(others, y), func(name string) (string, bool) { return env[name], env[name] != "" })
			if err != nil || !strings.Contains(cfg.String(), "\nTOY_GREETING=ahoy\n") {
				t.Fatalf("%v in\n%v", err, cfg)
			}
			r := fixture.Run(t, cfg)
			if got := r.Get(t, "/toy"); string(got.Body) != "ahoy" {
				t.Errorf("/toy: %d %q", got.Status, got.Body)
			}
			metrics := string(operatorOf(t, r).Get(t, "/metrics").Body)
			for _, want := range []string{"sluice_toy_greetings_total 1", `sluice_http_responses_total{route="/toy",status="200",surface="toy"} 1`} {
				if !strings.Contains(metrics, "\n"+want+"\n") {
					t.Errorf("no %s in /metrics", want)
				}
			}
			r.Terminate()
			if err := r.Wait(); err != nil {
				t.Fatal(err)
			}
			if want := []surface.Phase{surface.StopWaiting, surface.SealRequests, surface.Seal, surface.Flush, surface.Close}; !slices.Equal(y.phases, want) {
				t.Errorf("phases %v, want %v", y.phases, want)
			}
		})
	}
}
