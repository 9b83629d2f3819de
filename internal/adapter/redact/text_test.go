package redact

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// R1432
func TestTextReplacesSensitiveParts(t *testing.T) {
	r := New(Options{Home: "/srv/me/", Secrets: []string{"", "one token=two three", "abab", `x"y`}})
	short := strings.NewReplacer(replacements[secret], "§", replacements[pii], "¶")
	for in, want := range map[string]string{
		`PASSWORD="two words" make`:         `PASSWORD=§ make`,
		`{\"token\": \"a b\"} sent`:         `{\"token\": §} sent`,
		`env["API_KEY"] = 'a b'`:            `env["API_KEY"] = §`,
		`token := "abc"`:                    `token := §`,
		"secret:\n  db_password: abc\nnext": "secret:\n  db_password: §\nnext",
		`AWS_SECRET_ACCESS_KEY=a/b aws`:     `AWS_SECRET_ACCESS_KEY=§ aws`,
		`token: Bearer abc`:                 `token: §`,
		`login --password abc -v`:           `login --password § -v`,
		`psql postgres://me:p@ss@db/x`:      `psql postgres://me:§@db/x`,
		`amqp://me:a/b@mq`:                  `amqp://me:§@mq`,
		`-H 'Authorization: Basic YTpi' x`:  `-H 'Authorization: §' x`,
		`-H 'Cookie: a=b; c=d' x`:           `-H 'Cookie: §' x`,
		"a -----BEGIN ANY KEY-----\nMI":     "a §",
		`say one token=two three now`:       `say § now`,
		`{"token":"a","run":"rm"}`:          `{"token":§,"run":"rm"}`,
		`{"Cookie":"a","b":"x\"y"}`:         `{"Cookie":§,"b":"§"}`,
		`{"secrets": ["a", "b"]}`:           `{"secrets": §}`,
		`cp sluice_invitation_eyJ1cmwiOi x`: `cp § x`,
		`ababab`:                            `§`,
		`/srv/me/a:/srv/me /srv/media`:      `~/a:~ /srv/media`,
		`C:\Users\zoë\a`:                    `~\a`,
		`555-123-4567, 020 7946 0958`:       `¶, ¶`,
	} {
		if got := short.Replace(r.Text(in)); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestTextKeepsOrdinaryCommands(t *testing.T) {
	r := New(Options{Home: "/"})
	for _, s := range []string{
		"git log --since '2026-01-02 03:04:05 +0100' --until 1767323045",
		"curl http://192.168.100.200:8080/home/page",
		"npm i left-pad@1.3.0 task-runner-for-large-projects",
		"rm src/home/index.ts max_tokens=100",
	} {
		if got := r.Text(s); got != s {
			t.Errorf("%q became %q", s, got)
		}
	}
}

func TestTruncationKeepsNoPartOfASecret(t *testing.T) {
	long := strings.Repeat("Z", 2*lookaheadBytes)
	r := New(Options{Secrets: []string{"mine" + long}})
	for _, s := range []string{
		"AKIA" + long[:16], "ghp_" + long, "mine" + long, "eyJ" + long + ".Z.Z", "ZZZ@example.com",
		`token="Z Z ` + long + `"`, "db://me:" + long + "@host", "-----BEGIN KEY-----\n" + long,
	} {
		for limit := range 30 {
			got := r.text("é "+s+" and some more words", limit, prose)
			if strings.Contains(got, "Z") || !utf8.ValidString(got) || !strings.HasSuffix(got, truncated) {
				t.Errorf("%.20q cut at %d: %q", s, limit, got)
			}
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add("token = <<-EOT\n", `name: pw value: a -> [-b-]{+`, 99)
	f.Add(`net use \\a\b c^é; .\mysql.exe -pd; $p = ConvertTo-SecureString "`, `"; user-secrets set "a:pw" é`, 200)
	f.Add(`token="a `, "\" /home/é", 12)
	r := New(Options{Home: "/srv/me", Secrets: []string{"abab"}})
	f.Fuzz(func(t *testing.T, before, after string, limit int) {
		in := before + " AKIAZZZZZZZZZZZZZZZZ " + after
		for _, k := range []kind{prose, command} {
			got := r.text(in, limit, k)
			if strings.Count(got, "Z") > strings.Count(before+after, "Z") || utf8.ValidString(in) && !utf8.ValidString(got) {
				t.Errorf("%q cut at %d: %q", in, limit, got)
			}
		}
	})
}

func BenchmarkText(b *testing.B) {
	r := New(Options{Home: "/home/me"})
	for name, s := range map[string]string{
		"command":     "cd /home/me/app && API_KEY=abc go test -count=1 ./...",
		"source":      strings.Repeat("if key := m[i+1]; key != nil {\n", 1<<15),
		"open-quotes": strings.Repeat(`token="a\" token=\' `, 1<<16),
		"nested-keys": strings.Repeat("token:", 1<<17),
		"near-misses": strings.Repeat("eyJa@--://a:", 1<<16),
		"flags":       strings.Repeat(`curl,"-u,"mysql"-p1:2"`, 1<<15),
		"arrows":      strings.Repeat("key=a -> ", 1<<16),
		"addresses":   strings.Repeat("a@b.cd,", 1<<16),
		"coloured":    strings.Repeat("\x1b[34;1m\"name\"\x1b[0m: \x1b[0;32m1\x1b[0m\n", 1<<15),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				r.Text(s)
			}
		})
	}
}
