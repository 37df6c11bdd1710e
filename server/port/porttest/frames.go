// Package porttest writes what HTTP/2 clients send, byte by byte, for tests.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package porttest

import (
	"bytes"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Frames are what a client sends first.
func Frames(t testing.TB, write func(*http2.Framer)) []byte {
	t.Helper()
	b := bytes.NewBufferString(http2.ClientPreface)
	f := http2.NewFramer(b, nil)
	if err := f.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}); err != nil {
		t.Fatal(err)
	}
	write(f)
	return b.Bytes()
}

func Headers(fields ...string) func(*http2.Framer) {
	return func(f *http2.Framer) {
		var b bytes.Buffer
		e := hpack.NewEncoder(&b)
		for i := 0; i < len(fields); i += 2 {
			_ = e.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
		}
		half := b.Len() / 2
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: b.Bytes()[:half]})
		_ = f.WriteContinuation(1, true, b.Bytes()[half:])
	}
}
