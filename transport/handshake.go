package transport

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// protocolVersion names the meaning of the messages as a whole. A change that an older member would misread raises it.
const protocolVersion = "3"

// Metadata keys of the handshake; the values are described in the package comment.
const (
	keyProtocol    = "quorumkv-protocol"
	keyCluster     = "quorumkv-cluster"
	keyFrom        = "quorumkv-from"
	keyTo          = "quorumkv-to"
	keyIncarnation = "quorumkv-incarnation"
	keyBoot        = "quorumkv-boot"
	keyLog         = "quorumkv-log"
	keyClass       = "quorumkv-class"
	keyURLs        = "quorumkv-urls"
	keyLevel       = "quorumkv-level"
	keyRelease     = "quorumkv-release"

	// keyRefusal comes with a permanent refusal that is a peerpb.Removed or ErrSuperseded.
	keyRefusal        = "quorumkv-refusal"
	refusedRemoved    = "removed"
	refusedSuperseded = "superseded"
)

// disowned is the code of a refusal that is meant for good: it was not the call that was wrong, but who called. It is one
// that gRPC and proxies never make up themselves.
const disowned = codes.DataLoss

func isPermanent(refusal error) bool { return status.Code(refusal) == disowned }

// hello is what the opening metadata of a stream says.
type hello struct {
	cluster, from, to uint64
	class             class
	run               peerpb.Hello
	urls              []address // where the sender says that it can be reached
	announced         bool      // the sender has announced its release

	lists  uint64  // Transport.lists before the node was asked about the sender
	caller *Caller // the same handshake, for Config.Conflicts
}

func (h hello) metadata() metadata.MD {
	return metadata.Join(metadata.Pairs(
		keyProtocol, protocolVersion,
		keyCluster, label(h.cluster),
		keyFrom, label(h.from),
		keyTo, label(h.to),
		keyClass, h.class.String(),
	), runMetadata(h.run, h.urls))
}

// runMetadata is how a run of a member says which one it is and where, on both sides of the handshake.
func runMetadata(r peerpb.Hello, urls []address) metadata.MD {
	last := "repairing"
	if !r.Repairing {
		last = label(r.Last)
	}
	runs := label(r.Epoch)
	for _, nonce := range r.Runs {
		runs += " " + label(nonce)
	}
	md := metadata.Pairs(
		keyIncarnation, hex.EncodeToString(r.Incarnation[:]),
		keyBoot, runs,
		keyLog, label(r.Term)+" "+last,
		keyLevel, strconv.Itoa(r.Level),
		keyRelease, buildinfo.Release,
	)
	if len(urls) > 0 {
		md.Set(keyURLs, joinURLs(urls))
	}
	return md
}

func parseHello(md metadata.MD) (h hello, err error) {
	if v := first(md, keyProtocol); v != protocolVersion {
		return h, fmt.Errorf("protocol version differs: the sender uses %q, this member %q", v, protocolVersion)
	}
	for _, id := range []struct {
		key string
		to  *uint64
	}{{keyCluster, &h.cluster}, {keyFrom, &h.from}, {keyTo, &h.to}} {
		if *id.to, err = strconv.ParseUint(first(md, id.key), 16, 64); err != nil || *id.to == 0 {
			return h, fmt.Errorf("handshake field %s is %q, want an id in hex", id.key, first(md, id.key))
		}
	}
	if h.run, h.urls, err = parseRun(md); err != nil {
		return h, err
	}
	var ok bool
	if h.class, ok = parseClass(first(md, keyClass)); !ok {
		return h, fmt.Errorf("handshake field %s is %q, which this member does not know", keyClass, first(md, keyClass))
	}
	return h, nil
}

func parseIncarnation(md metadata.MD) (inc [16]byte, err error) {
	text := first(md, keyIncarnation)
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(inc) {
		return inc, fmt.Errorf("handshake field %s is %q, want %d hex digits", keyIncarnation, text, 2*len(inc))
	}
	return [16]byte(b), nil
}

// parseRun is the inverse of runMetadata.
func parseRun(md metadata.MD) (r peerpb.Hello, urls []address, err error) {
	if r.Incarnation, err = parseIncarnation(md); err != nil {
		return r, nil, err
	}
	runs, err := parseNumbers(first(md, keyBoot))
	if err != nil || len(runs) < 2 || runs[0] == 0 {
		return r, nil, fmt.Errorf("handshake field %s is %q, want two or more numbers in hex, the first not 0", keyBoot, first(md, keyBoot))
	}
	r.Epoch, r.Runs, r.Nonce = runs[0], runs[1:], runs[len(runs)-1]
	text, repairing := strings.CutSuffix(first(md, keyLog), " repairing")
	if r.Repairing = repairing; repairing {
		text += " 0"
	}
	log, err := parseNumbers(text)
	if err != nil || len(log) != 2 {
		return r, nil, fmt.Errorf(`handshake field %s is %q, want a term in hex and an index in hex or "repairing"`, keyLog, first(md, keyLog))
	}
	r.Term, r.Last = log[0], log[1]
	if level := first(md, keyLevel); level != "" { // a member without levels must get the refusal for its release, or the fence
		n, err := strconv.ParseUint(level, 10, 31)
		if err != nil {
			return r, nil, fmt.Errorf("handshake field %s is %q, want a number", keyLevel, level)
		}
		r.Level = int(n)
	}
	if urls, err = parseURLs(first(md, keyURLs)); err != nil {
		return r, nil, fmt.Errorf("handshake field %s: %w", keyURLs, err)
	}
	return r, urls, nil
}

func parseNumbers(text string) (numbers []uint64, err error) {
	for _, part := range strings.Split(text, " ") {
		n, err := strconv.ParseUint(part, 16, 64)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}

func first(md metadata.MD, key string) string {
	if values := md.Get(key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// accept decides over an incoming stream. The error, if any, is the status that the sender gets.
func (t *Transport) accept(in grpc.ServerStream) (hello, error) {
	ctx := in.Context()
	md, _ := metadata.FromIncomingContext(ctx)
	h, err := parseHello(md)
	if err == nil && slices.Contains(t.cfg.Supersedes, h.cluster) {
		in.SetTrailer(metadata.Pairs(keyRefusal, refusedSuperseded))
		return h, verdict(ErrSuperseded)
	}
	if err == nil {
		h.caller, h.announced = callerOf(h, md), announcesRelease(md)
		t.reportCaller(h.caller)
		err = t.check(h)
	}
	if err != nil {
		return h, status.Error(codes.FailedPrecondition, reasonOf(err))
	}
	h.urls, h.lists = t.usable(h.urls, callerNear(ctx)), t.lists.Load()
	err = t.cfg.Admit(ctx, h.from, h.run)
	if errors.As(err, new(peerpb.Removed)) {
		in.SetTrailer(metadata.Pairs(keyRefusal, refusedRemoved))
	}
	return h, verdict(err)
}

// verdict is the status for what Config.Admit says.
func verdict(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(peerpb.Refusal)):
		return status.Error(disowned, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}

// refusalOf is what the peer's Config.Admit said, from the end of a refused stream.
func refusalOf(err error, trailer metadata.MD) error {
	switch first(trailer, keyRefusal) {
	case refusedRemoved:
		return peerpb.Removed(reasonOf(err))
	case refusedSuperseded:
		return ErrSuperseded
	}
	return peerpb.Refusal(reasonOf(err))
}

func (t *Transport) check(h hello) error {
	switch {
	case h.cluster != t.cfg.ClusterID:
		return fmt.Errorf(clusterMismatch, h.cluster, t.cfg.ClusterID)
	case h.to != t.cfg.MemberID:
		return fmt.Errorf("wrong member: the sender wants %x, this is %x", h.to, t.cfg.MemberID)
	case h.from == t.cfg.MemberID:
		return fmt.Errorf("the sender has this member's own id %x", h.from)
	}
	return cmp.Or(t.knownRefusal(h), t.checkLevel(h.from, h.run.Level))
}
