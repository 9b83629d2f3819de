package cgroup

import (
	"math"
	"os"
	"testing"
	"testing/fstest"
)

// Covers R1902.
func TestTheLowestQuotaOfTheGroupsCounts(t *testing.T) {
	type files = map[string]string
	f := func(list string, want float64, contents files) {
		t.Helper()
		fs := fstest.MapFS{}
		for path, text := range contents {
			fs[path] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		tree := Tree{Mount: t.TempDir(), List: list}
		if err := os.CopyFS(tree.Mount, fs); err != nil {
			t.Fatal(err)
		}
		if got := tree.CPUQuota(); got != want {
			t.Errorf("%q with %q: %v, want %v", list, contents, got, want)
		}
	}
	none := math.Inf(1)
	f("", none, nil)

	const v2 = "0::/slice/unit\n"
	f(v2, none, files{"slice/unit/cpu.max": "max 100000", "slice/other/cpu.max": "50000 100000"})
	f(v2, 1.5, files{"slice/unit/cpu.max": "150000 100000", "slice/cpu.max": "max 100000"})
	f(v2, 0.5, files{"slice/unit/cpu.max": "400000 100000", "slice/cpu.max": "5000 10000"})
	f(v2, 2, files{"cpu.max": "200000 100000"})

	const v1 = "5:cpuset:/other\n4:cpu,cpuacct:/pod/app\n0::/\n"
	f(v1, none, files{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"})
	f(v1, none, files{"cpu/cpu.cfs_period_us": "100000"})
	f(v1, 1, files{"cpu/cpu.cfs_quota_us": "100000", "cpu/cpu.cfs_period_us": "100000"})
	f(v1, 2.5, files{
		"cpu/pod/app/cpu.cfs_quota_us": "-1", "cpu/pod/app/cpu.cfs_period_us": "100000",
		"cpu/pod/cpu.cfs_quota_us": "250000", "cpu/pod/cpu.cfs_period_us": "100000",
	})
}

func FuzzParseQuota(f *testing.F) {
	for _, text := range []string{"150000 100000\n", "max 100000\n", "-1\n 100000\n", "0 0", "1 0", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if cores := parseQuota(text); cores <= 0 || math.IsNaN(cores) {
			t.Errorf("%q: %v cores", text, cores)
		}
	})
}
