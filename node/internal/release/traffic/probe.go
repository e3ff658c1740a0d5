package traffic

import (
	"net/http"
	"slices"
	"strings"
)

// probeAgents begin the User-Agent of common health checks.
var probeAgents = [...]string{"kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC", "Consul Health Check"}

// AboutNode reports whether a request concerns the node that receives it, rather than the service.
func (c *Config) AboutNode(r *http.Request) bool {
	agent := r.UserAgent()
	if slices.ContainsFunc(probeAgents[:], func(prefix string) bool { return strings.HasPrefix(agent, prefix) }) {
		return true
	}

	return slices.ContainsFunc(c.LocalPaths, func(path string) bool {
		return r.URL.Path == path || (strings.HasSuffix(path, "/") && strings.HasPrefix(r.URL.Path, path))
	})
}
