package fulldisk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	pollInterval = 100 * time.Millisecond
	// alarmTimeout is how long the operator waits for the end of the alarm before the next step.
	alarmTimeout = 5 * time.Second
)

// operator follows the steps of "A disk is full" in docs/troubleshooting.md that need no more space.
type operator struct {
	*member
	// greedy makes the operator look for the largest delete that the member accepts, instead of taking the size that a rejection names.
	greedy    bool
	part      int64 // the size that the last rejection has named, if the operator is not greedy
	keys      int64 // that must exist
	compacted int64 // the revision of the last compaction
}

func (m *member) context() context.Context {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	m.t.Cleanup(cancel)
	return ctx
}

func (m *member) count(from, end string) int64 {
	m.t.Helper()
	r, err := m.cluster.Client(0).Get(m.context(), cmp.Or(from, "\x00"), clientv3.WithRange(end), clientv3.WithCountOnly())
	testkit.Must(m.t, err)
	return r.Count
}

func (o *operator) followManual(prefixes []string) {
	for _, prefix := range prefixes { // step 4
		o.deleteInParts(prefix)
		if o.acceptsWrites() {
			o.t.Logf("writes resume after deleting %s", prefix)
			return
		}
	}
	o.t.Log("no key is left, and the alarm stays") // step 5
	_, err := o.cluster.Client(0).Put(o.context(), "any", "")
	testkit.Must(o.t, err)
	o.keys++
	o.compact()
	if !o.acceptsWrites() {
		o.t.Fatal("the member still rejects puts")
	}
}

// acceptsWrites reports whether the alarm ends, and the member then stores a megabyte.
func (o *operator) acceptsWrites() bool {
	for deadline := time.Now().Add(alarmTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		alarms, err := o.cluster.Client(0).AlarmList(o.context())
		if testkit.Must(o.t, err); len(alarms.Alarms) > 0 {
			continue
		}
		for ; o.blobs < 40 && err == nil; o.blobs++ {
			if _, err = o.cluster.Client(0).Do(o.context(), clientv3.OpPut(o.blob(o.blobs))); err != nil {
				break
			}
			o.keys++
		}
		if !errors.Is(err, rpctypes.ErrNoSpace) {
			testkit.Must(o.t, err)
			return true
		}
	}
	return false
}

var partAdvice = regexp.MustCompile(`in parts of at most (\d+) keys and compact after each part`)

// deleteInParts first tries to delete all keys at once, as most operators would, and then keeps to the size that a rejection has named.
func (o *operator) deleteInParts(prefix string) {
	end := clientv3.GetPrefixRangeEnd(prefix)
	for parts, left := 0, o.count(prefix, end); left > 0; parts, left = parts+1, o.count(prefix, end) {
		if parts == 100 {
			o.t.Fatalf("%d keys are left after %d parts", left, parts)
		}
		var err error
		if o.part == 0 {
			err = o.deleteAll(prefix, end, left)
		} else {
			err = o.delete(prefix, o.keyAfter(prefix, o.part))
		}
		for size := left; err != nil; {
			advice := partAdvice.FindStringSubmatch(err.Error())
			if advice == nil {
				o.t.Fatal(err)
			}
			advised, _ := strconv.ParseInt(advice[1], 10, 64)
			if size = min(size-size/50-1, advised*2+advised/10); !o.greedy {
				size = min(size, advised)
				o.part = size
			}
			if err = o.delete(prefix, o.keyAfter(prefix, size)); err == nil {
				o.t.Logf("deleted %d of %d keys", size, left)
			}
		}
		o.compact()
	}
	if o.cluster.Revision(0) != o.compacted { // after an expiry
		o.compact()
	}
}

func (o *operator) deleteAll(prefix, end string, keys int64) error {
	if o.lease == clientv3.NoLease {
		return o.delete(prefix, end)
	}
	_, err := o.cluster.Client(0).Revoke(o.context(), o.lease)
	if err == nil {
		o.keys, o.lease = o.keys-keys, clientv3.NoLease
	}
	return err
}

// keyAfter returns the end of a range with at most that many keys. The keys of a prefix are numbered.
func (o *operator) keyAfter(prefix string, keys int64) string {
	low, high := 0, 99_999_999
	for low < high {
		if middle := (low + high + 1) / 2; o.count(prefix, fmt.Sprintf("%s%08d", prefix, middle)) <= keys {
			low = middle
		} else {
			high = middle - 1
		}
	}
	return fmt.Sprintf("%s%08d", prefix, low)
}

func (o *operator) delete(from, end string) error {
	r, err := o.cluster.Client(0).Delete(o.context(), from, clientv3.WithRange(end))
	if err == nil {
		o.keys -= r.Deleted
	}
	return err
}

// compact fails the test if the compaction waits for space, because step 6, a restart, frees an amount that nobody can rely on.
func (o *operator) compact() {
	o.compacted = o.cluster.Revision(0)
	o.quorumctl("--endpoints", o.ClientURL(), "--command-timeout=50s", "compaction", "--physical", fmt.Sprint(o.compacted))
}

// expectKeysIn restarts the member with each program.
func (o *operator) expectKeysIn(programs ...cluster.Program) {
	for _, program := range programs {
		o.Kill()
		o.quorumctl("check", "files", o.Dir)
		o.Use(program)
		o.Restart()
		if o.expectBlobs(o.blobs); o.count("", "\x00") != o.keys {
			o.t.Errorf("%s finds %d keys, want %d", program.Path, o.count("", "\x00"), o.keys)
		}
	}
}
