package fleet

// namePrefix begins every name by which cost is grouped, unless
// Config.PlainNames is set (FLEET-6).
const namePrefix = "demo-"

// profile is a kind of agent.
type profile struct {
	name     string
	model    string
	price    float64 // of a million input tokens; output costs five times as much
	onServer bool    // runs on a shared host, not on its person's
	stories  []story // told in turn
}

// project is what a team works on.
type project struct {
	name          string
	contextTokens int // the most that a request reads; it makes some projects cost more
}

var projects = []project{
	{"shop", 9000},
	{"billing", 60_000},
	{"mobile-app", 14_000},
	{"search", 6000},
	{"data-pipeline", 24_000},
	{"docs", 3000},
	{"infra", 8000},
	{"support-desk", 5000},
}

var people = []string{
	"alice", "bruno", "chen", "dara", "emeka", "farah", "goran", "hana",
	"ines", "jonas", "kiran", "lena", "mateo", "noor", "olga", "priya",
}

// profiles are assigned round-robin. None depicts a real product.
var profiles = []profile{
	{name: "coder", model: "large", price: 3, stories: coderStories},
	{name: "researcher", model: "small", price: 1, stories: researcherStories},
	{name: "operator", model: "large", price: 3, onServer: true, stories: operatorStories},
}
