// Command loadconfig prints some of the settings that a node reads from its environment. It is compiled in Segue's
// module, so that chartcheck does not require it.
package main

import (
	"cmp"
	"encoding/json"
	"log"
	"os"

	"github.com/segue-cluster/segue/node"
)

func main() {
	cfg, err := node.LoadConfig(nil, os.Environ(), os.Stderr)
	if err != nil {
		log.Fatal(err)
	}

	cfg.App, cfg.Release = "shop", "1.0.0"
	if err := cfg.Validate(); err != nil {
		log.Fatal(err)
	}

	err = json.NewEncoder(os.Stdout).Encode(map[string]string{
		"bind": cfg.Bind, "ops": cfg.Ops, "gateway": cfg.Gateway,
		"drain-timeout": cmp.Or(cfg.DrainTimeout, node.DefaultDrainTimeout).String(),
	})
	if err != nil {
		log.Fatal(err)
	}
}
