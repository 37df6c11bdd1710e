package endurance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const patroniConfig = `
scope: staging
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd3:
  hosts: 127.0.0.1:23790,127.0.0.1:23791,127.0.0.1:23792
  use_proxies: true
  protocol: https
  cacert: /etc/patroni/ca.crt
  cert: /etc/patroni/client-app.crt
  key: /etc/patroni/client-app.key
watchdog: {mode: "off"}
bootstrap:
  dcs: {loop_wait: 2, retry_timeout: %.0[4]f, ttl: 45}
  pg_hba: ["host replication all 10.0.0.0/24 trust", "host all all 10.0.0.0/24 trust"]
postgresql:
  listen: "%[2]s:5432"
  connect_address: "%[2]s:5432"
  data_dir: /var/lib/postgresql/staging
  bin_dir: %[3]s
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: /tmp}
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: unused}}
`

// database is PostgreSQL under Patroni on the application hosts, with a client that inserts rows.
type database struct {
	site     *site
	programs string

	mu        sync.Mutex
	committed []row
}

// requirePatroni returns the directory of PostgreSQL's programs.
func requirePatroni(t *testing.T) string {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if _, err := exec.LookPath("patroni"); err != nil || len(servers) == 0 {
		t.Fatal("install patroni, python3-etcd and postgresql")
	}
	return filepath.Dir(servers[0])
}

func startDatabase(ctx context.Context, t *testing.T, s *site, a admin) *database {
	d := &database{site: s, programs: requirePatroni(t)}
	for _, h := range s.apps {
		dir := s.file(h, "etc/patroni")
		config := fmt.Appendf(nil, patroniConfig, h, addresses[h], d.programs, patroniTimeout.Seconds())
		testkit.Must(t, os.WriteFile(dir+"/config.yml", config, 0o644))
		_, err := execute(ctx, "install", "--owner=postgres", a.tlsDir+"ca.crt", a.tlsDir+"client-app.crt", a.tlsDir+"client-app.key", dir)
		testkit.Must(t, err)
		testkit.Must(t, s.on(ctx, h, "systemctl unmask patroni; systemctl start patroni"))
	}
	testkit.Must(t, await(ctx, func() (err error) {
		for _, h := range s.apps {
			if _, err = d.query(ctx, h, "CREATE TABLE IF NOT EXISTS entries (id text PRIMARY KEY)"); err == nil {
				break
			}
		}
		return err
	}))
	return d
}

func (d *database) query(ctx context.Context, h host, sql string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return execute(ctx, d.programs+"/psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--username=postgres",
		"--host", addresses[h], "--command", sql)
}

// insertRows offers rows to both nodes until ctx ends, so that a second primary would get some too.
func (d *database) insertRows(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		h := d.site.apps[n%2]
		if started, err := d.query(ctx, h, fmt.Sprintf("INSERT INTO entries VALUES ('%d') RETURNING pg_postmaster_start_time()", n)); err == nil {
			d.mu.Lock()
			d.committed = append(d.committed, row{fmt.Sprint(n), primary{h, started}, time.Now()})
			d.mu.Unlock()
		}
		testbed.Sleep(ctx, 500*time.Millisecond)
	}
}

func (d *database) rows() []row {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.committed)
}

// newest returns the zero row before the first commit.
func (d *database) newest() (r row) {
	if rows := d.rows(); len(rows) > 0 {
		r = rows[len(rows)-1]
	}
	return r
}

// healthy checks that the primary has committed a row since that time, and that the replica has it.
func (d *database) healthy(ctx context.Context, since time.Time) error {
	r := d.newest()
	if r.at.Before(since) {
		return errors.New("PostgreSQL commits no rows")
	}
	replica := without(d.site.apps, r.by.host)[0]
	_, primaryErr := fetch(r.by.host, ":8008/primary")
	_, replicaErr := fetch(replica, ":8008/replica")
	found, err := d.query(ctx, replica, "SELECT id FROM entries WHERE id = '"+r.id+"'")
	if err == nil && found != r.id {
		err = fmt.Errorf("the replica %s lacks the newest row", replica)
	}
	return errors.Join(primaryErr, replicaErr, err)
}

// switchOver repeats the request if a fault of a member makes it fail, as an operator would.
func (d *database) switchOver(ctx context.Context) error {
	from := d.newest().by.host
	to := without(d.site.apps, from)[0]
	err := await(ctx, func() error {
		output, requestErr := d.site.output(ctx, from,
			fmt.Sprint("patronictl -c /etc/patroni/config.yml switchover --force --leader ", from, " --candidate ", to))
		if _, err := fetch(to, ":8008/primary"); err != nil {
			return errors.Join(fmt.Errorf("patronictl: %s", output), requestErr, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	promoted := time.Now()
	return await(ctx, func() error { return d.healthy(ctx, promoted) })
}

func (d *database) judge(ctx context.Context, writes []write, events timeline) error {
	rows := d.rows()
	ids, err := d.query(ctx, d.newest().by.host, "SELECT id FROM entries")
	if err == nil {
		err = judgeRows(rows, strings.Fields(ids))
	}
	return errors.Join(err, judgePrimary(rows, writes, events))
}
