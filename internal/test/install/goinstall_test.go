package install

import (
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

func TestGoInstall(t *testing.T) {
	slow.Only(t)
	repo := taggedRepository(t)
	// A scratch module cache keeps the made-up version out of the real one, which
	// serves the dependencies as a file proxy.
	dependencies := "file://" + sh(t, "../../..", `go mod graph >/dev/null; go list -deps ./cmd/sluice >/dev/null; go env GOMODCACHE`) + "/cache/download"
	cache := t.TempDir()
	install := func(t *testing.T, env ...string) {
		bin := t.TempDir()
		sh(t, bin, `go install -modcacherw -pgo="$PGO" -ldflags=-s `+module+"/cmd/sluice@latest",
			append(env, "GOBIN="+bin, "GOMODCACHE="+cache, "GOSUMDB=off", "GIT_ALLOW_PROTOCOL=file")...)
		checkProgram(t, filepath.Join(bin, "sluice"), tagged)
	}

	t.Run("git URL", func(t *testing.T) {
		install(t, "GOPROXY="+dependencies, "GOPRIVATE="+module, "GIT_CONFIG_COUNT=1",
			"GIT_CONFIG_KEY_0=url.file://"+repo+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
	})

	// Go has packed the module as a proxy would. Move it from the cache to a proxy.
	proxy := t.TempDir()
	sh(t, cache, `
		mkdir "$proxy/github.com"
		mv cache/download/github.com/sluice-relay "$proxy/github.com"
		rm -rf cache/vcs github.com/sluice-relay`, "proxy="+proxy)
	t.Run("module proxy", func(t *testing.T) {
		install(t, "GOPROXY=file://"+proxy+","+dependencies, "GONOPROXY=none")
	})
}
