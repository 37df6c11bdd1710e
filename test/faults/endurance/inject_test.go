package endurance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// injector causes events.
type injector struct {
	site         *site
	admin        admin
	database     *database // nil without Patroni
	playbookRuns int
}

// begin causes an event. It returns the function that removes the fault, or nil if there is nothing to remove.
func (in *injector) begin(ctx context.Context, e event) (remove func() error, err error) {
	powerOn := func() error { return in.site.powerOn(ctx, e.target) }
	switch e.kind {
	case crash:
		return nil, in.signal(ctx, e.target, "ABRT")
	case kill:
		return nil, in.signal(ctx, e.target, "KILL")
	case reboot:
		return powerOn, in.site.powerOff(ctx, e.target, shutDown)
	case powerCut:
		return powerOn, in.site.powerOff(ctx, e.target, syscall.SIGKILL)
	case partition:
		return in.dropPackets(ctx, e.target, e.kind, "10.0.0.1-10.0.0.3")
	case disconnect:
		return in.dropPackets(ctx, e.target, e.kind, wholeNetwork)
	case hungDisk:
		return freeze(in.site.volumes[e.target]), nil
	case fullDisk:
		return keepFull(ctx, in.site.volumes[e.target]), nil
	case fullBackup:
		return keepFull(ctx, in.site.volumes[backupHost]), nil
	case outage:
		return in.outage(ctx, e.target)
	case moveLeader:
		_, err := in.admin.quorumctl(ctx, "move-leader", string(e.target))
		return nil, err
	case reload:
		return nil, in.reloadProxies(ctx)
	case playbook:
		return nil, in.runPlaybook(ctx)
	case switchover:
		return nil, in.database.switchOver(ctx)
	case quiet:
		return nil, nil
	}
	return nil, fmt.Errorf("unknown kind %q", e.kind)
}

// signal waits for the host's service to have a process, and then for that process to end.
func (in *injector) signal(ctx context.Context, h host, name string) error {
	return await(ctx, func() error {
		return in.site.on(ctx, h, fmt.Sprintf(`pid=$(systemctl show --value --property MainPID %s); [ "$pid" -gt 0 ]
			kill -%s $pid; tail --pid $pid --sleep-interval 0.1 --follow /dev/null`, in.site.units()[h], name))
	})
}

const wholeNetwork = "10.0.0.0/24"

func (in *injector) dropPackets(ctx context.Context, h host, table kind, others string) (remove func() error, err error) {
	remove = func() error { return in.site.on(ctx, h, fmt.Sprint("nft delete table ip ", table)) }
	return remove, in.site.on(ctx, h, fmt.Sprintf(`echo 'table ip %s {
		chain input { type filter hook input priority 0; iifname eth0 ip saddr %[2]s drop; }
		chain output { type filter hook output priority 0; oifname eth0 ip daddr %[2]s drop; }
	}' | nft -f -`, table, others))
}

func freeze(v *hosts.Volume) (remove func() error) {
	v.Freeze()
	return func() error { v.Reset(); return nil }
}

// keepFull also takes the space that becomes free later, as a runaway log file would.
func keepFull(ctx context.Context, v *hosts.Volume) (remove func() error) {
	v.Fill(0)
	ctx, stop := context.WithCancel(ctx)
	var filling sync.WaitGroup
	filling.Go(func() {
		for ; ctx.Err() == nil; testbed.Sleep(ctx, time.Second) {
			v.Fill(0)
		}
	})
	return func() error {
		stop()
		filling.Wait()
		v.Reset()
		return nil
	}
}

func (in *injector) outage(ctx context.Context, first host) (remove func() error, err error) {
	reconnect, err := in.dropPackets(ctx, observed, outage, wholeNetwork)
	for _, h := range restartable {
		err = errors.Join(err, in.site.powerOff(ctx, h, syscall.SIGKILL))
	}
	return func() error {
		const headStart = 4 * time.Second // for which clients reach only the first member
		err := errors.Join(in.site.powerOn(ctx, first), await(ctx, func() error {
			_, err := fetch(first, ":2381/livez")
			return err
		}))
		testbed.Sleep(ctx, headStart)
		return errors.Join(err, reconnect(), in.site.powerOn(ctx, without(restartable, first)[0]))
	}, err
}

// reloadProxies returns when each HAProxy has a new worker.
func (in *injector) reloadProxies(ctx context.Context) error {
	const newestWorker = "pgrep --newest --uid haproxy"
	for _, h := range in.site.apps {
		old, err := in.site.output(ctx, h, newestWorker+"; systemctl reload quorumkv-haproxy")
		if err == nil {
			err = await(ctx, func() error { return in.site.on(ctx, h, "new=$("+newestWorker+"); [ $new != "+old+" ]") })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (in *injector) runPlaybook(ctx context.Context) error {
	in.playbookRuns++
	setting := fmt.Sprint("max-learners: ", 8+in.playbookRuns%2)
	output, err := in.site.output(ctx, workstation, fmt.Sprintf(`runuser --login deployer --command 'mkdir -p host_vars &&
		echo "quorumkv_host_settings: {%s}" | tee host_vars/kv{2,3}.yml && ansible-playbook -i inventory.yml quorumkv.cluster.deploy'`, setting))
	err = errors.Join(err, os.WriteFile(filepath.Join(in.site.logs, fmt.Sprintf("playbook-%d.log", in.playbookRuns)), []byte(output), 0o644))
	for _, h := range restartable {
		err = errors.Join(err, in.site.on(ctx, h, "grep '"+setting+"' /run/quorumkv/config.yaml")) // the unit copies it at each start
	}
	return err
}
