package auth

import (
	"fmt"
	"strings"
	"testing"
)

const (
	clusterIssuer = "https://kubernetes.default.svc.cluster.local"
	clusterTable  = "[[issuer]];keys='keys';issuer='" + clusterIssuer + "';may=['publish'];"
)

// podToken has the claims of a Kubernetes token that is bound to a pod.
func podToken(namespace string) string {
	return signClaims(fmt.Sprintf(`"iss":%q,"aud":["sluice"],"nbf":1700000000,"jti":%[3]q,"sub":"system:serviceaccount:%[2]s:agent",`+
		`"kubernetes.io":{"namespace":%[2]q,"node":{"name":"node","uid":%[3]q},"pod":{"name":"agent-0","uid":%[3]q},"serviceaccount":{"name":"agent","uid":%[3]q}}`,
		clusterIssuer, namespace, "6f1c0b52-3a0e-4d57-9b1e-0c8a5d7e2f43"))
}

// Covers R3523, R3524 and R3525.
func TestNamespaceIsTheFleet(t *testing.T) {
	r := newReloader(t)
	f := func(token, want string) {
		t.Helper()
		g, err := r.grant(token)
		if (err == nil) != (want != "") || err == nil && (g.Fleet != want || g.May != Publish || !g.Workload || g.AllFleets) {
			t.Errorf("got %+v, %v; want the fleet %q", g, err, want)
		}
	}
	claiming := func(members string) string {
		return signClaims(`"iss":"` + clusterIssuer + `","aud":"sluice",` + members)
	}
	r.load(clusterTable + "namespaces=['blue','default','t-*'];" + peopleTable + "fleet='blue'")
	for namespace, want := range map[string]string{"blue": "blue", "default": "default", "t-1": "t-1", "blue2": "", "t": "", "kube-system": ""} {
		f(podToken(namespace), want)
	}
	f(claiming(`"sub":"system:serviceaccount:t-1:a","fleet":"blue","scope":"sluice:operate"`), "t-1")

	r.load(clusterTable + "namespaces=['*'];except_namespaces=['gone'];" +
		clusterTable + "subjects=['system:serviceaccount:tools:*'];fleet='ops';" +
		peopleTable + "fleets={id='mapped'};" +
		peopleTable + "issuer='second cluster';may=['publish'];namespaces=['theirs'];" +
		"[[grant]];name='people';fleet='granted';may=['observe'];token='listed';[fleet.granted]")
	f(podToken("granted"), "granted")
	f(podToken("tools"), "ops")
	for _, namespace := range []string{"default", "gone", "ops", "mapped", "theirs", "", "*", "Upper", "a:b"} {
		f(podToken(namespace), "")
	}
	for _, sub := range []string{"", "a:b", "system:node:a:b", "system:serviceaccount:a", "system:serviceaccount:a:"} {
		f(claiming(`"sub":"`+sub+`"`), "")
	}
	if named := r.NamedFleets(); !named["theirs"] || len(named) != 5 {
		t.Errorf("the named fleets are %v", named)
	}
}

// Covers R3523 and R3525.
func TestInvalidNamespacesNameTheLine(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := ParseAccess("f", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	const table = jwksIssuer + "may = ['publish']\nnamespaces = "
	f(jwksIssuer+"namespaces = ['a']", "line 3: namespaces needs may")
	f(jwksIssuer+"except_namespaces = ['a']", "line 3: except_namespaces needs namespaces")
	f(table+"[]", "line 4: namespaces is empty")
	for _, entry := range []string{"", "A", "a.b", "a-", "*a", "a**", "a:*"} {
		f(table+"['x', '"+entry+"']", "line 4: namespaces: entry 2")
	}
	for _, line := range []string{"fleet = 'a'", "fleets.a = 'a'", "subjects = ['a']", "claims.fleet = 'a'", "scope_prefix = 'a'"} {
		f(table+"['a']\n"+line, "line 4: namespaces ")
	}
	f(table+"['a']\nexcept_namespaces = ['a']", "line 5: except_namespaces: entry 1")
	f(table+"['*']\nexcept_namespaces = ['a*']", "line 5: except_namespaces: entry 1")
	f(table+"['a']\n"+table+"['a']", "line 8: namespaces overlap")
	f(table+"['a*']\n"+table+"['ab*']", "line 8: namespaces overlap")
	f(table+"['a*']\n"+table+"['ab', 'b*']", "<nil>")
	f(table+"['a']\n"+workloadIssuer+"subjects = ['system:serviceaccount:a:b']", "subjects overlap")
	f(table+"['a']\n"+jwksIssuer, "issuer: another")
}
