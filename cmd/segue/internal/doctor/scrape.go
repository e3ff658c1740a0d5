package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
)

const (
	scrapeTimeout = 2 * time.Second // for the metrics of one node
	maxScrapes    = 32              // concurrent scrapes
	maxMetrics    = 4 << 20         // bytes of the metrics of one node
)

// A scrape holds one node's metrics and the facts derived from them.
type scrape struct {
	node string
	err  error // why the scrape failed; the fields below are then empty
	text []byte

	segue   string // version
	free    uint64 // free bytes on the disk of the data directory
	durable bool   // the node has a data directory
	// Bounds on how far the node's clock is ahead of the local clock.
	least, most time.Duration
}

// scrapeAll fetches the metrics of all members that are not fenced and have not left. It sends no token.
func (s *Survey) scrapeAll(ctx context.Context, members []admin.Member) []scrape {
	members = slices.DeleteFunc(slices.Clone(members), func(m admin.Member) bool {
		return m.Status == admin.StatusFenced || m.Status == admin.StatusLeft
	})
	list := make([]scrape, len(members))
	turns := make(chan struct{}, maxScrapes)

	var wg sync.WaitGroup

	for i, m := range members {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()

			list[i] = s.scrape(ctx, m)
		})
	}

	wg.Wait()

	return list
}

// scrape fetches the metrics of one node.
func (s *Survey) scrape(ctx context.Context, m admin.Member) scrape {
	x := scrape{node: m.Node}

	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()

	addr, err := opsAddr(m)
	if err != nil {
		return scrape{node: m.Node, err: err}
	}

	asked := s.now()

	text, date, err := getMetrics(ctx, "http://"+addr+"/metrics")
	if err == nil {
		err = x.read(text)
	}

	if err != nil {
		return scrape{node: m.Node, err: err}
	}

	// The Date header is truncated to seconds, and was written between the request and the response.
	x.least, x.most = date.Sub(s.now()), date.Add(time.Second).Sub(asked)

	return x
}

// opsAddr returns the address of a node's metrics. A wildcard host is replaced by the host of the gossip address.
func opsAddr(m admin.Member) (string, error) {
	host, port, err := net.SplitHostPort(m.Addrs.Ops)
	if err != nil {
		return "", errors.New("it has no --ops address")
	}

	if ip, err := netip.ParseAddr(host); host == "" || (err == nil && ip.IsUnspecified()) {
		host, _, err = net.SplitHostPort(m.Addrs.Gossip)
		if err != nil {
			return "", fmt.Errorf("its address is unknown: %w", err)
		}
	}

	return net.JoinHostPort(host, port), nil
}

// getMetrics returns the metrics at a URL, and the time in the response's Date header.
func getMetrics(ctx context.Context, url string) (text []byte, date time.Time, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, date, fmt.Errorf("build the request: %w", err)
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, date, fmt.Errorf("fetch metrics: %w", err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return nil, date, fmt.Errorf("%s answers %s", url, resp.Status)
	}

	date, err = http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return nil, date, fmt.Errorf("%s: parse the Date header: %w", url, err)
	}

	text, err = io.ReadAll(io.LimitReader(resp.Body, maxMetrics))
	if err != nil {
		return nil, date, fmt.Errorf("read metrics: %w", err)
	}

	return text, date, nil
}

// Patterns of the metrics that the diagnosis uses.
var (
	nodeInfo  = regexp.MustCompile(`(?m)^segue_node_info\{.*\bnode="([^"]*)"`)
	buildInfo = regexp.MustCompile(`(?m)^segue_build_info\{.*\bversion="([^"]*)"`)
	diskFree  = regexp.MustCompile(`(?m)^segue_disk_free_bytes (\S+)$`)
)

// read parses the metrics. It checks the node's name first, because an address such as 127.0.0.1 may reach a
// different node from this machine.
func (x *scrape) read(text []byte) error {
	if m := nodeInfo.FindSubmatch(text); m == nil || string(m[1]) != x.node {
		return errors.New("another program responds at its --ops address")
	}

	x.text = text

	if m := buildInfo.FindSubmatch(text); m != nil {
		x.segue = string(m[1])
	}

	if m := diskFree.FindSubmatch(text); m != nil {
		free, err := strconv.ParseFloat(string(m[1]), 64)
		if err != nil {
			return fmt.Errorf("read metrics: %w", err)
		}

		x.free, x.durable = uint64(free), true
	}

	return nil
}
