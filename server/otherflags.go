package server

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport"
)

// Once there is data, the directory says who starts: members may have come, gone and moved since the flags were written. Flags that place
// this member where the cluster has another one, or none, are refused all the same. They are most likely meant for another directory.
// The directory may be out of date, so the other members are asked before a refusal.

// errOtherFlags says that the flags do not fit a member's data directory.
var errOtherFlags = errors.New("the flags do not match this member's data directory")

// owner is the member that a data directory belongs to, and the cluster around it as far as the directory says.
type owner struct {
	cluster, id uint64
	first       []apply.Member // as in the identity
	members     []apply.Member // as of the last change that it has written down
	changed     bool           // there was such a change
	neverRan    bool           // quorumctl made the directory, and no member has started on it
	files       env.FS         // the directory
}

func ownerOf(id wal.Identity, files env.FS) (owner, error) {
	first, err := apply.DecodeMembers(id.Bootstrap)
	if err != nil {
		return owner{}, fmt.Errorf("initial membership in the identity file: %w", err)
	}
	o := owner{cluster: id.ClusterID, id: id.MemberID, first: first, members: first, files: files}
	if list, err := wal.LoadMemberList(files); err == nil { // if not, the node says what is wrong
		if members, err := apply.DecodeMembers(list); err == nil {
			o.members, o.changed = members, true
		}
	}
	names, err := files.List("")
	o.neverRan = !slices.Contains(names, datadir.Peers)
	return o, err
}

// at returns the member with one of these URLs. One that the list has without TLS may have got it since; there is no way back.
func at(ctx context.Context, members []apply.Member, urls []string) (apply.Member, bool) {
	i := peerurl.Index(ctx, members, func(m apply.Member) []string {
		all := slices.Clone(m.PeerURLs)
		for _, recorded := range m.PeerURLs {
			if secure, plain := twin(recorded); plain {
				all = append(all, secure)
			}
		}
		return all
	}, urls)
	if i < 0 {
		return apply.Member{}, false
	}
	return members[i], true
}

func (o owner) urls() []string { return peerURLsOf(o.members, o.id) }

// storedMembers returns the members in the state file, or none if it cannot be read. Unlike the member list, it has their current names.
func (o owner) storedMembers() []apply.Member {
	if o.files == nil {
		return nil
	}
	db, err := backend.OpenReadOnly(o.files, datadir.State)
	if err != nil {
		return nil
	}
	defer db.Close()
	state, _ := apply.Inspect(db) // the node reports a corrupt file
	return state.Members
}

// isAt reports whether the list has this member at one of the URLs.
func (o owner) isAt(ctx context.Context, members []apply.Member, urls []string) bool {
	m, ok := at(ctx, members, urls)
	return ok && m.ID == o.id
}

// restoredAlone reports whether quorumctl made the directory as a single-member cluster, and its membership has not changed since. Only
// quorumctl records the name of a lone first member: newFounding records no names, and a member that joined has peers in that list.
func (o owner) restoredAlone() bool { return len(o.first) == 1 && o.first[0].Name != "" && !o.changed }

// namesOthers reports whether the flags name members besides this one. Without --initial-cluster, that setting has this member alone.
func (c *Config) namesOthers() bool {
	return len(c.Join) > 0 || len(c.InitialCluster) > 1 || c.joins() && len(c.otherPeerURLs()) > 0
}

// flagCheck compares the flags with the data directory of a member that is about to start.
type flagCheck struct {
	owner
	cfg    *Config
	others surveyor
	logger hclog.Logger
}

// run says why the flags must be meant for another directory, nil if they need not be.
func (c flagCheck) run(ctx context.Context) error {
	if len(c.urls()) == 0 {
		return nil // the member was removed, and will hear of that
	}
	if len(c.members) == 1 && c.cfg.namesOthers() {
		if err := c.checkAlone(ctx); err != nil {
			return err
		}
	}
	if err := c.checkAddress(ctx); err != nil {
		return err
	}
	if !c.cfg.joins() && c.cfg.namesOthers() {
		c.warnStrangers(ctx)
	}
	return nil
}

// checkAlone refuses a single-member cluster if the other members in the flags run without it. They may also be gone, or be about to join it,
// as after a restore in Kubernetes.
func (c flagCheck) checkAlone(ctx context.Context) error {
	if c.restoredAlone() && !c.cfg.joins() { // the flags describe the cluster before the restore, which may still run
		return fmt.Errorf("%w: data-dir %s holds a single-member cluster created by quorumctl, but --initial-cluster lists %d members. "+
			"Start it without --initial-cluster; to create directories for several members, "+
			"use `quorumctl snapshot restore --initial-cluster`", errOtherFlags,
			c.cfg.DataDir, len(c.cfg.InitialCluster))
	}
	running, ok := c.others.survey(ctx, nil, func(joining.Cluster) bool { return true })
	if !ok {
		return nil
	}
	advertised := sortedURLs(c.cfg.AdvertisePeerURLs)
	_, expected := at(ctx, running.Members, advertised)
	switch {
	case running.ID == c.cluster && c.isAt(ctx, running.Members, advertised):
		return nil // the list in the directory is out of date, and the peers decide whether they accept it
	case running.ID == c.cluster:
		return c.copyOfRunning()
	case expected || c.neverRan || c.cfg.Replace:
		return fmt.Errorf("%w: %w", errOtherFlags, separateCluster(c.cfg, c.cluster, running.ID))
	}
	// The addresses in the flags may belong to an unrelated cluster by now.
	c.logger.Warn("this member runs as a separate cluster, and does not join the one that its flags name. To join, stop it and delete its data "+
		"directory", "data-dir", c.cfg.DataDir, "cluster-id", hexID(c.cluster), "other-cluster-id", hexID(running.ID))
	return nil
}

// checkAddress refuses flags that put the member at a peer URL which is not its own, unless it has moved there.
func (c flagCheck) checkAddress(ctx context.Context) error {
	urls, confirm := c.claimedURLs(ctx)
	if c.isAt(ctx, c.members, urls) {
		return nil
	}
	if c.isAt(ctx, c.first, urls) { // it has moved since, or its first address counts still
		c.warnMoved(ctx)
		return nil
	}
	_, taken := at(ctx, c.members, urls)
	if len(c.members) > 1 {
		switch member, self := c.others.identify(ctx, c.urls()); {
		case member == c.id:
			return c.copyOfRunning()
		case self && !(taken && confirm): // the flags have another name of its address
			return nil
		}
	}
	if !taken && !confirm {
		c.warnMoved(ctx)
		return nil
	}

	var peers []string
	for _, m := range c.members {
		if m.ID != c.id {
			peers = append(peers, m.PeerURLs...)
		}
	}
	// There is no response if the quorum needs this member, or if authentication is on and the cluster does not list the new URLs.
	running, responded := c.others.survey(ctx, peers, func(r joining.Cluster) bool { return r.ID == c.cluster })
	named := running.Members
	if responded {
		if c.isAt(ctx, running.Members, urls) {
			return nil // `member update` ran while this member was stopped
		}
		_, taken = at(ctx, running.Members, urls)
	} else {
		named = c.storedMembers()
	}
	sameName := slices.ContainsFunc(named, func(m apply.Member) bool { return m.ID == c.id && m.Name == c.cfg.Name })
	if !taken && (!confirm || c.cfg.joins() && sameName) {
		c.warnMoved(ctx)
		return nil
	}
	return c.misplaced(urls, taken, responded || running.Withheld)
}

// claimedURLs returns where the flags put this member, and whether the cluster must confirm a new address. Flags that name no other member
// are the documented way to move one.
func (c flagCheck) claimedURLs(ctx context.Context) (urls []string, confirm bool) {
	advertised := sortedURLs(c.cfg.AdvertisePeerURLs)
	var entry []string
	if i := slices.IndexFunc(c.cfg.InitialCluster, func(m InitialMember) bool { return m.Name == c.cfg.Name }); i >= 0 {
		entry = sortedURLs(c.cfg.InitialCluster[i].PeerURLs)
	}
	switch {
	case !c.cfg.namesOthers():
		return advertised, false
	case c.cfg.joins():
		return advertised, len(c.members) > 1
	case entry == nil, c.isAt(ctx, c.members, entry), c.isAt(ctx, c.first, entry):
		return advertised, false
	}
	return entry, true
}

func (c flagCheck) copyOfRunning() error {
	return fmt.Errorf("%w: data-dir %s is a copy of the directory of member %x at %s, and that member's cluster is running. To add a new "+
		"member, delete the copy and start with --join. To move the member, stop it first", errOtherFlags, c.cfg.DataDir, c.id,
		strings.Join(c.urls(), ","))
}

// misplaced is the refusal of flags that put the member at urls. taken is set if another member has them.
func (c flagCheck) misplaced(urls []string, taken, responded bool) error {
	facts := fmt.Sprintf("data-dir %s belongs to the member at %s, but the flags place %s at %s",
		c.cfg.DataDir, strings.Join(c.urls(), ","),
		c.cfg.Name, strings.Join(urls, ","))
	switch {
	case taken:
		return fmt.Errorf("%w: %s, which is the URL of another member. Start %s with its own directory, never with an empty one",
			raftnode.ErrForeignData,
			facts, c.cfg.Name)
	case responded:
		return fmt.Errorf("%w: %s, where the cluster has no member. If the member has moved there, run %s and start it again. "+
			"If this is a new member on a cloned disk, delete the directory and start with --join. "+
			"Otherwise start it with its own directory", errOtherFlags, facts,
			c.update(urls))
	}
	return fmt.Errorf("%w: %s, and no quorum of the other members confirmed a move. If only this member has moved, "+
		"start it without --initial-cluster and --join, then run %s. If all members have moved, return them to their old addresses, "+
		"or run `quorumctl recover %s --plan` on one and let the others join it. Otherwise start it with its own directory",
		errOtherFlags, facts, c.update(urls),
		c.cfg.DataDir)
}

// update is the command that tells the cluster where the member is.
func (o owner) update(urls []string) string {
	return fmt.Sprintf("`quorumctl member update %x --peer-urls=%s`", o.id, strings.Join(urls, ","))
}

// warnStrangers tells an operator who adds members to --initial-cluster that this does not add them to the cluster.
func (c flagCheck) warnStrangers(ctx context.Context) {
	for _, m := range c.cfg.InitialCluster {
		urls := sortedURLs(m.PeerURLs)
		if m.Name == c.cfg.Name {
			continue // checkAddress has accepted it
		}
		if _, ok := at(ctx, slices.Concat(c.members, c.first), urls); !ok {
			c.logger.Warn("--initial-cluster names a member that the cluster does not have: the flag applies only at bootstrap. To add a member, start it "+
				"with --join", "name", m.Name, "peer-urls", strings.Join(urls, ","))
		}
	}
}

// warnMoved tells an operator that other members, present or future, look for this member at another address than it advertises.
func (c flagCheck) warnMoved(ctx context.Context) {
	own, now := strings.Join(c.urls(), ","), sortedURLs(c.cfg.AdvertisePeerURLs)
	if c.isAt(ctx, c.members, now) {
		return
	}
	samePort := slices.ContainsFunc(c.cfg.ListenPeerURLs, func(u url.URL) bool { return strings.Contains(own+",", ":"+u.Port()+",") })
	switch {
	case c.cfg.advertisesPeerPortZero(): // announcePeerPorts updates the URL
	case samePort && slices.ContainsFunc(now, transport.Near): // the advertised URL is a default
	case len(c.members) == 1:
		c.logger.Warn("the cluster lists this member at a different peer URL, which new members would try to connect to. "+
			"Before you add a member, run "+c.update(now), "peer-url", own, "initial-advertise-peer-urls", strings.Join(now, ","))
	default:
		c.logger.Warn("the cluster lists this member at different peer URLs: listen on those URLs, or update them with "+c.update(now)+
			". The update needs a quorum: if all members have moved, see `quorumctl recover --help`",
			"peer-url", own, "listen-peer-urls", joinURLs(c.cfg.ListenPeerURLs))
	}
}
