package workload

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Failure is a request of the load that returned an error.
type Failure struct {
	Request      string
	Began, Ended time.Time
	Err          error
}

func (f Failure) String() string {
	return fmt.Sprintf("%s began at %s and failed after %v: %v",
		f.Request, f.Began.Format("15:04:05.000"), f.Ended.Sub(f.Began).Round(time.Millisecond), f.Err)
}

// failures is an append-only list that is safe for concurrent use.
type failures struct {
	mu  sync.Mutex
	all []Failure
}

func (f *failures) add(request string, began time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = append(f.all, Failure{Request: request, Began: began, Ended: time.Now(), Err: err})
}

func (f *failures) list() []Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.all)
}
