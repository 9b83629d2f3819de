package main

import (
	"regexp"
	"strings"
	"testing"
)

// releasedBenchmark has the flags that most benchmarks had in version 1.3.0.
const releasedBenchmark = "relay=bin/sluice out=bench/out env quick rounds "

// released has the commands of version 1.3.0, each with its flags and their aliases.
// A default follows "=", without quotes and spaces.
var released = map[string]string{
	"admin":      releasedBenchmark,
	"aepws":      releasedBenchmark,
	"ahead":      "relay=bin/sluice env",
	"board":      releasedBenchmark + "viewers=1000 question-every=200",
	"chat":       releasedBenchmark,
	"compare":    "",
	"compress":   releasedBenchmark + "consumers",
	"cursors":    releasedBenchmark,
	"echo":       "listen=127.0.0.1:9001 limit=16448KiB",
	"firehose":   releasedBenchmark,
	"fleet":      releasedBenchmark + "peers=bin/peers only consumers=10000 clients rate rates overload step=2.5s profile",
	"guest":      "relay=bin/sluice out=bench/out tls=10000,50000 plain=100000,500000 qemu=qemu-system-x86_64 kernel busybox=busybox",
	"history":    releasedBenchmark + "nats size=1GiB data base only-log",
	"list":       "",
	"loops":      releasedBenchmark,
	"neighbours": releasedBenchmark + "only step=7.5s profile",
	"node":       "out=bench/out consumers",
	"otlp":       releasedBenchmark,
	"peers":      releasedBenchmark + "peers=bin/peers targets only base",
	"profile":    "relay=bin/sluice only env out=profiles/out length=20s",
	"report":     "",
	"restart":    releasedBenchmark + "size=1GiB large-size=10GiB window=1m0s data base",
	"return":     releasedBenchmark + "peers=bin/peers only cases consumers=10000 teams rate=1000 away=10s spread=4s limit=40s profile",
	"run":        releasedBenchmark + "rivals=bin/benchrivals only targets revision",
	"serial":     releasedBenchmark + "rate=20000",
	"sync":       "out=bench/out quick rounds",
	"tls":        releasedBenchmark + "peers=bin/peers nginx-conf=docs/deploy/nginx.conf",
	"tokens":     releasedBenchmark,
}

func TestReleasedCommandsKeepTheirFlagsAndDefaults(t *testing.T) {
	plain := strings.NewReplacer(`"`, "", " ", "")
	for command, flags := range released {
		code, help, stderr := run(t, command, "--help")
		if code != exitOK || !strings.Contains(help, "sluicebench "+command+" - ") {
			t.Errorf("%s --help: exit %d, stdout %q, stderr %q", command, code, help, stderr)
			continue
		}
		_, options, _ := strings.Cut(help, "\nOPTIONS:")
		for flag := range strings.FieldsSeq(flags) {
			name, value, hasDefault := strings.Cut(flag, "=")
			// An alias follows the flag's name, its placeholder and a comma.
			line := regexp.MustCompile(`(?m)^ +(--\S+( \S+)?, )*--` + name + `[ ,].*`).FindString(options)
			if line == "" {
				t.Errorf("%s has lost --%s", command, name)
			} else if hasDefault && !strings.HasSuffix(plain.Replace(line), "(default:"+value+")") {
				t.Errorf("%s --%s has lost its default of %s: %s", command, name, value, line)
			}
		}
	}
}
