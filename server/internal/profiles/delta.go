package profiles

import (
	"bytes"
	"io"
	"runtime/pprof"

	"github.com/google/pprof/profile"
)

// delta writes how much a cumulative profile grows between start and stop.
type delta struct {
	source *pprof.Profile
	out    io.Writer
	first  *profile.Profile
}

func (d *delta) start(out io.Writer) (err error) {
	d.out = out
	d.first, err = d.read()
	return err
}

// stop writes nothing if the profile cannot be read again, which the client reports as an empty profile.
func (d *delta) stop() {
	last, err := d.read()
	if err != nil {
		return
	}
	d.first.Scale(-1)
	if difference, err := profile.Merge([]*profile.Profile{d.first, last}); err == nil {
		difference.DurationNanos = last.TimeNanos - d.first.TimeNanos
		_ = difference.Write(d.out) // fails only if the client is gone
	}
}

func (d *delta) read() (*profile.Profile, error) {
	var encoded bytes.Buffer
	if err := d.source.WriteTo(&encoded, 0); err != nil {
		return nil, err
	}
	return profile.Parse(&encoded)
}
