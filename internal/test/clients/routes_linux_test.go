package clients

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// route is the way by which a client gets to the relay.
type route string

const (
	direct  route = "directly"
	via     route = "through the proxy"
	second  route = "through the second proxy"
	nowhere route = "nowhere"
)

// routeColumns are the clients. Bun's requests and sockets choose their ways apart.
var routeColumns = [...]struct {
	name, language string
	uses           []string
}{
	{"commands", "", []string{"request", "socket"}},
	{"go", "go", []string{"request", "socket"}},
	{"node", "node", []string{"request", "socket"}},
	{"bun-request", "bun", []string{"request"}},
	{"bun-socket", "bun", []string{"socket"}},
	{"asyncio", "asyncio", []string{"request", "socket"}},
}

type routes [len(routeColumns)]route

// Most rows have one of these results.
var (
	allDirect   = routes{direct, direct, direct, direct, direct, direct}
	allVia      = routes{via, via, via, via, via, via}
	allNowhere  = routes{nowhere, nowhere, nowhere, nowhere, nowhere, nowhere}
	allViaButGo = routes{nowhere, nowhere, via, via, via, via} // Go cannot read the value
)

// routeRow is a relay's address and an environment. In the variables, PROXY and SECOND stand
// for the host and port of two proxies. An address gets the relay's port, unless it ends
// in ":closed": then only the proxies reach the relay, as behind a firewall that refuses.
type routeRow struct {
	name, address string
	variables     string
	login         string // that the proxies demand
	want          routes
}

const (
	near, nearPlain = "https://" + nearName, "http://" + nearName
	far, farPlain   = "https://" + farName, "http://" + farName
	bothVariables   = "HTTP_PROXY=http://PROXY HTTPS_PROXY=http://PROXY"
	plainAllowed    = bothVariables + " SLUICE_PLAIN_PROXY=1"
)

var routeTable = []routeRow{
	{"no variable", near, "", "", allDirect},
	{"both ways are open", near, bothVariables, "", allVia},
	{"only the proxy knows the name", far, bothVariables, "", allVia},
	{"a firewall refuses", near + ":closed", bothVariables, "", allVia},

	{"plain", nearPlain, bothVariables, "", allDirect},
	{"plain, only the proxy knows the name", farPlain, bothVariables, "", allNowhere},
	{"plain, a firewall refuses", nearPlain + ":closed", bothVariables, "", allNowhere},
	{"plain, ALL_PROXY", nearPlain, "ALL_PROXY=http://PROXY", "", allDirect},
	{"plain, NODE_USE_ENV_PROXY", nearPlain, bothVariables + " NODE_USE_ENV_PROXY=1", "", allDirect},
	{"plain, not allowed", nearPlain, bothVariables + " SLUICE_PLAIN_PROXY=0", "", allDirect},
	{"plain, allowed", nearPlain, plainAllowed, "", allVia},
	{"plain, allowed but in NO_PROXY", nearPlain, plainAllowed + " NO_PROXY=" + nearName, "", allDirect},

	{"localhost", "http://localhost:closed", plainAllowed, "", allNowhere},
	{"localhost in upper case", "http://LOCALHOST:closed", plainAllowed, "", allNowhere},
	{"below localhost", "http://app.localhost:closed", plainAllowed, "", allNowhere},
	{"below localhost, running", "https://app.localhost", plainAllowed, "", allDirect},
	{"loopback", "http://127.0.0.2:closed", plainAllowed, "", allNowhere},
	{"loopback of IPv6", "http://[::1]:closed", plainAllowed, "", allNowhere},
	{"unspecified", "http://0.0.0.0:closed", plainAllowed, "", allNowhere},
	{"unspecified, running", "http://0.0.0.0", plainAllowed, "", allDirect},
	{"unspecified of IPv6", "http://[::]:closed", plainAllowed, "", allNowhere},

	{"the other scheme's variable", far, "HTTP_PROXY=http://PROXY", "", allNowhere},
	{"the other scheme's variable, plain", farPlain, "HTTPS_PROXY=http://PROXY SLUICE_PLAIN_PROXY=1", "", allNowhere},
	{"ALL_PROXY, which only Bun reads", near, "ALL_PROXY=http://PROXY", "", routes{direct, direct, direct, via, direct, direct}},
	{"lower case", far, "https_proxy=http://PROXY", "", allVia},
	{"both cases", far, "HTTPS_PROXY=http://PROXY https_proxy=http://SECOND", "", routes{via, via, second, second, second, second}},
	{"NO_PROXY has the name", far, bothVariables + " NO_PROXY=other.test," + farName, "", allNowhere},
	{"NO_PROXY has the domain", near, bothVariables + " no_proxy=.test", "", allDirect},
	{"NO_PROXY has everything", far, bothVariables + " NO_PROXY=*", "", allNowhere},
	{"NO_PROXY has another name", far, bothVariables + " NO_PROXY=ar.test", "", allVia},

	{"no scheme", far, "HTTPS_PROXY=PROXY", "", allVia},
	{"a proxy with TLS", far, "HTTPS_PROXY=https://PROXY", "", routes{via, via, via, via, via, nowhere}},
	{"SOCKS", far, "HTTPS_PROXY=socks5://PROXY", "", routes{via, via, nowhere, nowhere, nowhere, nowhere}},

	{"a login", far, "HTTPS_PROXY=http://ann:sesame@PROXY", "ann:sesame", allVia},
	{"an escaped login", far, "HTTPS_PROXY=http://CORP%5Cann:sesame%23%2F@PROXY", `CORP\ann:sesame#/`, allVia},
	{"# in the password", far, "HTTPS_PROXY=http://ann:sesame#1@PROXY", "ann:sesame#1", allViaButGo},
	{"a password that begins like a port", far, "HTTPS_PROXY=http://ann:12/sesame?@PROXY", "ann:12/sesame?", allViaButGo},
	{"@ in the password", far, "HTTPS_PROXY=http://ann:sesame@1@PROXY", "ann:sesame@1", allVia},
	{"a domain's user", far, `HTTPS_PROXY=http://CORP\ann:sesame@PROXY`, `CORP\ann:sesame`, allViaButGo},
	{"% in the password", far, "HTTPS_PROXY=http://ann:sesame%@PROXY", "ann:sesame%", allViaButGo},
	{"% in the password, both ways open", near, "HTTPS_PROXY=http://ann:sesame%@PROXY", "ann:sesame%", allViaButGo},
	{"a value that is no address", far, "HTTPS_PROXY=http://ann:sesame#1@[PROXY", "", allNowhere},
}

// login matches the table's users and passwords.
var login = regexp.MustCompile(`\b(ann|sesame|CORP)\b`)

// Covers R3367, R4100, R4101, R4102, R4122 and R4453.
func TestEachClientTakesItsRoute(t *testing.T) {
	if !enterOwnNetwork(t) {
		return
	}
	shared := newTeam(t, "", nil)
	shared.start()
	for i, column := range routeColumns {
		t.Run(column.name, func(t *testing.T) {
			command := driverOf(t, column.language)
			t.Parallel()
			for _, row := range routeTable {
				t.Run(row.name, func(t *testing.T) {
					t.Parallel()
					team := *shared
					team.t = t
					team.command = command
					team.checkRoute(row, column.uses, row.want[i])
				})
			}
		})
	}
}

// forEachColumn runs a test in its own network, for the commands and each client.
func forEachColumn(t *testing.T, test func(t *testing.T, team *team, uses []string)) {
	if !enterOwnNetwork(t) {
		return
	}
	for _, column := range routeColumns {
		t.Run(column.name, func(t *testing.T) {
			team := newTeam(t, column.language, driverOf(t, column.language))
			t.Parallel()
			test(t, team, column.uses)
		})
	}
}

// Covers R4102 and R4433.
func TestAnErrorNamesTheProxyWithoutItsPassword(t *testing.T) {
	forEachColumn(t, func(t *testing.T, team *team, uses []string) {
		p := team.startProxy(team.plain, "ann:another")
		env := team.withProxies(far+":"+testrelay.FixedPort(t), "HTTPS_PROXY=http://CORP%5Cann:sesame%231@"+p.address)
		var output string
		if team.command == nil {
			out, _ := process.Command(program, []string{"doctor"}, team.environment(env...)...).CombinedOutput()
			output = string(out)
		} else {
			output, _ = team.reach(env, uses, false)
		}
		if !strings.Contains(output, p.address) || login.MatchString(output) {
			t.Errorf("%s says: %s", t.Name(), output)
		}
	})
}

// Covers R4102.
func TestAnErrorNamesTheVariableThatWouldMendIt(t *testing.T) {
	names := regexp.MustCompile(`SLUICE_PLAIN_PROXY|NO_PROXY`)
	forEachColumn(t, func(t *testing.T, team *team, uses []string) {
		refusing := "http://" + team.startProxy(team.plain, "ann:another").address
		closed := "http://127.0.0.1:" + testrelay.FixedPort(t)
		f := func(want, address string, variables ...string) {
			env := team.withProxies(address+":"+testrelay.FixedPort(t), variables...)
			outputs := map[string]string{}
			if team.command != nil {
				outputs[uses[0]], _ = team.reach(env, uses[:1], false)
			} else {
				for _, line := range []string{"sessions", "doctor", "timeline s"} {
					out, _ := process.Command(program, strings.Fields(line), team.environment(env...)...).CombinedOutput()
					outputs[line] = string(out)
				}
			}
			for use, output := range outputs {
				if names.FindString(output) != want {
					t.Errorf("%s, %s with %s: want %q in: %s", use, address, variables, want, output)
				}
			}
		}
		f("SLUICE_PLAIN_PROXY", nearPlain, "HTTP_PROXY="+refusing)
		f("NO_PROXY", near, "HTTPS_PROXY="+refusing)
		f("NO_PROXY", near, "HTTPS_PROXY="+closed)
		f("", nearPlain, "HTTP_PROXY="+refusing, "NO_PROXY="+nearName)
		f("", near, "HTTP_PROXY="+refusing)
	})
}

// Covers R4830.
func TestAnAddressWithoutASchemeIsPlainOnlyOnLoopback(t *testing.T) {
	forEachColumn(t, func(t *testing.T, team *team, uses []string) {
		team.start()
		_, plainPort, _ := net.SplitHostPort(team.plain)
		_, tlsPort, _ := net.SplitHostPort(strings.TrimPrefix(team.url, "https://"))
		for _, address := range []string{nearName + ":" + tlsPort, "localhost:" + plainPort, "127.0.0.1:" + plainPort} {
			if output, arrived := team.reach(team.withProxies(address), uses, true); !arrived {
				t.Errorf("%s does not reach %s: %s", t.Name(), address, output)
			}
		}
		for _, use := range uses {
			var output string
			var arrived bool
			poll.Until(t, "an attempt ends within the client's short timeout", func() bool {
				output, arrived = team.reach(team.withProxies(nearName+":"+plainPort), []string{use}, false)
				return arrived || !strings.Contains(output, "it does not answer")
			})
			if arrived || !strings.Contains(output, "write http://") {
				t.Errorf("%s, a %s to a plain relay: arrived: %v: %s", t.Name(), use, arrived, output)
			}
		}
	})
}

// driverOf returns the command of a client's driver, or nil for the commands.
func driverOf(t *testing.T, name string) []string {
	i := slices.IndexFunc(languages, func(l language) bool { return l.name == name })
	if i < 0 {
		return nil
	}
	return languages[i].command(t)
}

func (m *team) checkRoute(row routeRow, uses []string, want route) {
	t := m.t
	listener := m.plain
	if strings.HasPrefix(row.address, "https:") {
		listener = strings.TrimPrefix(m.url, "https://")
	}
	_, port, _ := net.SplitHostPort(listener)
	address, isClosed := strings.CutSuffix(row.address, ":closed")
	if isClosed {
		port = testrelay.FixedPort(t)
	}
	proxies := map[route]*proxy{via: m.startProxy(listener, row.login), second: m.startProxy(listener, row.login)}
	addresses := strings.NewReplacer("_PROXY", "_PROXY", "PROXY", proxies[via].address, "SECOND", proxies[second].address)
	env := m.withProxies(address+":"+port, strings.Fields(addresses.Replace(row.variables))...)

	output, arrived := m.reach(env, uses, want != nowhere)
	if arrived != (want != nowhere) {
		t.Errorf("%s: arrived: %v, want to go %s\n%s", t.Name(), arrived, want, output)
	}
	for way, p := range proxies {
		if p.wasUsed() != (way == want) {
			t.Errorf("%s: went %s: %v, want to go %s", t.Name(), way, p.wasUsed(), want)
		}
	}
	if login.MatchString(output) {
		t.Errorf("%s: the output has the login:\n%s", t.Name(), output)
	}
}

// withProxies returns the variables of a client that has an address, a token, and no proxies but these.
func (m *team) withProxies(address string, variables ...string) []string {
	env := []string{"SLUICE_URL=" + address, "AEP_TOKEN=" + m.sign(signed.Claims{Subject: "job"})}
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "SLUICE_PLAIN_PROXY"} {
		env = append(env, name, strings.ToLower(name))
	}
	return append(env, variables...)
}

// reach makes a request, opens a socket, or both. It returns all messages, and whether
// anything has reached the relay. If a client should arrive, each use must.
func (m *team) reach(env, uses []string, shouldArrive bool) (output string, arrived bool) {
	use := m.runCommand
	if m.command != nil {
		use = m.runDriver
	}
	for _, what := range uses {
		said, works := use(env, what, shouldArrive)
		output += said
		arrived = works
		if works != shouldArrive {
			break
		}
	}
	return output, arrived
}

func (m *team) runCommand(env []string, use string, _ bool) (output string, works bool) {
	args := map[string][]string{"request": {"sessions"}, "socket": {"tail", "--ws", "--no-follow"}}[use]
	out, err := process.Command(program, args, m.environment(env...)...).CombinedOutput()
	return string(out), err == nil
}

func (m *team) runDriver(env []string, use string, shouldWork bool) (output string, works bool) {
	options := object{}
	if !shouldWork {
		options["timeout"] = 300
	}
	d := m.driver(env...)
	d.do("connect", options)
	op := "sessions"
	if use == "socket" {
		op = "flush"
		d.begin("emit", object{"type": "session.started"}).result()
		if !shouldWork {
			d.awaitProblem("unreachable") // so the client has tried
		}
	}
	failure := d.begin(op, nil).reply().Error
	if failure != nil {
		output = failure.Message + "\n"
	}
	return output + d.stderr.String(), failure == nil
}
