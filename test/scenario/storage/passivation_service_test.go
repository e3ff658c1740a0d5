//go:build scenarios || e2e || postgres

package storage_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	jarV1 struct {
		Coins   int64
		Rang    []int64 // Unix milliseconds
		Padding []byte
	}
	jarV2 struct {
		Cents   int64
		Rang    []int64
		Padding []byte
	}

	jarDeposit struct {
		N       int64
		Padding []byte
	}
	remind   struct{ After, Every time.Duration }
	ring     struct{}
	contents struct {
		Sum  int64
		Rang []int64
	}
)

// kinds returns the service of a release. Release 2 renames a field, and release 3 no longer
// reads version 1.
func kinds(release string, options ...node.KindOption) []node.Kind {
	fields := func(j *jarV2) (*int64, *[]int64, *[]byte) { return &j.Cents, &j.Rang, &j.Padding }

	switch release {
	case "2.0.0":
		return jarKind(schema.MustDefine[jarV2]("jar", 2, schema.Lens(1, "Rename Coins.", schema.Rename("Coins", "Cents"))), fields, options)
	case "3.0.0":
		return jarKind(schema.MustDefine[jarV2]("jar", 2), fields, options)
	}

	return jarKind(schema.MustDefine[jarV1]("jar", 1), func(j *jarV1) (*int64, *[]int64, *[]byte) { return &j.Coins, &j.Rang, &j.Padding }, options)
}

func jarKind[S any](state *schema.Kind[S], fields func(*S) (*int64, *[]int64, *[]byte), options []node.KindOption) []node.Kind {
	return []node.Kind{node.NewKind(state, append(options,
		node.On("deposit", func(_ *node.Turn, s *S, m jarDeposit) (contents, error) {
			sum, _, padding := fields(s)
			*sum += m.N
			*padding = append(*padding, m.Padding...)

			return contents{Sum: *sum}, nil
		}),
		node.On("remind", func(t *node.Turn, _ *S, m remind) (contents, error) {
			return contents{}, errors.Join(t.After("once", m.After, ring{}), t.Every("often", m.Every, ring{}))
		}),
		node.On("ring", func(t *node.Turn, s *S, _ ring) (contents, error) {
			_, rang, _ := fields(s)
			*rang = append(*rang, t.Now().UnixMilli())

			return contents{}, nil
		}),
		node.Query("get", func(_ *node.Turn, s *S, _ struct{}) (contents, error) {
			sum, rang, _ := fields(s)

			return contents{*sum, *rang}, nil
		}),
	)...)}
}

func jar(i int) string { return "jar/" + strconv.Itoa(i) }

func scrape(ctx context.Context, client *http.Client, ops, name string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+ops+"/metrics", nil)
	if err != nil {
		return 0, err
	}

	res, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)

	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			f, err := strconv.ParseFloat(strings.TrimSpace(value), 64)

			return int(f), err
		}
	}

	return 0, errors.Join(err, fmt.Errorf("no metric %s", name))
}
