package install

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// versionTools defines commit TIME, and pack, which writes empty packages with the
// version that "make dist" would give them.
const versionTools = `
	commit() {
		GIT_COMMITTER_DATE="$1 +0000" git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m next
	}
	pack() {
		version=$(VERSION=$(git describe --tags --dirty 2>/dev/null || true) "$packaging/version")
		printf 'name: sluice\narch: all\nmaintainer: test\nversion: %s\n' "$version" >nfpm.yaml
		for format in deb rpm; do "$SLUICE_NFPM" package --target "p.$format" >/dev/null; done
	}
`

// Each step's packages are an upgrade of those before, for dpkg and for rpm.
func TestPackageVersionsGrow(t *testing.T) {
	needMake(t)
	if exec.Command("sh", "-c", "dpkg --version && rpm --version").Run() != nil {
		t.Skip("needs dpkg and rpm")
	}
	packaging, err := filepath.Abs("../../../.ci/packaging")
	fixture.NoError(t, err)
	dir := t.TempDir()
	var deb, rpm string
	f := func(name, step string) {
		t.Helper()
		sh(t, dir, versionTools+step+"; pack", "packaging="+packaging)
		oldDeb, oldRPM := deb, rpm
		deb = sh(t, dir, "dpkg-deb --field p.deb Version")
		rpm = sh(t, dir, `rpm --dbpath "$PWD/rpmdb" -qp --qf '%{EVR}' p.rpm`)
		if oldDeb == "" {
			return
		}
		if exec.Command("dpkg", "--compare-versions", oldDeb, "lt", deb).Run() != nil {
			t.Errorf("%s: dpkg does not sort %s above %s", name, deb, oldDeb)
		}
		if sh(t, dir, fmt.Sprintf(`rpm --eval '%%{lua:print(rpm.vercmp(%q, %q))}'`, rpm, oldRPM)) != "1" {
			t.Errorf("%s: rpm does not sort %s above %s", name, rpm, oldRPM)
		}
	}
	f("without git", `mkdir -p cmd/sluice; echo 'const release = "1.0.0"' >cmd/sluice/version.go`)
	if deb != "1.0.0" || rpm != "1.0.0-1" {
		t.Errorf("got %s and %s, want the versions of 1.0.0's packages", deb, rpm)
	}
	f("no tag", "git init -q; git add cmd; commit 1800000000")
	f("the same second", "commit 1800000000")
	f("a clock that is behind", "commit 1700000000")
	f("the release's tag arrives", "git tag v1.0.0 HEAD~2; commit 1800000001")
	f("a shallow clone", `commit 1800000002; git clone -q --bare --depth 1 "file://$PWD" shallow
		rm -rf .git; mv shallow .git; git config core.bare false; git reset -q`)
	f("uncommitted changes", "echo >>cmd/sluice/version.go")
	f("a candidate", "git add cmd; commit 1800000003; git tag v1.0.1-rc.1")
	f("after a candidate", "commit 1800000004")
	f("the next release", "commit 1800000005; git tag v1.0.1")
	if deb != "1.0.1" {
		t.Errorf("a tag gives %s", deb)
	}
	f("uncommitted changes to a release", "echo >>cmd/sluice/version.go")
	f("after that release", "git add cmd; commit 1800000006")
	f("the last minor version of one digit", "commit 1800000007; git tag v1.9.0")
	f("after that one", "commit 1800000008")
	f("the first of two digits", "commit 1800000009; git tag v1.10.0")
}
