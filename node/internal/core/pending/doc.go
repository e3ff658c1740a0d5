// Package pending matches the outcomes that the handoff driver produces to the callers that wait for
// them.
package pending
