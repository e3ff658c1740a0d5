package takeover_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/segue-cluster/segue/node/internal/takeover"
)

// A server whose next release takes over without a refused connection.
func Example() {
	ctx, stop := context.WithCancel(context.Background()) // a real program cancels on a signal
	defer stop()

	dir, err := os.MkdirTemp("", "shop") // the same for all releases, as in /run/shop
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	sockets, err := takeover.New(ctx, takeover.Config{Path: filepath.Join(dir, "takeover.sock")})
	if err != nil {
		panic(err)
	}

	ln, err := sockets.Listen(ctx, "tcp", "127.0.0.1:0") // inherited from the old release, if it is running
	if err != nil {
		panic(err)
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "hello")
		stop() // as if the next release were ready
	})}
	shutdown := takeover.Graceful(server)

	go server.Serve(ln)

	asked := make(chan struct{})

	go func() {
		defer close(asked)

		answer, err := ask(context.Background(), ln.Addr().String())
		fmt.Println(answer, err)
	}()

	if err := sockets.Run(ctx); err != nil { // this release is ready; returns when the next one is
		panic(err)
	}

	if err := shutdown(context.Background()); err != nil {
		panic(err)
	}

	<-asked
	// Output: hello <nil>
}
