// Package peerstatus is how a leader tells clients which members it does not hear: in the gRPC metadata of the answer to Status. The answer itself
// has no place for that but its errors, which are for what is wrong with the member that answers: tools hold them against the leader.
package peerstatus

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"
)

// key has a value for each silent member, ID:SECONDS, or ID:SECONDS+ if it may have been longer. If there is none it has "none".
const (
	key    = "quorumkv-silent"
	nobody = "none"
	longer = "+"
)

// Member is one that the leader does not hear.
type Member struct {
	ID  uint64
	For time.Duration // in whole seconds
	// Longer is set if it may have been silent for longer than this leader leads.
	Longer bool
}

// Metadata returns what a leader says.
func Metadata(silent []Member) metadata.MD {
	if len(silent) == 0 {
		return metadata.Pairs(key, nobody)
	}
	md := metadata.MD{}
	for _, m := range silent {
		value := fmt.Sprintf("%x:%d", m.ID, m.For/time.Second)
		if m.Longer {
			value += longer
		}
		md.Append(key, value)
	}
	return md
}

// Read is the inverse of [Metadata]. If nothing is said, the member does not lead, or runs a build that says nothing of it.
func Read(md metadata.MD) (silent []Member, said bool, err error) {
	values := md.Get(key)
	if len(values) == 1 && values[0] == nobody {
		return nil, true, nil
	}
	for _, v := range values {
		id, seconds, _ := strings.Cut(v, ":")
		seconds, more := strings.CutSuffix(seconds, longer)
		m := Member{Longer: more}
		if m.ID, err = strconv.ParseUint(id, 16, 64); err != nil {
			return nil, true, fmt.Errorf("silent member %q: %w", v, err)
		}
		s, err := strconv.ParseUint(seconds, 10, 32)
		if err != nil {
			return nil, true, fmt.Errorf("silent member %q: %w", v, err)
		}
		m.For = time.Duration(s) * time.Second
		silent = append(silent, m)
	}
	return silent, len(values) > 0, nil
}
