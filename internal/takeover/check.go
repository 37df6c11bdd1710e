package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// Report is the result of [Check]. The takeover would work if no member's report has problems.
type Report struct {
	Facts    []string
	Warnings []string
	Problems []error
	// NeedsPeers is set if the member cannot serve without other members.
	NeedsPeers bool
}

func (r *Report) fact(format string, args ...any) {
	r.Facts = append(r.Facts, fmt.Sprintf(format, args...))
}
func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// add records the errors that are not nil.
func (r *Report) add(errs ...error) {
	r.Problems = append(r.Problems, slices.DeleteFunc(errs, func(err error) bool { return err == nil })...)
}

// A check beside a running etcd can fail because of a write in progress, so it is repeated.
const (
	liveAttempts = 3
	hashAttempts = 8
	liveRetry    = 500 * time.Millisecond
	// hashTimeout allows etcd to read a large database from disk.
	hashTimeout = 5 * time.Minute
)

// Check makes the checks of a takeover on a directory that has etcd's data or an interrupted switch. It changes nothing, and etcd may be
// running. It does not use c.Publish, c.Backend and c.Together.
func Check(ctx context.Context, c Config) (r Report) {
	layout, err := datadir.Inspect(c.Files)
	var p *preparation
	if err == nil {
		p, err = newPreparation(c, layout)
	}
	if err != nil {
		return Report{Problems: []error{err}}
	}
	if layout == datadir.Switching {
		return p.checkSwitching(ctx)
	}
	lock, err := env.LockDatabase(p.path(datadir.EtcdDatabase)) // it fails at once if etcd runs, and an etcd that starts waits for it
	if err == nil {
		_ = lock.Close() // nothing was written
	}
	live := errors.Is(err, env.ErrInUse)
	r, own := p.checkMember(ctx, live)
	for attempt := 1; live && len(r.Problems) > 0 && attempt < liveAttempts && sleep(ctx, liveRetry) == nil; attempt++ {
		r, own = p.checkMember(ctx, live)
	}
	if owner := ownerOf(p.path(datadir.EtcdDatabase)); owner != os.Getuid() {
		r.warn("permissions were checked for user %d, but etcd's database belongs to user %d. Run this check as the service's user", os.Getuid(), owner)
	}
	if own.Offer == nil {
		r.warn("the members and the data were not checked, because etcd's files cannot be read")
		return r
	}
	r.NeedsPeers = len(own.Offer.Voters) > 1 && !c.Force
	p.checkPeers(ctx, &r, own, live)
	return r
}

// checkSwitching checks a directory in which etcd's files, if there are any, have passed their checks and are partly moved.
func (p *preparation) checkSwitching(ctx context.Context) (r Report) {
	r.fact("a start continues the takeover, restore or --force-new-cluster that was begun in this directory")
	if offer, err := load[Offer](p.disk.member(datadir.NewMember), offerFile); err == nil {
		p.checkPeers(ctx, &r, Status{Offer: &offer}, false)
	} else if !errors.Is(err, os.ErrNotExist) {
		r.add(err)
	} else if !exists(p.path(newRootMember+"/"+datadir.Identity)) && !exists(p.path(datadir.NewMember+"/"+datadir.Identity)) {
		r.add(errInterruptedRestore)
	}
	return r
}

// checkMember checks the member's own files, and returns what it would offer.
func (p *preparation) checkMember(ctx context.Context, live bool) (r Report, own Status) {
	r.add(p.checkFiles()...)
	dir, err := p.openEtcd(live)
	if err != nil {
		r.add(err)
		return r, own
	}
	defer dir.Close()
	r.add(p.checkData(dir)...)
	r.add(dir.CheckReplay(ctx.Err)) // any member can become the winner
	r.Warnings = dataWarnings(dir.Summary())
	offer := etcdSource{dir: dir, p: p}.offer()
	if stored, err := load[Offer](p.disk.member(datadir.NewMember), offerFile); err == nil && stored.sameData(offer) {
		offer = stored
	}
	state := "stopped"
	if live {
		state = "running"
	}
	r.fact("etcd is %s, as %s of cluster %x (voters: %d)", state, nameOf(offer.voter(offer.MemberID)), offer.ClusterID, len(offer.Voters))
	r.fact("its WAL is in %s and ends at index %d; the converted data needs up to %d MiB", p.etcdWALPath(), offer.Last.Index, dir.Bytes()>>20+1)
	return r, Status{Offer: &offer, Content: dir.Summary().Content}
}

// checkPeers checks what the member would find at the other voters' peer URLs.
func (p *preparation) checkPeers(ctx context.Context, r *Report, own Status, live bool) {
	offer := *own.Offer
	self := reply{peer: offer.voter(offer.MemberID), Status: own}
	switch {
	case p.Force:
		r.add(p.survey(ctx, forcing, offer.former()))
		return
	case len(offer.Voters) == 1:
		r.add(p.checkAlone(ctx))
		return
	}
	if live {
		self = ask(ctx, p.Prober, self.peer, probeTimeout)
	}
	moved := !slices.ContainsFunc(p.PeerURLs, func(url string) bool { return slices.Contains(self.peer.PeerURLs, url) })
	for _, other := range offer.peers() {
		if moved && other.Name == p.Name && peerurl.Overlap(other.PeerURLs, p.PeerURLs) {
			r.add(fmt.Errorf("%s has the data of %s, but the flags describe %s. Check --data-dir", p.DataDir, nameOf(self.peer), nameOf(other)))
		}
	}
	if moved && !live {
		r.warn("the other members will look for this member at %s, but it advertises %s", self.peer.PeerURLs, p.PeerURLs)
	}
	replies := poll(ctx, p.Prober, offer.peers(), probeTimeout)
	all := append([]reply{self}, replies...)
	for i, peer := range all {
		switch {
		case peer.responded():
		case peer.unidentified() && i > 0:
			r.add(fmt.Errorf("%s. Every voter must reach every other voter's peer URL. Check the peer certificates, CA files and URL schemes "+
				"on both sides", peer))
		case live && (i > 0 || moved): // a member behind NAT may be unable to reach its own URL
			r.add(fmt.Errorf("%s. Every voter must reach every other voter's peer URL, although etcd works without that. Start the member, "+
				"open its peer port, correct its URL with `etcdctl member update`, or remove the member", peer))
		default:
			r.warn("%s. The takeover waits until all voters reach each other", peer)
		}
	}
	_, err := findDecision(offer, replies)
	r.add(err)
	if offers, err := collectOffers(offer, replies); err == nil {
		r.add(checkOffers(offer, offers))
	}
	if running := slices.DeleteFunc(slices.Clone(all), func(r reply) bool { return !r.etcd }); len(running) > 1 {
		if all, err = p.hashEtcd(ctx, running); err != nil {
			r.add(err)
			return
		}
	}
	r.compareKeys(all, len(offer.Voters))
}

// compareKeys counts a member as compared only if another member has a hash at one of its revisions.
func (r *Report) compareKeys(replies []reply, voters int) {
	hashed := slices.DeleteFunc(replies, func(r reply) bool { return r.Content == nil })
	compared := 0
	for i, a := range hashed {
		others := slices.Concat(hashed[:i], hashed[i+1:])
		if slices.ContainsFunc(others, func(b reply) bool { return shareRevision(a.Content, b.Content) }) {
			compared++
		}
	}
	switch err := checkContent(hashed); {
	case err != nil:
		r.add(err)
	case compared > 0:
		r.fact("the keys of %d of %d voters were compared, and match", compared, voters)
	case len(hashed) > 1:
		r.warn("the members' keys were not compared, because their revisions are too far apart")
	default:
		r.warn("the members' keys were not compared, because the other members are not running")
	}
}

func shareRevision(a, b *etcddir.Content) bool {
	for revision := range a.Hashes {
		if _, shared := b.Hashes[revision]; shared {
			return true
		}
	}
	return false
}

// hashEtcd sets the content of running etcd members to their hashes at one revision. It uses the peer port, which needs no password.
func (p *preparation) hashEtcd(ctx context.Context, members []reply) ([]reply, error) {
	var states []string
	var revision int64 // 0 asks for each member's current revision
	for range hashAttempts {
		var newest, compacted int64
		aligned := true
		states = nil
		for i, m := range members {
			hash, err := p.askHash(ctx, m.peer.PeerURLs, revision)
			if err != nil {
				aligned, states = false, append(states, fmt.Sprintf("%s: %v", nameOf(m.peer), err))
				continue
			}
			at := cmp.Or(revision, hash.GetHeader().GetRevision())
			aligned = aligned && (i == 0 || at == newest && hash.GetCompactRevision() == compacted)
			newest, compacted = max(newest, at), hash.GetCompactRevision()
			members[i].Content = &etcddir.Content{Revision: at, Hashes: map[int64]uint64{at: uint64(hash.GetHash())}}
			states = append(states, fmt.Sprintf("%s is at revision %d and compacted at %d", nameOf(m.peer), hash.GetHeader().GetRevision(), compacted))
		}
		if aligned {
			return members, nil
		}
		if err := sleep(ctx, liveRetry); err != nil {
			return nil, err
		}
		// All members should reach the newest revision. If they have not, or a compaction has interfered, begin again.
		if revision != 0 {
			newest = 0
		}
		revision = newest
	}
	return nil, fmt.Errorf("etcd's members have diverged or lag, so their hashes cannot be compared (%s). If a member does not catch up, "+
		"save a snapshot of each member, and replace that member with etcd", strings.Join(states, "; "))
}

func (p *preparation) askHash(ctx context.Context, urls []string, revision int64) (hash *pb.HashKVResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	for _, url := range urls {
		var body []byte
		if body, err = p.AskEtcd(ctx, url, "/members/hashkv", fmt.Appendf(nil, `{"revision":%d}`, revision)); err == nil {
			hash = new(pb.HashKVResponse)
			return hash, json.Unmarshal(body, hash)
		}
	}
	return nil, err
}
