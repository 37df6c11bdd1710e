package convert_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/storage/convert"
)

func TestNewest(t *testing.T) {
	for _, c := range []struct {
		name      string
		compacted int64
		changes   []*mvccpb.Event
		revision  int64
		newest    int // changes
	}{
		{name: "empty", revision: 1},
		{name: "one transaction", changes: []*mvccpb.Event{put("a", 2, 2, 1, 0), put("b", 3, 3, 1, 7), deleted("a", 3), put("a", 3, 3, 1, 0)},
			revision: 3, newest: 3},
		{name: "deleted", changes: []*mvccpb.Event{put("a", 2, 2, 1, 0), deleted("a", 3)}, revision: 3, newest: 1},
		{name: "all compacted away", compacted: 9, revision: 9},
		{name: "compacted", compacted: 9, changes: []*mvccpb.Event{put("a", 4, 4, 1, 0), put("b", 9, 9, 1, 0)}, revision: 9, newest: 1},
	} {
		s := fakesnapshot.New(c.changes...)
		if c.compacted > 0 {
			s["meta"]["finishedCompactRev"] = []byte(fakesnapshot.RevisionKey(c.compacted, 0))
		}
		path := filepath.Join(t.TempDir(), "backup.db")
		if err := s.Write(path); err != nil {
			t.Fatal(err)
		}
		revision, newest, err := convert.Newest(path)
		if err != nil || revision != c.revision || len(newest) != c.newest {
			t.Errorf("%s: %d changes at revision %d, %v", c.name, len(newest), revision, err)
			continue
		}
		for i, e := range newest {
			if want := c.changes[len(c.changes)-c.newest+i]; !proto.Equal(e, want) {
				t.Errorf("%s: change %d is %v, want %v", c.name, i, e, want)
			}
		}
	}
}

// TestCheck flips a bit in every block of a file, and cuts it.
func TestCheck(t *testing.T) {
	sound, err := fakesnapshot.New(put("a", 2, 2, 1, 0), put("b", 3, 3, 1, 0)).Encode()
	if err != nil {
		t.Fatal(err)
	}
	refused := func(content []byte, want error) {
		t.Helper()
		if _, err := convert.Check(bytes.NewReader(content), int64(len(content))); !errors.Is(err, want) || !convert.IsContent(err) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	for at := 5 * 512; at < len(sound); at += 512 { // before that, it may be no file of bbolt any more
		rotten := bytes.Clone(sound)
		rotten[at] ^= 1
		refused(rotten, convert.ErrWrongSum)
	}
	refused(sound[:len(sound)-32], convert.ErrNoSum) // as a copied member/snap/db
	refused(sound[:len(sound)-4096], convert.ErrCutOff)
	refused(nil, convert.ErrNoSnapshot)
	refused([]byte("a list of groceries"), convert.ErrNoSnapshot)
}
