package backup

import "context"

// foreignChain is a chain that this run cannot continue. The source is still compared with it, to detect lost history.
type foreignChain struct{ head Head }

func (c *Config) foreign(h Head) reopened {
	if h.Encrypted() && len(c.Recipients.Names) == 0 {
		c.Warn("%s is encrypted, but the new chain will not be, because no recipient is specified", h.Name)
	}
	return foreignChain{head: h}
}

func (o foreignChain) recorded() (s journalState) {
	if o.head.Manifest != nil {
		s.last = o.head.Manifest.Check()
	}
	return s
}

func (o foreignChain) end(context.Context) (chainEnd, error) {
	return chainEnd{}, earlierRunError(o.head.Name)
}

// earlierRunError is the [errUnfit] of every start, so its text does not suggest a fault.
type earlierRunError string

func (chain earlierRunError) Error() string { return string(chain) + " is from an earlier run" }
func (earlierRunError) Unwrap() error       { return errUnfit }
