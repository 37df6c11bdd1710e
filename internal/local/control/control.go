// Package control carries the commands of `quorumkv cluster kill` and its siblings to the launcher of a local cluster. It uses a Unix socket
// in the cluster's directory, which only that user can open and which no web page can reach.
package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
)

// socketName begins with a dot, so that no release takes a leftover socket for a user's file.
const socketName = ".launcher.sock"

// ErrNoLauncher means that no launcher listens in the directory.
var ErrNoLauncher = errors.New("no launcher is running")

// Request is one command.
type Request struct {
	Action string   `json:"action"`
	Names  []string `json:"names,omitempty"`
	// Program and Flags are how the user calls `quorumkv cluster`, for the hints in the response.
	Program string `json:"program"`
	Flags   string `json:"flags,omitempty"`
}

// Response has what the command prints, and then the reason if it has failed.
type Response struct {
	Output string `json:"output,omitempty"`
	Error  string `json:"error,omitempty"`
}

// A Call is a request that waits for its response.
type Call struct {
	Request
	// Respond takes one response without blocking.
	Respond chan<- Response
}

// Listener receives the commands for one directory.
type Listener struct {
	// Calls is unbuffered, so a command whose user has given up is never carried out.
	Calls <-chan Call

	path   string
	server *http.Server
}

// Listen replaces the socket that a killed launcher has left. The caller must be the only launcher of the directory.
func Listen(dir string) (*Listener, error) {
	path := filepath.Join(dir, socketName)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var socket *net.UnixListener
	err := withShortPath(dir, func(short string) (err error) {
		socket, err = net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: short})
		return err
	})
	if err != nil {
		return nil, err
	}
	socket.SetUnlinkOnClose(false) // its name may have been temporary
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	calls := make(chan Call)
	l := &Listener{Calls: calls, path: path, server: &http.Server{Handler: forward(calls)}}
	go func() { _ = l.server.Serve(socket) }() // until Close
	return l, nil
}

func forward(calls chan<- Call) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		responses := make(chan Response, 1)
		call := Call{Respond: responses}
		body, err := io.ReadAll(r.Body) // only then does the server notice that the client has gone
		if err != nil || json.Unmarshal(body, &call.Request) != nil {
			http.Error(w, "malformed command", http.StatusBadRequest)
			return
		}
		select {
		case calls <- call:
			_ = json.NewEncoder(w).Encode(<-responses) // the client may have gone
		case <-r.Context().Done():
		}
	}
}

// Close ends the commands that are waiting, and removes the socket.
func (l *Listener) Close() error {
	return errors.Join(l.server.Close(), os.Remove(l.path))
}

// Send waits until the launcher of a directory has carried out a command. A launcher that is still starting its members finishes that first.
func Send(ctx context.Context, dir string, request Request) (response Response, err error) {
	dial := func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		err = withShortPath(dir, func(short string) (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, "unix", short)
			return err
		})
		return conn, err
	}
	body, err := json.Marshal(request)
	if err != nil {
		return response, err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://launcher/", bytes.NewReader(body))
	if err != nil {
		return response, err
	}
	reply, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(post)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOTDIR):
		return response, ErrNoLauncher
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return response, errors.New("the launcher stopped before it responded")
	case err != nil:
		return response, fmt.Errorf("reach the launcher: %w", err)
	}
	defer reply.Body.Close()
	if err := json.NewDecoder(reply.Body).Decode(&response); err != nil {
		return response, fmt.Errorf("read the launcher's response: %w", err)
	}
	return response, nil
}

// maxSocketPath is the limit on macOS, which is lower than Linux's.
const maxSocketPath = 103

// withShortPath calls f with a path of the socket that fits into a socket address, through a temporary link if necessary.
func withShortPath(dir string, f func(path string) error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if path := filepath.Join(dir, socketName); len(path) <= maxSocketPath {
		return f(path)
	}
	parent := os.TempDir()
	if len(parent) > maxSocketPath/2 {
		parent = "/tmp"
	}
	temporary, err := os.MkdirTemp(parent, "quorumkv-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	link := filepath.Join(temporary, "d")
	if err := os.Symlink(dir, link); err != nil {
		return err
	}
	return f(filepath.Join(link, socketName))
}
