package node

// rehearsalCluster is the cluster name of nodes with --rehearsal-only, which keeps them from joining a real
// cluster.
const rehearsalCluster = "segue-rehearsal"

// inRehearsal returns c, or with --rehearsal-only a configuration without a store, whose data directory, addresses and secrets
// are as loaded. Those that the program sets belong to the real cluster. Unlike [isolate], it precedes validation.
func (c Config) inRehearsal() Config {
	if c.rehearsalOnly == "" {
		return c
	}

	l := c.loaded
	c.Store, c.RequireSharedStore = nil, false
	c.DataDir, c.Backups = l.DataDir, BackupPolicy{Off: true}
	c.Volatile = true // a default data directory would hold the real cluster's state
	c.Cookie, c.CookieFile = l.Cookie, l.CookieFile
	c.AdminToken, c.AdminReadToken = l.AdminToken, l.AdminReadToken
	c.GatewayToken, c.GatewayKindTokens = l.GatewayToken, l.GatewayKindTokens
	c.Bind, c.Data = l.Bind, l.Data
	c.Advertise, c.AdvertiseDataPort = l.Advertise, l.AdvertiseDataPort
	c.Admin, c.Gateway = l.Admin, l.Gateway
	c.GatewayNoToken = l.GatewayNoToken
	c.Ops, c.TLS = l.Ops, l.TLS
	c.Webhook, c.WebhookTokenFile = l.Webhook, l.WebhookTokenFile
	c.Join = l.Join
	c.Expect, c.FormAgain = l.Expect, l.FormAgain

	return c
}

// isolate detaches a node with --rehearsal-only from the cluster, takeover socket, systemd and rollout
// hooks that its program has configured.
func isolate(c *Config) {
	if c.rehearsalOnly == "" {
		return
	}

	c.Cluster, c.Release = rehearsalCluster, c.rehearsalOnly
	c.Mirrors = 0
	c.Takeover = ""
	c.NotifySocket = ""
	c.AutoRollout = false
	c.Rollout = RolloutPolicy{}
	c.RolloutHooks = RolloutHooks{}
}
