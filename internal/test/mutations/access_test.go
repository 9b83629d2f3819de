package mutations

// violation is what the model of package access prints for a difference.
const violation = "the relay differs from the model"

// allFleets is a grant without restrictions, declared in grantSource.
const allFleets = "allFleets"

// accessMutations remove the checks that the model of package access notices.
var accessMutations = map[string][]mutation{
	"internal/aep/hub/view.go": {
		{"capture ceiling", "«g.Capture != aep.NoCeiling»", "false"},
		{"capture ceiling when none is asked for", "«ceiling == aep.NoCeiling»", "false"},
		{"capture ceiling when more is asked for", "«g.Capture < ceiling»", "false"},
		{"filter", "filter.And(«g.Filter»)", "nil"},
		{"fleet of a replay", "FleetsOf(«g»)", allFleets},
		{"fleet of a subscription", "if «g.AllFleets»", "true"},
	},
	"internal/aep/entry/selector.go": {
		{"fleet of a group", "«fleet» + filter", `""`},
		{"fleet of a match", "«key == s.key»", "true"},
	},
	"internal/aep/entry/entry.go": {
		{"fleet of an event", "if «!k.isDefault()»", "false"},
	},
	"internal/aep/listing/watchentry.go": {
		{"view of a watch", "Narrow(«g»,", allFleets},
		{"fleet of a watch", "«!g.AllFleets»", "false"},
		{"fleet of a group of watches", "«strconv.Quote(name)»", `""`},
		{"filter of a group of watches", "filter.Canonical() + «events.Canonical()»", `""`},
		{"filter of a row", "«r.Within(s.events)»", "true"},
		{"reader of a removal", "«s.selects(c.from)» &&", "true"},
		{"ceiling of a row", "«entry.Ceilings[f/rowWires]»", "aep.NoCeiling"},
	},
	"internal/aep/summary/row.go": {
		{"row that leaves a grant", "«r.common == o.common»", "true"},
	},
	"engine/fanout/snapshot.go": {
		{"selector of a shared page", "«mi.Selector.Canonical()»", `""`},
		{"filter of a snapshot", "«mi.Selector.Match(e.Event)»", "true"},
	},
	"engine/fanout/scope.go": {
		{"filter of gaps", "«t.permit == nil» ||", "true"},
		{"filter of Last-Event-ID", "«!t.permit.Match(e.Event)»", "false"},
		{"ambiguous Last-Event-ID", "«len(holders) > 1»", "false"},
	},
	"internal/aep/hub/fleet.go": {
		{"buffers per fleet", "«name == auth.DefaultFleet» &&", "true"},
	},
	"internal/aep/aepserver/sse_request.go": {
		{"view of a stream", "Narrow(«grant»,", allFleets},
	},
	"internal/aep/aepserver/subscribe.go": {
		{"view of a subscription", "Narrow(«k.grant»,", allFleets},
	},
	"internal/aep/aepserver/lists.go": {
		{"fleet of a session query", "FleetsOf(«g»)", allFleets},
		{"view of a session query", "Narrow(«g»,", allFleets},
	},
	"internal/aep/summary/table.go": {
		{"filter of a stored summary", "«!filter.MatchCommon(name, m.common)» {\n\t\treturn d,", "false"},
	},
	"internal/aep/summary/description.go": {
		{"ceiling of listed events", "LevelUnder(«ceiling»)", "aep.NoCeiling"},
	},
	"internal/aep/listing/lastevents.go": {
		{"filter of stored events", "«!p.Filter.Match(ev)»", "false"},
	},
	"internal/aep/history/lookup.go": {
		{"fleet of stored events", "«r.Fleet == l.fleet»", "true"},
	},
	"internal/aep/store/page.go": {
		{"fleet of a page", "«!p.r.grant.Sees(rec.Fleet)»", "false"},
		{"filter of a page", "«!p.r.filter.Match(ev)»", "false"},
		{"ceiling of a page", "LevelUnder(«p.r.ceiling»)", "aep.NoCeiling"},
	},
	"internal/aep/listing/sessions.go": {
		{"view of cached summaries", "«last.view == r.read.view»", "true"},
		{"order of the session list", "«r.Grant.Filter != nil»", "false"},
	},
	"internal/aep/listing/counts.go": {
		{"fleet of counts", "FleetsOf(«g»)", allFleets},
		{"filter of counts", "«g.Filter != nil»", "false"},
		{"right to counts", "«!g.Can(auth.Observe)»", "false"},
	},
	"internal/aep/aepserver/routes.go": {
		{"right to connections", "permitted(x, grant, «auth.Observe») {\n\t\ts.connections", "grant.May"},
		{"right to sessions", "permitted(x, grant, «auth.Observe») {\n\t\treturn\n\t}\n\tif asksToWatch", "grant.May"},
		{"right to last events", "permitted(x, grant, «auth.Observe») {\n\t\ts.lastEvents", "grant.May"},
		{"right to stream", "permitted(x, grant, «auth.Observe») &&", "grant.May"},
	},
	"internal/aep/listing/connections.go": {
		{"fleet of connections", "FleetsOf(«g»)", allFleets},
		{"filter of connections", "«k.sessions == nil»", "false"},
	},
	"internal/aep/hub/admit.go": {
		{"right to control", "«!g.Can(auth.Control)»", "false"},
		{"type of a command", "«!g.Filter.MatchType(ev)»", "false"},
	},
	"internal/aep/hub/owners.go": {
		{"setting of owners", "«f.auth.HasOwners(f.Name)»", "true"},
		{"owner of a publisher's session", "«!g.ActsAs(t.Owner)» {\n\t\treturn fmt", "false"},
		{"routing by anybody", "«ev.Class() != aep.ClassOrdinary»", "false"},
		{"owner of a routed question", "owner = «f.OwnerOf(ev.Session())»\n", `""`},
		{"forged owner", "), «owner»)\n", "max(owner, ev.Owner())"},
		{"forged holder", "WithHolder(ev, «holder»)", "max(holder, ev.Holder())"},
		{"owner of a claim", "return «g.ActsAs(t.Owner)» &&", "true"},
		{"holder of a claim", "«g.ActsAsHolder(t.Holder)»", "true"},
		{"claims that do not count", "«!f.claimCounts(k, session, t)»", "false"},
		{"owner behind a claim", "«k.Grant.OwnerOfNew()»", `""`},
		{"setting of the owner behind a claim", "|| «!f.HasOwners()»", "false"},
	},
	"internal/aep/hub/holders.go": {
		{"holder of a publisher's session", "«!g.ActsAsHolder(t.Holder)»", "false"},
		{"late request to hold", "&& «insistsOnHolding(g, ev, t)»", "false"},
		{"late request of a plain token", "«!g.IsPlain()»", "true"},
		{"request to hold", "!t.Exists && «ev.IsExclusive()»", "true"},
	},
	"internal/aep/summary/owner.go": {
		{"owner of a resumed session", "«OwnerSources(session)»\n\tfor _, name := range sources", "[3]string{}"},
	},
	"internal/aep/summary/facts.go": {
		{"person of an owned session", `«f.owner == ""»`, "true"},
	},
	"internal/auth/owners.go": {
		{"person of a workload", "«g.Workload»", "false"},
		{"first publisher of an owned session", "«!strings.HasSuffix(g.Name, AdapterSuffix)»", "false"},
		{"plain token in an exclusive session", "«g.IsPlain()» || g.holderID", "false"},
		{"patterns of answers_for", "Covers(«g.AnswersFor»,", `[]string{"*"}`},
	},
	"internal/aep/aepserver/post.go": {
		{"refusal of a POST", "«d.Failed == 0»", "true"},
	},
	"internal/aep/aepserver/publish.go": {
		{"refusal on a socket", "k.publish(ev, «d»)", "hub.Denial{}"},
	},
	"internal/aep/aepserver/token.go": {
		{"right to observe on a socket", "«k.grant.Can(auth.Observe)»", "true"},
	},
	"internal/aep/hub/rights.go": {
		{"right to publish", "«!g.Can(auth.Publish)»:\n\t\treturn Missing", "false"},
		{"filter of a publisher", "«!g.Filter.Match(ev)»", "false"},
		{"owner of a buffered session", "«!filter.MatchOwner(first)»", "false"},
		{"owner of a claimed session", "«!k.claimWithin(filter, session)»", "false"},
		{"right to claim", "«!g.Can(auth.Publish)»:\n\t\treturn false", "false"},
		{"owner of a session in hello", "«!actsFor(g, f.OwnershipOf(session))»:", "false"},
		{"owner of listed claims", "«!f.claimCounts(k, session, f.OwnershipOf(session))»", "false"},
		{"filter of a new claim", "«f.FirstEvent(session) == nil»", "false"},
		{"owner of a listed session", "«!f.isForeign(filter, session)»", "true"},
		{"reach of an unused session", "«filter == nil» || k.claimWithin", "true"},
		{"reach of a buffered session", "«filter == nil» || filter.MatchOwner", "true"},
		{"filter of a claimant", "«own == nil»", "true"},
		{"kind of a listed session", "«!filter.TestsKind()»", "true"},
		{"fleet of listed claims", "FleetsOf(«g»)", allFleets},
		{"filter of listed claims", "k.visibleTo(«g.Filter»,", "nil"},
	},
	"internal/aep/control/command.go": {
		{"fleet of a target", "FleetsOf(«g») {\n\t\tfirst", allFleets},
		{"filter of a target", "Reaches(«g.Filter»,", "nil"},
		{"owner of a target", "«!g.MayAnswer(owner)»", "false"},
		{"ambiguity among adapters", "«!found.Unowned»", "true"},
		{"stopping by anybody", "«c.needsOwner()» &&", "true"},
		{"sender only on request", "«!k.Hello.Senders»", "false"},
		{"ambiguous command", "«f.Name != claimed»", "false"},
		{"fleet of an ambiguity", "FleetsOf(«g»), func", allFleets},
	},
	"internal/aep/aepserver/dispatch.go": {
		{"fleet of an audit copy", "StoredFleet(«found.Fleet»)", "d.k.fleet.Name"},
	},
	"internal/aep/control/roster.go": {
		{"view of the roster", "EachClaim(«g»,", allFleets},
	},
	"internal/aep/aepserver/revoke.go": {
		{"view of a refresh", "«!k.grant.SameView(next)»", "false"},
		{"person of a refresh", "«k.grant.Person() != next.Person()»", "false"},
		{"rights of a refresh", "«k.grant.May&^auth.Operate != next.May&^auth.Operate»", "false"},
	},
}

// tokenMutations need two issuers with one subject in one session, which the model seldom
// draws. A test of package auth notices them.
var tokenMutations = map[string][]mutation{
	"internal/auth/signed.go": {
		{"issuer of a holder", "«token.Issuer», cmp.Or", `""`},
	},
}

// scriptedTests are the tests of package hub that notice scriptedMutations.
const scriptedTests = "^Test(Holder|AdaptersClaim)"

// scriptedMutations remove the checks that need what the model lacks: a deletion, a change
// of the setting, or a second node.
var scriptedMutations = map[string][]mutation{
	"internal/aep/hub/owners.go": {
		{"holder of a deleted session", "«f.connectedHolder(session)»", `""`},
		{"holder of a waiting event", "«first.Holder()»", `""`},
		{"holder within a request", "first.Owner, «first.Holder»\n", "holder"},
		{"waiver of the owner", "&& «ev.IsUnowned()»", "false"},
		{"waiver by the claimant", "«k.WaivesOwner.Load()»", "true"},
		{"claim of a former holder", "«!f.hasLostHold(k, session, t)»", "true"},
		{"session from before the setting", "|| «precedesSetting»", "false"},
		{"exemption of a missing session", "«t.Exists» && t.Stamp", "true"},
	},
	"internal/aep/hub/holders.go": {
		{"request to hold an older session", "«t.Stamp == history.StampedHolder»", "true"},
	},
	"internal/aep/summary/owner.go": {
		{"event of another holder", "«ownership.Holder != ev.Holder()»", "false"},
		{"event from a node without holders", ":= «stamp == history.StampedHolder»", "true"},
		{"holder from a node without holders", "if «stamp == history.StampedHolder»", "true"},
	},
	"internal/aep/aepserver/claimant.go": {
		{"hold of a listed session", "«k.fleet.OwnershipOf(session).Holder»", `""`},
		{"end of a hold", "if «k.claimed.hasHeld»", "false"},
		{"claims after a refresh", "c.Grant = «k.grant»", "c.Grant"},
	},
}
