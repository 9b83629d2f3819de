// Package scriptmodel is a language model that follows scripts, for tests that
// run real coding agents. Only tests import it.
//
// It serves the Anthropic Messages, OpenAI Responses, OpenAI Chat Completions
// and Gemini APIs, as far as the agents need them. Model.Script stores steps and
// returns a prompt. The last such prompt in a conversation selects the script,
// and the number of the model's turns since then selects the step. So the model
// keeps no state for a conversation, and a retried request gets the same step.
//
// It records every request, and answers a POST to any other path with 200. That
// makes it a receiver for webhooks and telemetry too. Model.Usage is the sum of
// the tokens that it has reported.
//
// Thread rule: any goroutine.
package scriptmodel
