// Program configured is release 1.0.1 of the donation example under node.Main, with its state at DATABASE_URL.
package main

import (
	"os"

	"github.com/segue-cluster/segue/examples/donation/v1.0.1/service"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

func main() {
	example, _ := service.Config(os.Args[1:]) // Main reports invalid settings

	node.Main(node.Service{App: example.App, Release: example.Release, Kinds: example.Kinds, Configure: func(cfg *node.Config) (err error) {
		if url := os.Getenv("DATABASE_URL"); url != "" {
			cfg.Store, err = pgstore.Open(url)
		}

		return err
	}})
}
