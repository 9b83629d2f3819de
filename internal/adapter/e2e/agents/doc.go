// Package agents tests the adapter with the real coding agents, and so checks
// what the manual says about them. It has only tests, and they skip outside
// "make test-agents". Package agenttest describes how the agents are isolated.
//
// Starting an agent takes seconds, so a test checks several things in one window.
package agents
