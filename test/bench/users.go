package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Names of figures of users.
const (
	openRate  = "puts without authentication"
	usersRate = "puts with authentication / without"
)

const benchPassword = "bench"

// usersRow: the same puts with authentication switched off and on, in turns, by an application that may write its own keys.
func usersRow(t *turn) sample {
	const turns = 3
	t.s.fill(t.ctx, t.h, t.size.keys)
	open := t.s.cluster.Client()
	t.mustAdmin(func(ctx context.Context) error {
		for _, name := range []string{"root", "app"} {
			if _, err := open.UserAdd(ctx, name, benchPassword); err != nil {
				return err
			}
			if _, err := open.RoleAdd(ctx, name); err != nil {
				return err
			}
			if _, err := open.UserGrantRole(ctx, name, name); err != nil {
				return err
			}
		}
		_, err := open.RoleGrantPermission(ctx, "app", "0", ":", clientv3.PermissionType(clientv3.PermReadWrite))
		return err
	})
	var without, with float64
	for range turns {
		without += t.measurePuts("")
		t.mustAdmin(func(ctx context.Context) error {
			_, err := open.AuthEnable(ctx)
			return err
		})
		var token string
		t.mustAdmin(func(ctx context.Context) error {
			answer, err := open.Authenticate(ctx, "app", benchPassword)
			if err == nil {
				token = answer.Token
			}
			return err
		})
		with += t.measurePuts(token)
		t.mustAdmin(func(ctx context.Context) error {
			root, err := clientv3.New(clientv3.Config{
				Endpoints: open.Endpoints(), Username: "root", Password: benchPassword, DialTimeout: requestTimeout, TLS: t.s.secure,
			})
			if err != nil {
				return err
			}
			defer root.Close()
			_, err = root.AuthDisable(ctx)
			return err
		})
	}
	return sample{openRate: without / turns, usersRate: with / without}
}

// measurePuts is the rate of puts with a token, or without one.
func (t *turn) measurePuts(token string) float64 {
	for _, c := range t.s.conns {
		c.Authorize(token)
	}
	t.wait(20 * time.Millisecond) // a connection that was just made is not made anew at once
	return t.drive(t.size.clients(changingClients), 0, t.puts)[rate]
}

// mustAdmin makes calls that have to succeed.
func (t *turn) mustAdmin(call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(t.ctx, requestTimeout)
	defer cancel()
	if err := call(ctx); err != nil {
		t.h.Fatalf("users of %s: %v", t.s.name, err)
	}
}
