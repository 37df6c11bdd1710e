// Package series names the snapshots that `snapshot save --keep-last` collects in a directory or below a prefix, and decides which of them
// are deleted and which one is restored. Both decisions need only a listing, and no secret key:
//
//	20261218T163000Z-cdf818194e3a8c32-r1043-k57.db[.age]   time, cluster ID, revision, number of keys
//
// A history is a run of snapshots with one cluster ID in which the revision does not fall. A new history begins when the cluster is
// reinstalled or restored, so an earlier history may have the only copy of the data.
package series

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// EmptyRevision is the revision of a store that nobody has written to.
const EmptyRevision = 1

// Snapshot is what a name says.
type Snapshot struct {
	Time           time.Time
	ClusterID      uint64
	Revision, Keys int64
	Encrypted      bool
}

// Name returns the name of the file or object.
func (s Snapshot) Name() string {
	name := fmt.Sprintf("%s-r%d-k%d.db", chain.New(s.Time, s.ClusterID).Name, s.Revision, s.Keys)
	if s.Encrypted {
		name += encryption.Suffix
	}
	return name
}

var namePattern = regexp.MustCompile(`^(.+)-r([0-9]+)-k([0-9]+)\.db(\.age)?`)

// parse reads the beginning of a name, which is the same for a snapshot and for its temporary file.
func parse(name string) (s Snapshot, ok bool) {
	match := namePattern.FindStringSubmatch(name)
	if match == nil {
		return s, false
	}
	c, _ := chain.Parse(match[1]) // a part that cannot be parsed gives another name
	s = Snapshot{Time: c.Began, ClusterID: c.ClusterID, Encrypted: match[4] != ""}
	s.Revision, _ = strconv.ParseInt(match[2], 10, 64)
	s.Keys, _ = strconv.ParseInt(match[3], 10, 64)
	return s, s.Name() == match[0]
}

// Series is the snapshots of one destination, oldest first.
type Series []Snapshot

// List returns the series in a store. It ignores all other files.
func List(ctx context.Context, store objstore.Store) (Series, error) {
	all, _, err := list(ctx, store)
	return all, err
}

// list also returns the temporary files of uploads that were killed before a later one succeeded.
func list(ctx context.Context, store objstore.Store) (all Series, abandoned []string, err error) {
	entries, err := store.List(ctx, "")
	var partial []string
	for _, e := range entries {
		switch s, ok := parse(e.Name); {
		case !ok, e.IsDir:
		case e.Name == s.Name():
			all, abandoned, partial = append(all, s), append(abandoned, partial...), nil
		case strings.HasSuffix(e.Name, ".part"):
			partial = append(partial, e.Name)
		}
	}
	return all, abandoned, err
}

// NextTime returns the time for the name of a new snapshot, which sorts last even if the clock was set back.
func (all Series) NextTime(now time.Time) time.Time {
	if len(all) == 0 {
		return now
	}
	return slices.MaxFunc([]time.Time{now, all[len(all)-1].Time.Add(time.Second)}, time.Time.Compare)
}

// fellAt reports whether a cluster had lost revisions when snapshot i was saved.
func (all Series) fellAt(i int) bool {
	return i > 0 && all[i].ClusterID == all[i-1].ClusterID && all[i].Revision < all[i-1].Revision
}

// endsHistory reports whether another history follows snapshot i.
func (all Series) endsHistory(i int) bool {
	return i+1 < len(all) && (all[i+1].ClusterID != all[i].ClusterID || all.fellAt(i+1))
}

// Expired returns the snapshots before the newest keep, except for those that later ones do not supersede: the last of each earlier
// history, and the last with keys of every history. The first snapshot after a fall stays too, or the two histories would look like one
// as soon as the later one had reached the revision of the earlier one.
func (all Series) Expired(keep int) (expired Series) {
	laterKeys := false // in the same history
	for i, s := range slices.Backward(all) {
		isLast := all.endsHistory(i)
		laterKeys = laterKeys && !isLast
		switch {
		case i >= len(all)-keep:
		case isLast && s.Revision > EmptyRevision:
		case s.Keys > 0 && !laterKeys:
		case all.fellAt(i):
		default:
			expired = append(expired, s)
		}
		laterKeys = laterKeys || s.Keys > 0
	}
	slices.Reverse(expired)
	return expired
}

// Rivals returns the snapshots that may have data which the newest one has lost. If there is one, only the user can choose.
func (all Series) Rivals() (rivals Series) {
	newest := all[len(all)-1]
	needsKeys := newest.Keys == 0
	for i, s := range slices.Backward(all[:len(all)-1]) {
		wasLost := all.fellAt(i+1) || all.endsHistory(i) && s.Revision > newest.Revision
		if wasLost || needsKeys && s.Keys > 0 {
			rivals, needsKeys = append(rivals, s), s.Keys == 0
		}
	}
	return rivals
}

// Prune deletes the expired snapshots of a store, and abandoned temporary files.
func Prune(ctx context.Context, store objstore.Store, keep int) error {
	all, names, err := list(ctx, store)
	for _, s := range all.Expired(keep) {
		names = append(names, s.Name())
	}
	for _, name := range names {
		err = errors.Join(err, store.Delete(ctx, name))
	}
	return err
}
