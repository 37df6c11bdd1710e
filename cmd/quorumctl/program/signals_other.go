//go:build !unix

package program

import "os"

func abortSignals() []os.Signal { return nil }
