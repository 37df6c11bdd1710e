package ui

import (
	"context"
	"net/http"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Changes are requests like those of any other client, with the rights of whoever is logged in. Each is for a key as somebody saw it: if it was
// changed since, nothing happens.

// seenKey is a key, and the revision of the value that somebody saw; 0 if there was no such key.
type seenKey struct {
	Key      []byte `json:"key"`
	Revision int64  `json:"revision"`
}

type putRequest struct {
	seenKey
	Value []byte `json:"value"`
}

type revokeRequest struct {
	Lease string `json:"lease"` // as hexLease writes it
}

var (
	errReadOnly = status.Error(codes.PermissionDenied, "The web UI is read-only: the member was started without --ui-writes.")
	errExists   = status.Error(codes.Aborted, "The key already exists. Nothing was written.")
	errChanged  = status.Error(codes.Aborted, "The key was changed after you loaded it. Nothing was written.")
)

// changing answers a request to change something, where the page may.
func changing[Q any](u *UI, change func(ctx context.Context, q Q) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !u.Writes {
			u.Forbidden(r)
			refuse(w, errReadOnly)
			return
		}
		if !receive(w, r, &q, valueLimit) {
			return
		}
		err := change(u.Caller(r), q)
		switch status.Code(err) {
		case codes.OK:
			reply(w, struct{}{})
		case codes.Unavailable, codes.DeadlineExceeded:
			refuse(w, status.Errorf(status.Code(err), "%s. The change may still have been applied: check before you retry.",
				status.Convert(err).Message()))
		default:
			refuse(w, err)
		}
	}
}

func (u *UI) put(ctx context.Context, q putRequest) error {
	// A key that is changed stays with its lease.
	return u.ifUnchanged(ctx, q.seenKey, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
		RequestPut: &pb.PutRequest{Key: q.Key, Value: q.Value, IgnoreLease: q.Revision != 0},
	}})
}

func (u *UI) remove(ctx context.Context, q seenKey) error {
	return u.ifUnchanged(ctx, q, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: q.Key}}})
}

func (u *UI) ifUnchanged(ctx context.Context, seen seenKey, op *pb.RequestOp) error {
	r, err := pb.NewKVClient(u.Calls).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key: seen.Key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: seen.Revision},
		}},
		Success: []*pb.RequestOp{op},
	})
	switch {
	case err != nil || r.GetSucceeded():
		return err
	case seen.Revision == 0:
		return errExists
	}
	return errChanged
}

func (u *UI) revoke(ctx context.Context, q revokeRequest) error {
	id, err := strconv.ParseUint(q.Lease, 16, 64)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	_, err = pb.NewLeaseClient(u.Calls).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(id)})
	return err
}
