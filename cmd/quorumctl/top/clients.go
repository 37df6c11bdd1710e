package top

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
)

const (
	// clientsEvery is as seldom as on the page. The member looks at each lease, so many of them make the pause longer.
	clientsEvery  = 10 * time.Second
	pausePerLease = 100 * time.Millisecond
	// clientsLimit is how long a member may take to answer, before the next one is asked.
	clientsLimit = 10 * time.Second
	// namesInCell is how many keys or waiting clients a row names.
	namesInCell = 3
)

// clients is what the page shows of them. A part that the user may not see is nil.
type clients struct {
	Busiest []struct {
		Prefix                                 []byte
		Reads, Writes, BytesRead, BytesWritten float64
	}
	Leases  *topLeases
	Watches []struct {
		Client, User string
		Ranges       []topRange
	}
}

type topLeases struct {
	Leases []struct {
		ID            string
		Granted, Left int64
		Keys          [][]byte
	}
	More   int
	Queues []struct {
		Name    []byte
		Waiting []topPlace // the first one has its turn
	}
}

type topRange struct{ First, End []byte }

type topPlace struct {
	Lease string
	Value []byte
}

// followClients is the topView of what clients do.
func followClients(ctx context.Context, post connection.Post, show func(topScreen) error) error {
	for {
		data, err := askClients(ctx, post)
		if err != nil {
			return err
		}
		var c clients
		if err := json.Unmarshal(data, &c); err != nil {
			return notUnderstood(err)
		}
		if err := show(topScreen{data: data, write: c.write, complete: true}); err != nil {
			return err
		}
		pause := clientsEvery
		if c.Leases != nil {
			pause = max(pause, time.Duration(len(c.Leases.Leases))*pausePerLease)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// askClients returns one JSON object with the parts that the user may see.
func askClients(ctx context.Context, post connection.Post) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, clientsLimit)
	defer cancel()
	parts := map[string]json.RawMessage{}
	for _, name := range []string{"busiest", "leases", "watches"} {
		var part json.RawMessage
		err := post(ctx, pagePath+name, func(body io.Reader) error { return json.NewDecoder(body).Decode(&part) })
		if refusal, ok := errors.AsType[*connection.HTTPError](err); ok && refusal.Code == http.StatusForbidden && refusal.Reason != "" {
			continue
		}
		if err != nil {
			return nil, err
		}
		parts[name] = part
	}
	return json.Marshal(parts)
}

// write begins with what is short: a screen may have no room for all leases.
func (c *clients) write(w io.Writer) {
	var busiest, locks, watches, leases [][]string
	for _, b := range c.Busiest {
		busiest = append(busiest, []string{
			cmp.Or(string(b.Prefix), "(no slash)"), decimal(b.Reads), decimal(b.Writes), inBytes(b.BytesRead), inBytes(b.BytesWritten),
		})
	}
	for _, x := range c.Watches {
		watches = append(watches, []string{x.Client, x.User, firstFew(x.Ranges, topRange.text)})
	}
	held := cmp.Or(c.Leases, &topLeases{})
	for _, q := range held.Queues {
		turn := min(1, len(q.Waiting))
		locks = append(locks, []string{string(q.Name), firstFew(q.Waiting[:turn], topPlace.text), firstFew(q.Waiting[turn:], topPlace.text)})
	}
	for _, l := range held.Leases {
		keys := firstFew(l.Keys, func(key []byte) string { return string(key) })
		leases = append(leases, []string{l.ID, fmt.Sprintf("%ds of %ds", l.Left, l.Granted), keys})
	}
	section := func(title string, allowed bool, rows [][]string, columns ...string) {
		switch {
		case !allowed:
			fmt.Fprintf(w, "%s: this user may not see them.\n\n", title)
		case len(rows) == 0:
			fmt.Fprintf(w, "%s: none.\n\n", title)
		default:
			fmt.Fprintf(w, "%s:\n", title)
			writeColumns(w, rows, columns...)
		}
	}
	section("Busiest keys, per second", c.Busiest != nil, busiest, "PREFIX", "READS", "WRITES", "READ", "WRITTEN")
	section("Locks and elections", c.Leases != nil, locks, "NAME", "HELD BY", "WAITING")
	section("Watches through this member", c.Watches != nil, watches, "CLIENT", "USER", "KEYS")
	section("Leases", c.Leases != nil, leases, "LEASE", "LEFT", "KEYS")
	if held.More > 0 {
		fmt.Fprintf(w, "There are %d more leases: quorumctl lease list\n", held.More)
	}
}

func firstFew[T any](list []T, text func(T) string) string {
	var names []string
	for _, one := range list[:min(len(list), namesInCell)] {
		names = append(names, text(one))
	}
	if more := len(list) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// text is the name of a candidate. A client that waits for a lock has only a lease.
func (p topPlace) text() string { return cmp.Or(string(p.Value), "lease "+p.Lease) }

func (r topRange) text() string {
	switch first, end := string(r.First), string(r.End); {
	case end == "":
		return first
	case first == "\x00" && end == "\x00":
		return "all keys"
	case end == "\x00":
		return first + " and all after it"
	case end == clientv3.GetPrefixRangeEnd(first):
		return first + "..."
	default:
		return first + " up to " + end
	}
}
