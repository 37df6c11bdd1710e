package diagnosis

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// A client is heavy if its expensive reads of the last two minutes exceed both limits. A client that lists everything once or twice when it
// starts, as kube-apiserver and backups do, stays below them.
const (
	heavyBytes  = 500_000_000
	heavyPasses = 5 // over the current data
)

// reader is a client with its reads on all members.
type reader struct {
	id          vitals.Client
	reads, work int64
	example     *peerpb.Reader
}

func (c *Cluster) readers() (all []reader) {
	for _, m := range c.Members {
		for _, r := range m.vitals().GetReaders() {
			id := vitals.Client{Address: string(r.GetAddress()), User: string(r.GetUser())}
			id.Address = id.Host()
			i := slices.IndexFunc(all, func(known reader) bool { return known.id == id })
			if i < 0 {
				i, all = len(all), append(all, reader{id: id, example: r})
			}
			all[i].reads += r.GetReads()
			all[i].work += r.GetWorkBytes()
			if r.GetWorkBytes() > all[i].example.GetWorkBytes() {
				all[i].example = r
			}
		}
	}
	slices.SortStableFunc(all, func(a, b reader) int { return cmp.Compare(b.work, a.work) })
	return all
}

func heavyClients(c *Cluster) (found []finding) {
	m := c.fullest()
	current := m.Account.GetQuotaUsed() - m.vitals().GetHistoryBytes()
	for _, r := range c.readers() {
		if r.work < max(heavyBytes, heavyPasses*current) || r.reads < heavyPasses {
			continue
		}
		what, next := "A client repeatedly lists a large range", "Run `quorumctl doctor` with the root role to identify the client. "
		if c.Privileged {
			what, next = "The client at "+display.Key(string(r.example.GetAddress())), ""
			if r.id.User != "" {
				what += " (user " + display.Key(r.id.User) + ")"
			}
			what += " repeatedly lists " + rangeText(r.example.GetKey(), r.example.GetRangeEnd())
		}
		found = append(found, newFinding(false, "heavy-client", "",
			fmt.Sprintf("%s: %d expensive reads scanned %s in the last two minutes.", what, r.reads, display.Bytes(r.work)),
			next+"Change the client to list once and then watch, or to read a smaller range."))
	}
	return found
}

func rangeText(key, end []byte) string {
	unbounded := bytes.Equal(end, []byte{0})
	switch {
	case len(key) == 0:
		return "keys in transactions"
	case unbounded && bytes.Equal(key, []byte{0}):
		return "all keys"
	case unbounded:
		return "all keys from " + display.Key(string(key))
	case clientv3.GetPrefixRangeEnd(string(key)) == string(end):
		return "the prefix " + display.Key(string(key))
	}
	return "the keys from " + display.Key(string(key)) + " to " + display.Key(string(end))
}
