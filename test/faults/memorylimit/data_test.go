package memorylimit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// maxTxnOps and maxTxnBytes keep a transaction within the server's default limits.
	maxTxnOps   = 128
	maxTxnBytes = 1_000_000
	fillClients = 4
	// dataLease is the ID of the lease of a leased data set.
	dataLease = 1
)

// dataSet is a cluster with the keys key(0) to key(keys-1).
type dataSet struct {
	members, keys, valueSize int
	leased                   bool
}

func key(i int) []byte { return fmt.Appendf(nil, "/k/%09d", i) }

// puts returns a transaction that writes the keys from key(from) up to key(to), exclusive, as the template says.
func puts(from, to int, template *pb.PutRequest) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for i := from; i < to; i++ {
		put := &pb.PutRequest{Key: key(i), Value: template.Value, Lease: template.Lease, IgnoreValue: template.IgnoreValue}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	return txn
}

func (d dataSet) fill(s *session) {
	s.t.Helper()
	template := &pb.PutRequest{Value: make([]byte, d.valueSize)}
	if d.leased {
		_, err := s.LeaseGrant(s.ctx, &pb.LeaseGrantRequest{ID: dataLease, TTL: 3600})
		s.must(err)
		template.Lease = dataLease
	}
	s.write(0, d.keys, template)
}

// write puts the keys from key(from) up to key(to), exclusive, in transactions of the largest size. It repeats a transaction that
// is refused or times out on a busy machine.
func (s *session) write(from, to int, template *pb.PutRequest) {
	s.t.Helper()
	const attempts = 10
	step := max(1, min(maxTxnOps, maxTxnBytes/max(1, len(template.Value))))
	errs := make([]error, fillClients)
	s.start(fillClients, func(i int, c client) {
		for next, failures := from+i*step, 0; next < to && failures < attempts; {
			if _, errs[i] = c.Txn(s.ctx, puts(next, min(to, next+step), template)); errs[i] == nil {
				next, failures = next+fillClients*step, 0
			} else {
				failures++
				backOff(s.ctx)
			}
		}
	})()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatalf("write %d keys: %v", to-from, err)
	}
}

// dataCache keeps the data directories of one data set from one case to the next.
type dataCache struct {
	dir  string
	data dataSet // zero if the cache is empty
}

// put takes the data directories from a stopped cluster.
func (d *dataCache) put(t *testing.T, data dataSet, c *cluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		kept := filepath.Join(d.dir, n.Name)
		if err := errors.Join(os.RemoveAll(kept), os.Rename(n.Dir, kept), evict(kept)); err != nil {
			t.Fatal(err)
		}
	}
	d.data = data
}

// take moves the data directories into a cluster that has not started, and reports whether the cache had the data set.
func (d *dataCache) take(t *testing.T, data dataSet, c *cluster.Cluster) bool {
	t.Helper()
	if d.data != data {
		return false
	}
	d.data = dataSet{}
	for _, n := range c.Nodes {
		if err := errors.Join(os.Remove(n.Dir), os.Rename(filepath.Join(d.dir, n.Name), n.Dir)); err != nil {
			t.Fatal(err)
		}
	}
	return true
}

// evict drops the files below dir from the page cache. Cached pages stay charged to the cgroup that read them first, and would cost
// the next member nothing.
func evict(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	})
}
