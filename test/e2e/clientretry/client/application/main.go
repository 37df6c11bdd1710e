// Command application runs watches, lock waits and elections for package survival, and prints what each of them sees. It also compiles
// with clientv3 3.4, once the import paths are replaced.
//
//	application ACTORS
//
// ACTORS is a JSON list. Each actor starts with one endpoint, and gets all its endpoints on SIGUSR1. SIGUSR2 requests progress
// notifications. A line of output has the word "actor", the actor's name, the Unix time in milliseconds, and an observation.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// sessionTTL outlasts every fault, in seconds.
const sessionTTL = 600

type actor struct {
	Name, Kind, Prefix, Options string
	User, Password              string
	Endpoints                   []string
	Revision                    int64

	client    *clientv3.Client
	ctx       context.Context
	requested atomic.Int64 // progress requests without a response
}

func main() {
	var actors []*actor
	if err := json.Unmarshal([]byte(os.Args[1]), &actors); err != nil {
		log.Fatal(err)
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2)
	for _, a := range actors {
		a.start()
	}
	for s := range signals {
		for _, a := range actors {
			if s == syscall.SIGUSR1 {
				a.client.SetEndpoints(a.Endpoints...)
			} else if a.has("request-progress") {
				a.requested.Add(1)
				go a.client.RequestProgress(a.ctx)
			}
		}
	}
}

func (a *actor) has(option string) bool { return strings.Contains(a.Options, option) }

func (a *actor) print(format string, args ...any) {
	fmt.Println("actor", a.Name, time.Now().UnixMilli(), fmt.Sprintf(format, args...))
}

func (a *actor) start() {
	var err error
	if a.client, err = clientv3.New(clientv3.Config{Endpoints: []string{a.Endpoints[0]}, Username: a.User, Password: a.Password}); err != nil {
		log.Fatal(err)
	}
	if a.ctx = context.Background(); a.has("require-leader") {
		a.ctx = clientv3.WithRequireLeader(a.ctx)
	}
	go func() {
		if err := a.run(); err != nil {
			a.print("end: %v", err)
		} else {
			a.print("end: survived")
		}
	}()
}

func (a *actor) run() error {
	if a.Kind == "watch" {
		return a.watch()
	}
	session, err := concurrency.NewSession(a.client, concurrency.WithTTL(sessionTTL))
	if err != nil {
		return err
	}
	switch a.Kind {
	case "lock":
		return concurrency.NewMutex(session, a.Prefix).Lock(a.ctx)
	case "campaign":
		return concurrency.NewElection(session, a.Prefix).Campaign(a.ctx, a.Name)
	}
	for r := range concurrency.NewElection(session, a.Prefix).Observe(a.ctx) {
		if a.print("leader %s", r.Kvs[0].Value); string(r.Kvs[0].Value) == "last" {
			return nil
		}
	}
	return errors.New("observer lost")
}

// watch prints events until one is for the key "last". An idle watch must also get an event, because its cancellation can arrive later.
func (a *actor) watch() error {
	options := []clientv3.OpOption{clientv3.WithPrefix()}
	for name, option := range map[string]clientv3.OpOption{
		"revision": clientv3.WithRev(a.Revision), "previous": clientv3.WithPrevKV(), "notify-progress": clientv3.WithProgressNotify(),
		"created": clientv3.WithCreatedNotify(), "fragment": clientv3.WithFragment(), "deletes": clientv3.WithFilterPut(),
	} {
		if a.has(name) {
			options = append(options, option)
		}
	}
	var idle clientv3.WatchChan // a plain watch on the same stream
	if a.has("shared") {
		idle = a.client.Watch(a.ctx, "shared/last")
	}
	for responses := a.client.Watch(a.ctx, a.Prefix, options...); responses != nil || idle != nil; {
		select {
		case r, open := <-idle:
			if r.Err() != nil || !open {
				return fmt.Errorf("idle watch closed: %v", r.Err())
			} else if len(r.Events) > 0 {
				idle = nil
			} else if !a.has("request-progress") {
				a.print("unrequested response for the idle watch")
			}
		case r, open := <-responses:
			switch {
			case r.Err() != nil || !open:
				return fmt.Errorf("watch closed: %v", r.Err())
			case r.Created:
				a.print("created")
			case len(r.Events) == 0 && !a.has("notify-progress") && a.requested.Add(-1) < 0:
				a.print("unrequested response")
			}
			for _, e := range r.Events {
				previous := ""
				if e.PrevKv != nil {
					previous = " was " + string(e.PrevKv.Value)
				}
				if a.print("%v %s=%s%s", e.Type, e.Kv.Key, e.Kv.Value, previous); string(e.Kv.Key) == a.Prefix+"/last" {
					responses = nil
					break
				}
			}
		}
	}
	return nil
}
