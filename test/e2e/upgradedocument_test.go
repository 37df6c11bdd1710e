package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestUpgradeDocument types the commands of docs/upgrades.md, "Rolling upgrade", on a cluster under load.
func TestUpgradeDocument(t *testing.T) {
	t.Parallel()
	prepare, upgradeMember := upgradeCommands(t)
	old := previousRelease(t)
	c := cluster.New(t, cluster.Config{Program: old.Server})
	hosts := startHosts(t, c, old)
	_, seed := newRand(t)
	load := startLoad(t, c, 1, 1, seed)
	awaitAcks(t, load, 20)

	var status string
	for _, h := range hosts {
		status = h.typeCommands(prepare)
	}
	leader := slices.IndexFunc(hosts, func(h *memberHost) bool {
		return regexp.MustCompile(`(?m)^` + h.Name + ` +leader `).MatchString(status)
	})
	if leader < 0 {
		t.Fatalf("the status names no leader:\n%s", status)
	}
	for _, h := range slices.Concat(hosts[leader+1:], hosts[:leader+1]) {
		h.typeCommands(upgradeMember)
		awaitAcks(t, load, 20)
		h.wantRestarts(1)
		h.typeCommands(fmt.Sprintf("cmp quorumkv /proc/%d/exe", h.PID()))
	}
	settle(t, c, load)
	hosts[0].typeCommands("until quorumctl status | grep 'The cluster is healthy'; do sleep 1; done")
}

// TestRollingRestartOnFullQuota: the procedure must not wait for the health that it is meant to restore.
func TestRollingRestartOnFullQuota(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	_, restart := upgradeCommands(t)
	c := cluster.New(t, cluster.Config{Flags: []string{"--quota-backend-bytes=1000000"}})
	hosts := startHosts(t, c, currentPrograms(t))
	put := func(member int) error {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()
		_, err := c.Client(member).Put(ctx, "k", strings.Repeat("v", 20_000))
		return err
	}
	for member := range hosts { // a member reports NOSPACE once it has rejected a put
		testkit.Eventually(t, "the quota is full", func() bool { return errors.Is(put(member), rpctypes.ErrNoSpace) })
		awaitOutput(t, c.Endpoints(member), "endpoint health", 1, "NOSPACE")
	}

	for _, h := range hosts {
		h.Set("--quota-backend-bytes=10000000")
		h.typeCommands(restart)
	}
	awaitOutput(t, c.Endpoints(), "endpoint health --cluster", 0, "is healthy")
	testkit.Eventually(t, "a put succeeds", func() bool { return put(0) == nil })
}

// TestRollingRestartGivesUp: if the check cannot pass, the commands fail and leave the member running.
func TestRollingRestartGivesUp(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	_, restart := upgradeCommands(t)
	h := startHosts(t, cluster.New(t, cluster.Config{Nodes: 1}), currentPrograms(t))[0]

	if code, output := h.run(strings.ReplaceAll(restart, "NAME", "misspelled")); code != 1 || strings.Count(output, "matches 0 members") != 1 {
		t.Errorf("with a misspelled name: exit code %d:\n%s", code, output)
	}
	const timedOut = 124
	if code, output := h.run(strings.ReplaceAll(restart, "timeout 300", "timeout 2")); code != timedOut {
		t.Errorf("with a single voter: exit code %d:\n%s", code, output)
	}
	h.wantRestarts(0)

	_, withoutCheck, _ := strings.Cut(strings.TrimSpace(restart), "\n")
	h.typeCommands(withoutCheck)
	h.wantRestarts(1)
}

// upgradeCommands returns the commands that every host runs first, and the commands that upgrade one member.
func upgradeCommands(t *testing.T) (prepare, upgradeMember string) {
	blocks := testkit.ShellBlocks(t, "../../docs/upgrades.md", "Rolling upgrade")
	return blocks[0], strings.Join(blocks[1:], "")
}
