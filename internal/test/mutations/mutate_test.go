package mutations

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var mutate = flag.Bool("mutations.run", false, "run the mutation check")

// root is that of the module.
const root = "../../.."

// mutation removes one check. code is found once in its file, and marks an
// expression as «this». That expression is replaced by without.
type mutation struct{ name, code, without string }

// find returns the code without its marks, and checks that a file's text has it once.
func (m mutation) find(t *testing.T, file, text string) string {
	original := strings.NewReplacer("«", "", "»", "").Replace(m.code)
	if n := strings.Count(text, original); n != 1 {
		t.Fatalf("%s has %q %d times, want once: update the mutation %q", file, original, n, m.name)
	}
	return original
}

// switchSource is added to each mutated package, so that one build holds all
// mutations and a variable selects one.
const switchSource = `package %s

import (
	"encoding/json"
	"os"
)

var mutation = os.Getenv("SLUICE_MUTATION")

var looseUnmarshal = json.Unmarshal

func mutated[T any](name string, with, without T) T {
	if name == mutation {
		return without
	}
	return with
}
`

// grantSource is added to the packages whose mutations use allFleets.
const grantSource = `package %s

import "github.com/sluice-relay/sluice/internal/auth"

var allFleets = &auth.Grant{AllFleets: true}
`

// mutatedSources returns the contents of the overlay, by absolute path.
func mutatedSources(t *testing.T, table map[string][]mutation) map[string]string {
	sources := map[string]string{}
	for file, list := range table {
		path, err := filepath.Abs(filepath.Join(root, file))
		check(t, err)
		data, err := os.ReadFile(path)
		check(t, err)
		text, dir := string(data), filepath.Dir(path)
		isScript := filepath.Ext(path) == ".mjs" // the tests run it in Node
		for _, m := range list {
			original := m.find(t, file, text)
			call := strings.NewReplacer("«", fmt.Sprintf("mutated(%q, ", m.name), "»", ", "+m.without+")")
			if isScript {
				call = strings.NewReplacer("«", fmt.Sprintf("(process.env.SLUICE_MUTATION === %q ? %s : (", m.name, m.without), "»", "))")
			}
			text = strings.Replace(text, original, call.Replace(m.code), 1)
			if m.without == allFleets {
				sources[filepath.Join(dir, "mutation_grant.go")] = fmt.Sprintf(grantSource, filepath.Base(dir))
			}
		}
		sources[path] = text
		if !isScript {
			sources[filepath.Join(dir, "mutation.go")] = fmt.Sprintf(switchSource, filepath.Base(dir))
		}
	}
	return sources
}

// buildMutant builds the tests of a package with the mutated sources.
func buildMutant(t *testing.T, table map[string][]mutation, pkg string) string {
	dir, replace := t.TempDir(), map[string]string{}
	for path, text := range mutatedSources(t, table) {
		file := filepath.Join(dir, fmt.Sprint(len(replace)))
		check(t, os.WriteFile(file, []byte(text), 0o600))
		replace[path] = file
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "mutant")
	check(t, os.WriteFile(overlay, text, 0o600))
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", program, pkg).CombinedOutput(); err != nil {
		t.Fatalf("cannot build the mutant: %v\n%s", err, out)
	}
	return program
}

func TestMutationsMatchTheCode(t *testing.T) {
	mutatedSources(t, accessMutations)
	mutatedSources(t, tokenMutations)
	mutatedSources(t, scriptedMutations)
	mutatedSources(t, modelMutations)
	for _, trial := range slices.Concat(approvalTrials, derivedTrials, sharingTrials) {
		mutatedSources(t, trial.mutations)
	}
	for _, list := range clientMutations {
		for _, m := range list {
			m.applyTo(t, m.file)
		}
	}
}

func TestEachDroppedCheckIsNoticed(t *testing.T) {
	t.Run("model", func(t *testing.T) {
		checkMutations(t, accessMutations, "internal/aep/e2e/access", violation+": ", "-test.run=^TestClientsGet", "-access.seed=1", "-access.relays=100", "-access.timeout=3s")
	})
	t.Run("tokens", func(t *testing.T) {
		checkMutations(t, tokenMutations, "internal/auth", "--- FAIL: ", "-test.run=^TestHolderIsTheSubject")
	})
	t.Run("scripts", func(t *testing.T) {
		checkMutations(t, scriptedMutations, "internal/aep/hub", "--- FAIL: ", "-test.run="+scriptedTests)
	})
	t.Run("approval", func(t *testing.T) { checkTrials(t, approvalTrials) })
	t.Run("clients", checkClients)
	t.Run("derived", func(t *testing.T) { checkTrials(t, derivedTrials) })
	t.Run("sharing", func(t *testing.T) { checkTrials(t, sharingTrials) })
	t.Run("fold", func(t *testing.T) {
		checkMutations(t, modelMutations, "internal/aep/derived", "--- FAIL: ", "-test.run=^TestDerivedState", "-derived.runs=12")
	})
}

// trial is some mutations, and the tests of one package that notice each of them.
type trial struct {
	pkg, tests string
	mutations  map[string][]mutation
}

func checkTrials(t *testing.T, trials []trial) {
	for _, trial := range trials {
		t.Run(filepath.Base(trial.pkg), func(t *testing.T) {
			t.Parallel()
			checkMutations(t, trial.mutations, trial.pkg, "--- FAIL: ", "-test.failfast", "-test.run="+trial.tests)
		})
	}
}

// checkMutations wants the tests of a package to print failure with each mutation.
func checkMutations(t *testing.T, table map[string][]mutation, pkg, failure string, args ...string) {
	if !*mutate {
		t.Skip("run make test-mutations")
	}
	pkg = filepath.Join(root, pkg)
	program := buildMutant(t, table, pkg)
	run := func(name string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = pkg
		cmd.Env = append(os.Environ(), "SLUICE_MUTATION="+name)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run(""); err != nil {
		t.Fatalf("without a mutation: %v\n%s", err, out)
	}
	for _, list := range table {
		for _, m := range list {
			t.Run(m.name, func(t *testing.T) {
				out, _ := run(m.name)
				wantNoticed(t, out, failure)
			})
		}
	}
}

func wantNoticed(t *testing.T, out, failure string) {
	t.Helper()
	_, difference, noticed := strings.Cut(out, failure)
	if !noticed {
		t.Fatalf("the tests found no difference:\n%s", out)
	}
	first, _, _ := strings.Cut(difference, "\n")
	t.Logf("%.120s", first)
}

func check(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
