package bulk_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
)

func fetch(t *testing.T, ref *bulk.Ref, serve func(*bulk.Request) (*bulk.Chunk, error)) ([]byte, error) {
	t.Helper()

	return bulk.Fetch(new(line).window(t, 1), ref, func(_ context.Context, r *bulk.Request) (*bulk.Chunk, error) { return serve(r) })
}

func TestOfferLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offers bulk.Offers

		value := bytes.Repeat([]byte("1234567"), bulk.ChunkSize/2)
		fetched, abandoned := offers.Add(segue.NodeID{1}, value), offers.Add(segue.NodeID{1}, value)

		got, err := fetch(t, fetched, func(r *bulk.Request) (*bulk.Chunk, error) {
			time.Sleep(bulk.Idle - 1)

			return offers.Serve(r)
		})
		if err != nil || !bytes.Equal(got, value) {
			t.Errorf("a slow Fetch = %d bytes, %v, want the %d offered", len(got), err, len(value))
		}

		time.Sleep(bulk.Idle - 1) // the release is as slow as the chunks
		synctest.Wait()

		for name, ref := range map[string]*bulk.Ref{"fetched": fetched, "abandoned": abandoned} {
			if _, err := fetch(t, ref, offers.Serve); !errors.Is(err, segue.ErrRetry) {
				t.Errorf("Fetch of the %s offer = %v, want %v", name, err, segue.ErrRetry)
			}
		}
	})
}

func TestWrongSizesAreRefused(t *testing.T) {
	var offers bulk.Offers

	for _, size := range []int{2, 4, wire.MaxTransfer + 1} {
		ref := offers.Add(segue.NodeID{1}, []byte("abc"))
		if _, err := offers.Serve(&bulk.Request{ID: ref.ID, Offset: size + 2}); !errors.Is(err, segue.ErrBadRequest) {
			t.Errorf("Serve at offset %d = %v, want %v", size+2, err, segue.ErrBadRequest)
		}

		ref.Size = size
		if got, err := fetch(t, ref, offers.Serve); err == nil {
			t.Errorf("Fetch of %d bytes = %q, want an error", size, got)
		}
	}
}
