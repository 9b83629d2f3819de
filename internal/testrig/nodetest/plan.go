package nodetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// plan is all that decides what npm installs.
type plan struct {
	manifest string // the text of a package.json
	before   string // a date that pins indirect dependencies: npm ignores later releases
}

// manifest is the part of a package.json that an installation needs.
type manifest struct {
	Dependencies map[string]string `json:"dependencies"`
	Overrides    map[string]any    `json:"overrides,omitempty"`
}

// plan looks up the versions in the repository.
func (p Packages) plan(repository fs.FS) (plan, error) {
	pinned, err := pinnedVersions(repository)
	if err != nil {
		return plan{}, err
	}
	wanted := manifest{Dependencies: map[string]string{}}
	if p.Example != "" {
		if wanted, err = readManifest(repository, "docs/examples/"+p.Example+"/package.json"); err != nil {
			return plan{}, err
		}
	}
	for _, name := range p.Names {
		version := pinned[name]
		if at := strings.Index(name[1:], "@") + 1; at > 0 { // a scope begins with @ too
			name, version = name[:at], name[at+1:]
		}
		if version == "" {
			return plan{}, fmt.Errorf("no package.json has a version of %s: add it to .ci/js/package.json", name)
		}
		wanted.Dependencies[name] = version
	}
	text, err := json.Marshal(wanted)
	if err != nil {
		return plan{}, err
	}
	before, err := fs.ReadFile(repository, ".ci/npm-before")
	return plan{string(text), strings.TrimSpace(string(before))}, err
}

// pinnedVersions returns the version of each package that the examples or the
// tests depend on.
func pinnedVersions(repository fs.FS) (map[string]string, error) {
	examples, err := fs.Glob(repository, "docs/examples/*/package.json")
	if err != nil {
		return nil, err
	}
	pinned := map[string]string{}
	for _, file := range append(examples, ".ci/js/package.json") {
		m, err := readManifest(repository, file)
		if err != nil {
			return nil, err
		}
		maps.Copy(pinned, m.Dependencies)
	}
	return pinned, nil
}

func readManifest(repository fs.FS, file string) (manifest, error) {
	var m manifest
	text, err := fs.ReadFile(repository, file)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return m, fmt.Errorf("%s: %w", file, err)
	}
	return m, nil
}

// repositoryRoot returns the nearest directory with .ci, from the test's upwards.
func repositoryRoot() (string, error) {
	root := "."
	for range 10 { // deeper than any package
		if _, err := os.Stat(filepath.Join(root, ".ci")); err == nil {
			return root, nil
		}
		root = filepath.Join(root, "..")
	}
	return "", errors.New("no directory above the test's has the folder .ci")
}
