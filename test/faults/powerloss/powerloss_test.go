package powerloss

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/powercut"
)

// The test runs as root, so its suite builds the programs beforehand.
var (
	cuts          = flag.Int("cuts", 20, "the most cuts for each scenario and file system")
	quick         = flag.Bool("quick", false, "run each scenario on one random file system")
	unsynced      = flag.String("unsynced", "", "a server that does not sync its WAL")
	unsyncedFiles = flag.String("unsynced-files", "", "a server that syncs neither copied files nor its configuration")
	arm64         = flag.String("arm64", "", "a server for arm64")
)

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

// scenario is an activity during or after which the power is cut.
type scenario struct {
	members int
	record  func(*rig)
}

var scenarios = map[string]scenario{
	"bootstrap":        {3, bootstrap},
	"writes":           {1, writes},
	"writes-cluster":   {3, writes},
	"segment-reuse":    {1, segmentReuse},
	"defragment":       {1, defragment},
	"install-snapshot": {3, installSnapshot},
	"repeated":         {3, repeatedCuts},
	"arm64":            {3, mixedArchitectures},

	"takeover":          {1, takeover},
	"takeover-cluster":  {3, takeover},
	"takeover-abandon":  {1, abandonedTakeover},
	"takeover-rollback": {1, takeoverRollback},
	"etcd-loses-power":  {1, etcdLosesPower},
	"back-to-etcd":      {1, func(r *rig) { backToEtcd(r, false) }},
	"back-to-etcd-wal":  {1, func(r *rig) { backToEtcd(r, true) }},
	"migrate-from-etcd": {3, migrateFromEtcd},
	"migrate-to-etcd":   {1, migrateToEtcd},

	"join":           {1, join},
	"replace":        {3, replace},
	"remove":         {3, removeMembers},
	"standby":        {3, promoteStandby},
	"pod-volume":     {3, podLosesVolume},
	"pod-restore":    {3, restoreStatefulSet},
	"change-address": {3, changeAddress},
	"upgrade":        {3, upgrade},
	"moved":          {1, movedDirectory},
	"moved-wal":      {1, movedWAL},
	"force":          {1, force},
	"recover":        {3, recoverSurvivor},
	"local-cluster":  {1, localCluster},
	"certificates":   {1, certificates},
	"copied":         {1, copiedRestore},
	"copied-cluster": {3, copiedRestore},

	"rollback":        {3, rollback},
	"compression":     {3, enableCompression},
	"site-failover":   {1, siteFailover},
	"site-switchover": {1, siteSwitchover},
	"reset-password":  {1, resetPassword},
	"edited-config":   {1, editedConfig},
	"enable-tls":      {3, enableTLS},
	"client-tls":      {1, enableClientTLS},
	"renew-revoke":    {3, renewAndRevoke},
	"rotate-ca":       {3, rotateCA},

	"restore":          {1, func(r *rig) { restore(r, "quorumctl") }},
	"restore-etcdutl":  {1, func(r *rig) { restore(r, "etcdutl") }},
	"restore-in-place": {1, func(r *rig) { r.sh("mkdir -m 700 n1/data"); restore(r, "quorumctl") }},
	"point-in-time":    {1, pointInTime},
	"snapshot-save":    {1, snapshotSave},
	"backup":           {1, func(r *rig) { backup(r, false) }},
	"backup-encrypted": {1, func(r *rig) { backup(r, true) }},
}

func requireEnabled(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	powercut.Require(t, "ext4")
	t.Parallel()
}

// program returns the server that a flag names, and skips the test if the flag is not set.
func program(t *testing.T, path string) cluster.Program {
	if path == "" {
		t.Skip("the server for this case was not built; see the package comment")
	}
	return cluster.Program{Name: "quorumkv", Path: path}
}

func previousRelease(t *testing.T) cluster.Program {
	old, err := cluster.Released(cluster.PreviousRelease)
	testkit.Must(t, err)
	return old.Server
}

func TestPowerLoss(t *testing.T) {
	requireEnabled(t)
	var passed atomic.Int64
	t.Cleanup(func() { t.Logf("%d cuts passed in total", passed.Load()) })
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fileSystems := powercut.FileSystems
			if *quick {
				fileSystems = fileSystems[testkit.Rand(t).IntN(len(fileSystems)):][:1]
			}
			for _, fileSystem := range fileSystems {
				t.Run(fileSystem, func(t *testing.T) {
					t.Parallel()
					r := newRig(t, cluster.QuorumKV(t), fileSystem, s.members)
					t.Logf("or: %s=%d make suite NAME=power-loss CUTS=%d CASE='%s/%s'", testkit.SeedEnv, r.seed, *cuts, name, fileSystem)
					s.record(r)
					testkit.Must(t, r.replay(*cuts))
					t.Logf("%d cuts passed; %d torn writes in the WAL", r.passed, r.torn)
					passed.Add(int64(r.passed))
				})
			}
		})
	}
}

func TestControls(t *testing.T) {
	requireEnabled(t)
	onlyInWAL := func(r *rig) {
		r.start()
		r.begin()
		r.put(20)
	}
	ignoredFlushes := func(r *rig) {
		r.disks[0].IgnoreFlushes()
		onlyInWAL(r)
	}
	for name, control := range map[string]struct {
		server string
		record func(*rig)
		want   string
	}{
		"ignored-flushes":        {cluster.QuorumKV(t).Path, ignoredFlushes, "acknowledged writes are lost"},
		"unsynced-wal":           {*unsynced, onlyInWAL, "acknowledged writes are lost"},
		"unsynced-copied":        {*unsyncedFiles, copiedRestore, " is lost"}, // the identity or the state file
		"unsynced-moved":         {*unsyncedFiles, movedDirectory, "identity is lost"},
		"unsynced-local-cluster": {*unsyncedFiles, localCluster, "cluster.json is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, program(t, control.server), "ext4", 1)
			control.record(r)
			err := r.replay(10)
			if !strings.Contains(fmt.Sprint(err), control.want) {
				t.Fatalf("got %v, want a failure with %q", err, control.want)
			}
			t.Logf("failed as it must: %v", err)
		})
	}
}
