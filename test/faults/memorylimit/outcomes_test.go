package memorylimit

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// expectation says how the requests of a case must end. None may fail in another way than by a refusal.
type expectation int

const (
	onlyResults    expectation = iota // each request fits on its own, and so does the queue in which they wait
	resultsOrQuota                    // as onlyResults, but a fast machine may fill the storage quota between two compactions
	someResults                       // the member may shed load, but each request fits on its own
	resultOrLimit                     // whether a request fits depends on the member's limits
	onlyRefusals                      // no request can ever fit
)

// outcomes counts how requests ended. It is safe from any goroutine.
type outcomes struct {
	mu                          sync.Mutex
	results, refusals, failures int
	refusal, failure            error // the first of each
	limitRefusal                error // the first refusal for another reason than the storage quota
}

// isRefusal reports whether the server rejected a request at a limit. A timeout or a lost connection is no refusal.
func isRefusal(err error) bool {
	overloaded := strings.HasPrefix(status.Convert(err).Message(), rpctypes.ErrTooManyRequests.Error())
	return overloaded || status.Code(err) == codes.ResourceExhausted || errors.Is(err, rpctypes.ErrGRPCRequestTooLarge)
}

// isServerTimeout reports whether the server's request timeout has passed, for whichever reason.
func isServerTimeout(err error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), rpctypes.ErrTimeout.Error())
}

func (o *outcomes) record(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		o.results++
	case isRefusal(err):
		if o.refusals++; o.refusal == nil {
			o.refusal = err
		}
		if o.limitRefusal == nil && !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
			o.limitRefusal = err
		}
	default:
		if o.failures++; o.failure == nil {
			o.failure = err
		}
	}
}

func (o *outcomes) check(want expectation) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.failures > 0:
		return fmt.Errorf("a request ended with neither a result nor a refusal: %w", o.failure)
	case o.results+o.refusals == 0:
		return errors.New("no request was sent")
	case want == onlyResults && o.refusals > 0:
		return fmt.Errorf("a request was refused, although it could wait: %w", o.refusal)
	case want == resultsOrQuota && o.limitRefusal != nil:
		return fmt.Errorf("a request was refused, although it could wait: %w", o.limitRefusal)
	case (want == someResults || want == resultsOrQuota) && o.results == 0:
		return fmt.Errorf("every request was refused, although one fits into memory: %w", o.refusal)
	case want == onlyRefusals && o.results > 0:
		return errors.New("a request that cannot fit into memory was not refused")
	}
	return nil
}

func (o *outcomes) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	text := fmt.Sprintf("%d succeeded", o.results)
	if o.refusals > 0 {
		text += fmt.Sprintf(", %d refused (%q)", o.refusals, status.Convert(o.refusal).Message())
	}
	if o.failures > 0 {
		text += fmt.Sprintf(", %d failed", o.failures)
	}
	return text
}

func TestOutcomes(t *testing.T) {
	refused, full, timedOut := rpctypes.ErrGRPCRequestTooManyRequests, rpctypes.ErrGRPCNoSpace, rpctypes.ErrGRPCTimeout
	for _, tc := range []struct {
		ends   []error
		want   expectation
		passes bool
	}{
		{[]error{nil}, onlyResults, true},
		{[]error{nil, refused}, onlyResults, false},
		{[]error{nil, full}, onlyResults, false},
		{[]error{nil, full}, resultsOrQuota, true},
		{[]error{nil, full, refused}, resultsOrQuota, false},
		{[]error{full}, resultsOrQuota, false},
		{[]error{nil, refused}, someResults, true},
		{[]error{refused}, someResults, false},
		{[]error{refused}, resultOrLimit, true},
		{[]error{nil, timedOut}, resultOrLimit, false},
		{nil, resultOrLimit, false},
		{[]error{refused}, onlyRefusals, true},
		{[]error{refused, nil}, onlyRefusals, false},
	} {
		var o outcomes
		for _, err := range tc.ends {
			o.record(err)
		}
		if err := o.check(tc.want); (err == nil) != tc.passes {
			t.Errorf("%v with expectation %d: %v", tc.ends, tc.want, err)
		}
	}
}
