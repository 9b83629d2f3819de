package otlptest

import (
	_ "embed"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// Framework is a real framework from npm, and an agent that is written with it.
type Framework struct {
	Heading  string // of Page, above its telemetry.mjs
	Packages nodetest.Packages

	// Script runs the agent once. Its arguments are the model's URL, the prompt,
	// and what the tool "lookup" returns and the tool "refund" fails with.
	Script string
}

var (
	//go:embed testdata/vercel.mjs
	vercelScript string
	//go:embed testdata/langchain.mjs
	langChainScript string
)

// The frameworks that the manual has settings for.
var (
	VercelAISDK = Framework{"Vercel AI SDK", nodetest.Packages{
		Variable: "SLUICE_CLIENTS", Before: "2027-01-09",
		Names: []string{"ai@7.1.27", "@ai-sdk/otel@1.0.211", "@ai-sdk/anthropic@4.0.129", "@opentelemetry/sdk-node@0.303.0"},
	}, vercelScript}

	LangChain = Framework{"LangChain", nodetest.Packages{
		Variable: "SLUICE_CLIENTS", Before: "2027-01-09",
		Names: []string{
			"langchain@1.6.16", "@langchain/core@1.5.7", "@langchain/anthropic@1.6.12",
			"@arizeai/openinference-instrumentation-langchain@4.2.1", "@opentelemetry/sdk-node@0.303.0",
		},
	}, langChainScript}
)
