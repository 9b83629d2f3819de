package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/scenario"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const flagLength = "length"

const profileHelp = `Runs loads against the relay and records its CPU, heap, lock and wait profiles
meanwhile, one file each, as LOAD.cpu.pprof and so on. By default it runs these
on a deployed relay, which takes about two minutes:

   fleet-delay-deployed  teams, with consumers on WebSockets
   fleet-sse-deployed    teams, with consumers that follow as the public clients do
   fleet-delay-streams   streams
   return                10,000 readers connect, stay away and come back, as in "sluicebench
                         return". Both arrivals are recorded for 8 s, whatever --length is.

--only also takes fleet-deployed and fleet-streams, which have no delay, fleet-plain, fleet-tls,
fleet-delay-plain, fleet-delay-tls and the scenarios of "sluicebench list".

   sluicebench profile --out profiles/out
   sluicebench profile --only fanout-ws-10k-one --length 20s
   go tool pprof -http=: bin/sluice profiles/out/fleet-delay-deployed.cpu.pprof`

// These rates, in events per second, keep about one core busy in a deployed relay.
const (
	profiledRate       = 2500
	profiledStreamRate = 20_000
)

// returnLoad is the load of readers that come back.
const returnLoad = "return"

// profiledLoads are the default, and so make up the relay's profile for PGO.
var profiledLoads = []string{"fleet-delay-deployed", "fleet-sse-deployed", "fleet-delay-streams", returnLoad}

func (a *app) profileCommand() *cli.Command {
	return &cli.Command{
		Name:        "profile",
		Usage:       "record profiles of the relay under load",
		Description: profileHelp,
		Flags: []cli.Flag{
			relayFlag(),
			&cli.StringSliceFlag{Name: flagOnly, Value: profiledLoads, Usage: "run only loads that match `PATTERN`; may be repeated"},
			envFlag(),
			&cli.StringFlag{Name: flagOut, Value: "profiles/out", Usage: "`DIR` for the profiles"},
			&cmdline.DurationFlag{Name: flagLength, Value: 20 * time.Second, Usage: "`DURATION` of each profile, at least 1s"},
		},
		Action: interruptible(a.runProfile),
	}
}

func (a *app) runProfile(ctx context.Context, cmd *cli.Command) error {
	length := cmd.Duration(flagLength)
	if length < time.Second {
		return cmdline.UsageError{Err: fmt.Errorf("--%s %v is less than 1s", flagLength, length)}
	}
	dir := cmd.String(flagOut)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	r := recorder{dir: dir, length: length}
	// Run a second longer, so that the relay stays busy for the whole profile.
	length += time.Second
	err := a.profileScenarios(ctx, cmd)
	for _, part := range fleetParts(cmd.StringSlice(flagOnly)) {
		if err != nil && !errors.Is(err, runner.ErrOptions) {
			break
		}
		o := fleetload.Standard
		o.Only = []string{part}
		o.Step = length
		o.Rates = []float64{profiledRate}
		if strings.HasSuffix(part, string(fleetload.Streams)) {
			o.Rates = []float64{profiledStreamRate}
		}
		o.ProfileName = fleetLoad(part)
		err = a.profileFleet(ctx, cmd, o)
	}
	if isSelected(returnLoad, cmd.StringSlice(flagOnly)) && (err == nil || errors.Is(err, runner.ErrOptions)) {
		err = a.profileReturn(ctx, cmd)
	}
	if errors.Is(err, runner.ErrOptions) {
		return cmdline.UsageError{Err: err}
	}
	return errors.Join(err, r.err)
}

// profileScenarios records the relay under the selected scenarios of "sluicebench list".
func (a *app) profileScenarios(ctx context.Context, cmd *cli.Command) error {
	o := a.commonOptions(cmd)
	o.Rounds = 1
	o.ProfileDir, o.ProfileLength = cmd.String(flagOut), cmd.Duration(flagLength)
	b, err := scenario.Benchmark(scenario.Selection{Only: cmd.StringSlice(flagOnly)}, &o)
	if err == nil {
		_, err = runner.Run(ctx, b, o)
	}
	return err
}

// profileReturn records the relay while its readers connect, and while they come back.
func (a *app) profileReturn(ctx context.Context, cmd *cli.Command) error {
	common := a.commonOptions(cmd)
	common.Rounds, common.ProfileDir = 1, cmd.String(flagOut)
	o := fleetload.StandardReturn
	o.Servers, o.Cases = []string{"sluice"}, []string{"away"}
	b, err := o.Benchmark(&common)
	if err == nil {
		_, err = runner.Run(ctx, b, common)
	}
	return err
}

// fleetLoad returns the name of the load that profiles a part of "sluicebench fleet".
func fleetLoad(part string) string { return "fleet" + strings.TrimPrefix(part, report.TargetSluice) }

// fleetParts returns the parts of "sluicebench fleet" whose loads match a pattern.
func fleetParts(patterns []string) []string {
	parts := []string{
		"sluice-plain", "sluice-tls", "sluice-delay-plain", "sluice-delay-tls",
		"sluice-deployed", "sluice-delay-deployed", "sluice-sse-deployed", "sluice-streams", "sluice-delay-streams",
	}
	return slices.DeleteFunc(parts, func(part string) bool { return !isSelected(fleetLoad(part), patterns) })
}

func isSelected(load string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		match, _ := path.Match(pattern, load)
		return match
	})
}

// recorder fetches profiles while a load runs.
type recorder struct {
	dir    string
	length time.Duration

	mu  sync.Mutex
	err error // guarded by mu
}

// record fetches the profiles of one load.
func (r *recorder) record(load, admin string) {
	seconds := fmt.Sprint("?seconds=", int(r.length.Seconds()))
	var all sync.WaitGroup
	for name, page := range map[string]string{
		"cpu": "profile" + seconds, "mutex": "mutex" + seconds, "block": "block" + seconds,
	} {
		all.Go(func() { r.fetch(load, name, admin, page) })
	}
	all.Wait()
	r.fetch(load, "heap", admin, "heap")
}

// fetch writes one profile into its file.
func (r *recorder) fetch(load, name, admin, page string) {
	err := func() (err error) {
		c := http.Client{Timeout: r.length + time.Minute}
		resp, err := c.Get("http://" + admin + "/debug/pprof/" + page)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("profile %s: %s", page, resp.Status)
		}
		f, err := os.Create(filepath.Join(r.dir, load+"."+name+".pprof"))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		_, err = io.Copy(f, resp.Body)
		return err
	}()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = errors.Join(r.err, err)
}
