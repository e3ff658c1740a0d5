// Package rollout tests deploys of whole clusters, mostly in simulated time. A file's prefix names its subject:
//
//   - answers: the comparison of behavior between releases, and its gate.
//   - autorollout: automatic rollouts and hooks, with an orchestrator that knows only readiness and SIGTERM.
//   - deploycost: the work that a deploy does for each mirrored process.
//   - traffic: the clients of a service's own routes follow the stages of a rollout.
//   - years: major versions, the removal of old conversion steps, and memory and disk use over many releases.
package rollout
