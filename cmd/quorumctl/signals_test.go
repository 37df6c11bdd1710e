package main

import (
	"bytes"
	"context"
	"os"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
)

// TestLockPassesTerminationOn sends SIGTERM while a command holds a lock: the command hears of it, its exit code counts,
// and the lock is given back after its end. SIGINT is the terminal's to send to both.
func TestLockPassesTerminationOn(t *testing.T) {
	f := fakeserver.Start(t)
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, []string{"PATH=/usr/bin:/bin"})
	signals := make(chan (chan<- os.Signal), 1)
	a.Notify = func(c chan<- os.Signal, _ ...os.Signal) { signals <- c }
	a.Output = &firstWrite{w: &stdout, then: func() { <-signals <- syscall.SIGTERM }}
	code := a.run([]string{"--endpoints", f.Address, "lock", "nightly", "--", "sh", "-c",
		`trap 'echo ends; exit 9' TERM; echo runs; for i in $(seq 500); do sleep 0.01; done`})
	if code != 9 || stdout.String() != "runs\nends\n" {
		t.Errorf("exit code %d, output %q\n%s", code, stdout.String(), stderr.String())
	}
	requests := strings.Join(f.Take(), "\n")
	if deleted, revoked := strings.Index(requests, "DeleteRange"), strings.Index(requests, "LeaseRevoke"); deleted < 0 ||
		revoked < deleted {
		t.Errorf("the lock is not given back:\n%s", requests)
	}
}

// TestMirrorSaysWhereToGoOn sends SIGINT to a mirror while it makes its last change: that change is still made, the mirror
// says from where it can go on, and its exit code is that of a program that died of the signal.
func TestMirrorSaysWhereToGoOn(t *testing.T) {
	signals := make(chan (chan<- os.Signal), 1)
	f := fakeserver.Start(t,
		grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if txn, ok := r.(*pb.TxnRequest); ok && txn.Success[0].GetRequestDeleteRange() != nil {
				(<-signals) <- syscall.SIGINT
			}
			return handle(ctx, r)
		}),
		grpc.StreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return handle(srv, endlessWatch{s})
		}))
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
	a.Notify = func(c chan<- os.Signal, _ ...os.Signal) { signals <- c }
	code := a.run([]string{"--endpoints", f.Address, "make-mirror", f.Address, "--rev", "30"})
	want := "Error: interrupted\nHint: to resume: --rev 43\n"
	if code != 130 || a.EndedBy != syscall.SIGINT || stderr.String() != want {
		t.Errorf("exit code %d, want 130; standard error:\n%swant:\n%s", code, stderr.String(), want)
	}
}

// endlessWatch never ends a watch.
type endlessWatch struct{ grpc.ServerStream }

func (s endlessWatch) SendMsg(m any) error {
	if r, ok := m.(*pb.WatchResponse); ok && r.Canceled {
		<-s.Context().Done()
	}
	return s.ServerStream.SendMsg(m)
}

// TestChecksCleanUp interrupts a check in the middle: it says so, and its keys are gone.
func TestChecksCleanUp(t *testing.T) {
	f := fakeserver.Start(t)
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
	interruptOnOutput(a)
	code := a.run([]string{"check", "datascale", "--load", "xl", "--prefix", "/etcdctl-check-x/", "--endpoints", f.Address})
	if code != exit.Interrupted || !strings.HasPrefix(stderr.String(), "Error: interrupted\n") {
		t.Errorf("exit code %d\n%s%s", code, stdout.String(), stderr.String())
	}
	requests := f.Take()
	if strings.Contains(stderr.String(), "could not be deleted") {
		t.Errorf("the keys are gone, and it says\n%s", stderr.String())
	}
	if last := requests[len(requests)-1]; !strings.HasPrefix(last, `DeleteRange key:"/etcdctl-check-x/"`) {
		t.Errorf("the last request is %s", last)
	}
}

// TestCheckThatCannotCleanUp may not delete its keys when it is interrupted: it does not say that they are gone.
func TestCheckThatCannotCleanUp(t *testing.T) {
	f := fakeserver.Start(t)
	f.Fail("DeleteRange", codes.PermissionDenied, "etcdserver: permission denied")
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
	a.Notify = func(c chan<- os.Signal, _ ...os.Signal) { c <- syscall.SIGINT }
	code := a.run([]string{"check", "perf", "--endpoints", f.Address})
	if code != exit.Interrupted || !strings.Contains(stderr.String(), "its temporary keys could not be deleted") ||
		!strings.Contains(stdout.String(), "FAIL: Cleanup failed during key deletion: ERROR(etcdserver: permission denied)") {
		t.Errorf("exit code %d\n%s%s", code, stdout.String(), stderr.String())
	}
}
