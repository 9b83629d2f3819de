package install

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// Check returns why the file's hooks cannot reach the adapter with this state
// directory and hook key, as after a copy from another machine. It returns "" if
// they can, or if the file has none.
func (t *Target) Check(stateDir, hookKey string) string {
	f, err := readFile(t.Path)
	if err != nil {
		return ""
	}
	d, _, err := parseSettings(f.text)
	if err != nil {
		return ""
	}
	for _, n := range (editor{document: d, target: t}).entries() {
		if why := t.checkEntry(n, stateDir, hookKey); why != "" {
			return fmt.Sprintf(`the hooks in %s %s: run "sluice adapter install %s"`, t.Path, why, t.Tool.Name)
		}
	}
	return ""
}

func (t *Target) checkEntry(n node, stateDir, hookKey string) string {
	var h struct {
		Command string
		Headers struct{ Authorization string }
	}
	_ = n.decode(&h) // a member of another type stays empty
	if h.Command == "" {
		if h.Headers.Authorization != "Bearer "+hookKey {
			return "have another adapter's key"
		}
		return ""
	}
	program, flags, _ := strings.Cut(h.Command, " adapter hook ")
	// Only a path as commandLine writes it is checked. The shell may expand others.
	path := strings.Trim(strings.TrimPrefix(program, "& "), "'")
	if filepath.IsAbs(path) && t.commandLine([]string{path}) == program {
		if _, err := exec.LookPath(path); err != nil {
			return "run " + path + ", which is not a program on this machine"
		}
	}
	const flag = "--state-dir"
	if strings.Contains(flags, flag+" ") && !strings.ContainsAny(flags, `$~"`) && !strings.Contains(flags+" ", t.commandLine([]string{flag, stateDir})+" ") {
		return "use another state directory"
	}
	return ""
}
