package etcddir

import (
	"errors"
	"fmt"
)

// The reasons for a refusal. The error that matches one of them ends with advice on a line of its own.
var (
	// ErrCorrupt means that a file is corrupt or missing.
	ErrCorrupt = errors.New("etcd's data is corrupt")
	// ErrVersion means that the files were written by an unsupported version of etcd.
	ErrVersion = errors.New("unsupported etcd version")
	// ErrMembership means that the cluster's membership does not allow a takeover.
	ErrMembership = errors.New("etcd's membership does not allow a takeover")
	// ErrReplay means that the WAL cannot be replayed with the certainty that every entry has the outcome that it had in etcd.
	ErrReplay = errors.New("etcd's WAL cannot be replayed safely")
	// ErrV2Keys means that a takeover would lose the keys that clients have stored through etcd's v2 API.
	ErrV2Keys = errors.New("etcd has keys in its v2 store, which QuorumKV does not support")
)

const (
	adviceCorrupt = "If the other members are healthy, start etcd on them, replace this member, and then repeat the takeover. " +
		"Otherwise restore a snapshot with `etcdutl snapshot restore`."
	// etcd 3.4 saves its consistent index only when a key changes.
	adviceDrain   = "stop all clients, write any key, stop etcd, and start QuorumKV again."
	adviceRestart = "Start etcd on all members, " + adviceDrain
)

type refusal struct {
	reason         error
	detail, advice string
}

func (r refusal) Error() string { return fmt.Sprintf("%v: %s\n%s", r.reason, r.detail, r.advice) }
func (r refusal) Unwrap() error { return r.reason }

func refuse(reason error, advice, format string, args ...any) error {
	return refusal{reason, fmt.Sprintf(format, args...), advice}
}

func corrupt(format string, args ...any) error {
	return refuse(ErrCorrupt, adviceCorrupt, format, args...)
}
