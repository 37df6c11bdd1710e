// Package profiles serves Go's runtime profiles without importing net/http/pprof. That import registers its handlers on
// http.DefaultServeMux, so it would publish the profiles of every program that embeds a member and serves that mux.
//
// If the program itself imports net/http/pprof, as the quorumkv command does, its handlers serve the requests. Otherwise this package
// serves the same endpoints, with a plain list as the index.
package profiles

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

const path = "/debug/pprof/"

// Serve handles a request for a path below /debug/pprof/.
func Serve(w http.ResponseWriter, r *http.Request) {
	get := &http.Request{Method: http.MethodGet, URL: r.URL} // the standard handlers accept POST, but are registered for GET only
	if standard, pattern := http.DefaultServeMux.Handler(get); strings.HasPrefix(strings.TrimPrefix(pattern, "GET "), path) {
		standard.ServeHTTP(w, r)
		return
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch name := strings.TrimPrefix(r.URL.Path, path); {
	case name == "":
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(w, p.Name())
		}
		fmt.Fprint(w, "cmdline\nprofile\ntrace\n")
	case name == "cmdline":
		fmt.Fprint(w, strings.Join(os.Args, "\x00"))
	case name == "profile":
		record(w, r, "30", pprof.StartCPUProfile, pprof.StopCPUProfile)
	case name == "trace":
		record(w, r, "1", trace.Start, trace.Stop)
	case name == "symbol":
		lookUpSymbols(w, r)
	case pprof.Lookup(name) == nil:
		http.Error(w, "unknown profile: "+path+" lists the profiles", http.StatusNotFound)
	case r.FormValue("seconds") != "":
		d := delta{source: pprof.Lookup(name)}
		record(w, r, "", d.start, d.stop)
	default:
		debug, _ := strconv.Atoi(r.FormValue("debug")) // 0 is the binary format
		_ = pprof.Lookup(name).WriteTo(w, debug)       // fails only if the client is gone
	}
}

// lookUpSymbols names the functions at a list of addresses, such as 0x4a10+0x4b20, in the query or the body.
func lookUpSymbols(w http.ResponseWriter, r *http.Request) {
	addresses := r.URL.RawQuery
	if r.Method == http.MethodPost {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 16<<20))
		if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
			port.ReportRequest(r, guards.RequestSize, err.Error())
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		addresses = string(body)
	}
	fmt.Fprintln(w, "num_symbols: 1") // any positive number says that the program has symbols
	for text := range strings.SplitSeq(addresses, "+") {
		address, _ := strconv.ParseUint(text, 0, 64) // no function is at 0
		if f := runtime.FuncForPC(uintptr(address)); f != nil {
			fmt.Fprintf(w, "%#x %s\n", address, f.Name())
		}
	}
}

// record writes a CPU profile, a delta profile or an execution trace for the requested number of seconds.
func record(w http.ResponseWriter, r *http.Request, defaultSeconds string, start func(io.Writer) error, stop func()) {
	duration, err := time.ParseDuration(cmp.Or(r.FormValue("seconds"), defaultSeconds) + "s")
	if err != nil || duration <= 0 {
		http.Error(w, "seconds must be a positive number", http.StatusBadRequest)
		return
	}
	if err := start(w); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer stop()
	select {
	case <-time.After(duration):
	case <-r.Context().Done():
	}
}
