package objstore

import (
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// inProcess passes requests to a handler without a connection, so that a test can use virtual time.
type inProcess http.HandlerFunc

func (h inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

// TestOutage fails all requests for a while, from the third on, with the real pauses in virtual time.
func TestOutage(t *testing.T) {
	slowDown := func(w http.ResponseWriter) { respondError(w, http.StatusServiceUnavailable, "SlowDown") }
	badGateway := func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) }
	multipart := func(t *testing.T, s Store) error { return Put(t.Context(), s, "a", []byte(alphabet)) }
	small := func(t *testing.T, s Store) (err error) {
		for i := 0; i < 5 && err == nil; i++ {
			err = Put(t.Context(), s, "a", nil)
		}
		return err
	}
	const forever = time.Hour
	for name, c := range map[string]struct {
		transfer    func(*testing.T, Store) error
		patient     bool
		maxAttempts string
		first       int32
		fail        func(http.ResponseWriter)
		outage      time.Duration
		givesUp     time.Duration // after about this time; 0 if the transfer succeeds
	}{
		"multipart upload":        {multipart, false, "", 3, slowDown, 4 * time.Minute, 0},
		"series of objects":       {small, true, "", 3, badGateway, 4 * time.Minute, 0},
		"throttled from start":    {small, true, "", 1, slowDown, time.Minute, 0},
		"no end":                  {multipart, true, "", 3, slowDown, forever, RetryTimeout},
		"never reached":           {multipart, true, "", 1, badGateway, forever, 3 * time.Second},
		"caller repeats requests": {small, false, "", 3, slowDown, forever, 3 * time.Second},
		"AWS_MAX_ATTEMPTS":        {small, true, "7", 3, slowDown, forever, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			env := mockEnv(t, nil).withKey().with("AWS_MAX_ATTEMPTS", c.maxAttempts)
			synctest.Test(t, func(t *testing.T) {
				var requests, uploads, reports atomic.Int32
				s, err := OpenBucket("s3://bucket", Options{Getenv: env.get, Patient: c.patient, Retrying: func(error) { reports.Add(1) }})
				must(t, err)
				start, m := time.Now(), &uploadMock{t: t}
				s.(*bucket).minPartSize = 10
				s.(*bucket).transport.base = inProcess(func(w http.ResponseWriter, r *http.Request) {
					if requests.Add(1) >= c.first && time.Since(start) < c.outage {
						c.fail(w)
						return
					}
					if strings.Contains(r.URL.RawQuery, "uploads") {
						uploads.Add(1)
					}
					m.serve(w, r)
				})
				err = c.transfer(t, s)
				took := time.Since(start)
				if c.givesUp == 0 {
					if err != nil || took < c.outage || uploads.Load() > 1 || reports.Load() != 1 {
						t.Errorf("%v after %v, with %d multipart uploads and %d reports", err, took, uploads.Load(), reports.Load())
					}
					return
				}
				if wantError(t, err, ErrUnreachable, "responded with"); took < c.givesUp || took > c.givesUp+15*time.Second {
					t.Errorf("gave up after %v, want %v", took, c.givesUp)
				}
			})
		})
	}
}

func TestThrottledDownloadResumes(t *testing.T) {
	var requests atomic.Int32
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if n := requests.Add(1); n == 1 || n > maxAttempts+3 {
			serveAlphabet(w, r, "1", 20)
		}
		respondError(w, http.StatusServiceUnavailable, "SlowDown")
	})
	s.options.Patient, s.retries.timeout = true, RetryTimeout
	if got, err := read(t, s, "a"); got != alphabet || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestFailuresDuringAnUpload gives a series of responses to the first part, or to CompleteMultipartUpload.
func TestFailuresDuringAnUpload(t *testing.T) {
	const part, complete, emptyOK = "partNumber=1", "uploadId", "200"
	for name, c := range map[string]struct {
		query    string
		codes    []string
		succeeds bool
	}{
		"throttled, then expired": {part, []string{"SlowDown", "SlowDown", "SlowDown", "ExpiredToken"}, true},
		"unknown error":           {part, []string{"Surprise", "Surprise"}, true},
		"empty result":            {complete, []string{emptyOK}, true},
		"denied":                  {part, []string{"AccessDenied"}, false},
		"invalid part":            {complete, []string{"InvalidPart"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var failed atomic.Int32
			m := &uploadMock{t: t}
			s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.RawQuery, c.query) || int(failed.Load()) == len(c.codes) {
					m.serve(w, r)
				} else if code := c.codes[failed.Add(1)-1]; code == emptyOK {
					io.WriteString(w, xml.Header+"  ")
				} else {
					respondError(w, http.StatusBadRequest, code)
				}
			})
			s.retries.timeout = RetryTimeout
			if err := Put(t.Context(), s, "a", []byte(alphabet)); (err == nil) != c.succeeds || int(failed.Load()) != len(c.codes) {
				t.Fatalf("%v after %d failures", err, failed.Load())
			}
			if c.succeeds {
				m.want(alphabet, true)
			}
		})
	}
}
