package traffic

import (
	"net/http"
	"slices"
	"strings"
)

// probeAgents begin the User-Agent of common health checks.
var probeAgents = [...]string{"kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC", "Consul Health Check"}

// AboutNode reports whether a request concerns the node that receives it, rather than the service. A path does if this or the
// other release lists it.
func (s *Splitter) AboutNode(r *http.Request) bool {
	agent := r.UserAgent()
	if r.RequestURI == "*" || slices.ContainsFunc(probeAgents[:], func(prefix string) bool { return strings.HasPrefix(agent, prefix) }) {
		return true
	}

	s.mu.RLock()
	defer s.mu.RUnlock()

	for _, paths := range s.localPaths {
		if lists(paths, r.URL.Path) {
			return true
		}
	}

	return lists(s.cfg.LocalPaths, r.URL.Path)
}

func lists(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(listed string) bool {
		return path == listed || (strings.HasSuffix(listed, "/") && strings.HasPrefix(path, listed))
	})
}
