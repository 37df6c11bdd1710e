package objstore

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// uploadMock stores one object.
type uploadMock struct {
	t            *testing.T
	deniedPart   int
	loseResponse bool // to CompleteMultipartUpload
	loseUpload   bool // before CompleteMultipartUpload

	mu                    sync.Mutex
	parts                 map[int]string // nil without a multipart upload
	marker, object, owner string         // owner is the marker of the object
}

func (m *uploadMock) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	if r.Method == http.MethodPut && (r.Header.Get("Content-Md5") != contentMD5(body) || r.Header.Get("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD") {
		m.t.Errorf("PUT with the headers %v", r.Header)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	objectHeaders(w, "1")
	part, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
	switch {
	case r.Method == http.MethodHead:
		w.Header().Set(markerHeader, m.owner)
	case r.Method == http.MethodDelete:
		m.parts = nil
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut && part == 0:
		m.object = string(body)
	case r.URL.Query().Has("uploads"):
		m.parts, m.marker = map[int]string{}, r.Header.Get(markerHeader)
		io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>id</UploadId></InitiateMultipartUploadResult>")
	case m.parts == nil || r.Method == http.MethodPost && m.loseUpload:
		respondError(w, http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut && part == m.deniedPart:
		respondError(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodPut:
		m.parts[part] = string(body)
	default:
		m.object = ""
		for i := range strings.Count(string(body), "<Part>") {
			m.object += m.parts[i+1]
		}
		m.parts, m.owner = nil, m.marker
		if m.loseResponse {
			panic(http.ErrAbortHandler)
		}
		io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	}
}

func (m *uploadMock) want(object string, multipart bool) {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.object != object || m.parts != nil || (m.marker != "") != multipart {
		m.t.Errorf("the object is %q, want %q; unfinished parts: %v; multipart: %v", m.object, object, m.parts, m.marker != "")
	}
}

func TestUploadSizes(t *testing.T) {
	for _, size := range []int{0, 1, 10, 11, 20, 75} {
		m, content := &uploadMock{t: t, object: "old"}, strings.Repeat(alphabet, 3)[:size]
		must(t, Put(t.Context(), mockBucket(t, m.serve), "a", []byte(content)))
		m.want(content, size > 10)
	}
}

func TestFailedPartEndsTheUpload(t *testing.T) {
	for _, part := range []int{1, 5, 10} {
		m := &uploadMock{t: t, object: "old", deniedPart: part}
		wantError(t, Put(t.Context(), mockBucket(t, m.serve), "a", make([]byte, 100)), ErrDenied, "s3:PutObject")
		m.want("old", true)
	}
}

func TestLostResponseToComplete(t *testing.T) {
	m := &uploadMock{t: t, loseResponse: true}
	must(t, Put(t.Context(), mockBucket(t, m.serve), "a", []byte(alphabet)))
	m.want(alphabet, true)
}

func TestOlderObjectIsNotTakenForTheUpload(t *testing.T) {
	m := &uploadMock{t: t, loseUpload: true, object: "old", owner: "another upload"}
	wantError(t, Put(t.Context(), mockBucket(t, m.serve), "a", []byte(alphabet)), nil, "NoSuchUpload")
	m.want("old", true)
}

func TestBufferSizes(t *testing.T) {
	b := mockBucket(t, nil)
	b.minPartSize = minPartSize
	for _, hint := range []int64{-1, 100, 200 << 30} {
		created, err := b.Create(t.Context(), "a", hint)
		must(t, err)
		u := created.(*upload)
		if int64(cap(u.buffer)) > max(hint, 0) || int64(u.partSize)*10000 < hint+hint/10 {
			t.Errorf("for %d bytes, the first buffer has %d bytes and a part has %d", hint, cap(u.buffer), u.partSize)
		}
		u.Abort()
	}
}

func TestEmptyResponseConfirmsNothing(t *testing.T) {
	for _, c := range []struct {
		name, content, method, want string
		kind                        error
	}{
		{"object", "small", http.MethodPut, "ETag", ErrUnreachable},
		{"part", alphabet, http.MethodPut, "ETag", ErrUnreachable},
		{"completion", alphabet, http.MethodPost, "HTTP status 200", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := &uploadMock{t: t}
			b := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method != c.method || r.URL.Query().Has("uploads") {
					m.serve(w, r)
				}
			})
			wantError(t, Put(t.Context(), b, "a", []byte(c.content)), c.kind, c.want)
		})
	}
}
