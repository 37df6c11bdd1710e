package backend

import (
	"errors"
	"fmt"
	"os" //determinism:ok bbolt maps a real file, and the name of the temporary copy has no effect
)

// Scratch returns a writable copy of the state in $TMPDIR, which disappears when it is closed. The state must have passed [DB.CheckTree].
// The error is not wrapped, because it says nothing about the state.
func (d *DB) Scratch() (*DB, error) {
	scratch, err := d.scratch()
	if err != nil {
		return nil, fmt.Errorf("cannot copy the state file: %v\nSet TMPDIR to a directory with space for a copy of that file", err)
	}
	return scratch, nil
}

func (d *DB) scratch() (*DB, error) {
	pin, err := d.Pin()
	if err != nil {
		return nil, err
	}
	defer pin.Close()
	temp, err := os.CreateTemp("", "quorumkv-state-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(temp.Name())
	_, err = pin.WriteTo(temp)
	if err := errors.Join(err, temp.Close()); err != nil {
		return nil, err
	}
	return openBolt(temp.Name(), Options{MapBytes: LeastMapBytes, NoSync: true}, false, nil)
}
