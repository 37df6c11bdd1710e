package vitals

import (
	"bytes"
	"cmp"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// Reads count during the period in which they happen and the next one.
	readPeriod      = time.Minute
	maxReaders      = 256
	reportedReaders = 5
	maxKeyBytes     = 256
)

// Client is the source of a request.
type Client struct{ Address, User string }

// Host is the address without its port. A script opens a new connection for every request, so clients are grouped by host and user.
func (c Client) Host() string {
	if host, _, err := net.SplitHostPort(c.Address); err == nil {
		return host
	}
	return c.Address
}

// ExpensiveRead records a read that the scheduler treats as expensive. work is its estimated cost in bytes.
func (r *Recorder) ExpensiveRead(c Client, key, end []byte, work int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readers.add(time.Now(), c, key, end, work)
}

// readers counts expensive reads by host and user.
type readers struct {
	period  int64
	clients map[Client]*reader
}

type reader struct {
	reads, work [2]int64 // in the current period and in the previous one
	// The client's latest read that was not much smaller than its average.
	address  string
	key, end []byte
}

func (r *reader) total() int64 { return r.work[0] + r.work[1] }

func (rs *readers) add(now time.Time, c Client, key, end []byte, work int64) {
	rs.advance(now)
	id := Client{c.Host(), c.User}
	r := rs.clients[id]
	if r == nil {
		if len(rs.clients) == maxReaders {
			delete(rs.clients, rs.sorted()[maxReaders-1])
		}
		r = new(reader)
		rs.clients[id] = r
	}
	r.reads[0]++
	r.work[0] += work
	if 2*work >= r.total()/(r.reads[0]+r.reads[1]) {
		r.address, r.key, r.end = c.Address, bytes.Clone(key[:min(len(key), maxKeyBytes)]), bytes.Clone(end[:min(len(end), maxKeyBytes)])
	}
}

func (rs *readers) advance(now time.Time) {
	period := now.UnixNano() / int64(readPeriod)
	switch period - rs.period {
	case 0:
	case 1:
		maps.DeleteFunc(rs.clients, func(_ Client, r *reader) bool { return r.reads[0] == 0 })
		for _, r := range rs.clients {
			r.reads, r.work = [2]int64{0, r.reads[0]}, [2]int64{0, r.work[0]}
		}
	default:
		rs.clients = map[Client]*reader{}
	}
	rs.period = period
}

// sorted returns the clients, heaviest first.
func (rs *readers) sorted() []Client {
	return slices.SortedFunc(maps.Keys(rs.clients), func(a, b Client) int { return cmp.Compare(rs.clients[b].total(), rs.clients[a].total()) })
}

func (rs *readers) heaviest(now time.Time) (list []*peerpb.Reader) {
	rs.advance(now)
	for _, id := range rs.sorted()[:min(len(rs.clients), reportedReaders)] {
		r := rs.clients[id]
		list = append(list, &peerpb.Reader{
			Address: []byte(r.address), User: []byte(id.User), Reads: r.reads[0] + r.reads[1], WorkBytes: r.total(), Key: r.key, RangeEnd: r.end,
		})
	}
	return list
}
