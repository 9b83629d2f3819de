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
	VercelAISDK = Framework{"Vercel AI SDK", nodetest.Packages{Names: []string{"ai", "@ai-sdk/otel", "@ai-sdk/anthropic", "@opentelemetry/sdk-node"}}, vercelScript}

	LangChain = Framework{"LangChain", nodetest.Packages{Names: []string{
		"langchain", "@langchain/core", "@langchain/anthropic", "@arizeai/openinference-instrumentation-langchain", "@opentelemetry/sdk-node",
	}}, langChainScript}
)
