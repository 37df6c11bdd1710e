package top

import (
	"context"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// key is a character that was typed, or what terminals send for one of the keys below.
type key string

const (
	keyInterrupt key = "\x03"
	keyTab       key = "\t"
	keyRedraw    key = "\x0c"
	keyEnter     key = "\r"
	keyClear     key = "\x15"
	keySuspend   key = "\x1a"
	keyEscape    key = "\x1b"
	keyBackspace key = "\x7f"
	keyUp        key = "\x1b[A"
	keyDown      key = "\x1b[B"
	keyRight     key = "\x1b[C"
	keyLeft      key = "\x1b[D"
	keyEnd       key = "\x1b[F"
	keyHome      key = "\x1b[H"
	keyBackTab   key = "\x1b[Z"
	keyPageUp    key = "\x1b[5~"
	keyPageDown  key = "\x1b[6~"
)

// sameKeys has what other terminals send.
var sameKeys = map[key]key{
	"\n": keyEnter, "\b": keyBackspace, "\x1b[1~": keyHome, "\x1b[7~": keyHome, "\x1b[4~": keyEnd, "\x1b[8~": keyEnd,
	"\x1bOA": keyUp, "\x1bOB": keyDown, "\x1bOC": keyRight, "\x1bOD": keyLeft, "\x1bOF": keyEnd, "\x1bOH": keyHome,
}

// sequenceLimit is how long the rest of a sequence may take. Without a rest, its first byte is the key Esc.
const sequenceLimit = 50 * time.Millisecond

// splitKeys returns the keys that are complete, and the beginning of the next.
func splitKeys(text string) (keys []key, rest string) {
	for text != "" {
		_, size := utf8.DecodeRuneInString(text)
		if strings.HasPrefix(text, "\x1b[") || strings.HasPrefix(text, "\x1bO") {
			last := strings.IndexFunc(text[2:], func(r rune) bool { return r >= '@' && r <= '~' })
			if last < 0 {
				break
			}
			size = 2 + last + 1
		} else if text == "\x1b" || !utf8.FullRuneInString(text) {
			break
		}
		k := key(text[:size])
		if same, ok := sameKeys[k]; ok {
			k = same
		}
		keys, text = append(keys, k), text[size:]
	}
	return keys, text
}

// readKeys sends the keys that come together as one list. The end of the input counts as Ctrl-C: the terminal is gone.
func readKeys(ctx context.Context, in io.Reader, to chan<- []key) {
	chunks := make(chan string)
	go func() { // a read cannot be ended, so this may last as long as the process
		defer close(chunks)
		for buffer := make([]byte, 1024); ; {
			n, err := in.Read(buffer)
			if err != nil || !send(ctx, chunks, string(buffer[:n])) {
				return
			}
		}
	}()
	for rest := ""; ; {
		var keys []key
		var late <-chan time.Time
		if rest != "" {
			late = time.After(sequenceLimit)
		}
		select {
		case chunk, ok := <-chunks:
			if !ok {
				send(ctx, to, []key{keyInterrupt})
				return
			}
			keys, rest = splitKeys(rest + chunk)
		case <-late:
			keys, rest = []key{key(rest)}, ""
		case <-ctx.Done():
			return
		}
		send(ctx, to, keys)
	}
}

func send[T any](ctx context.Context, to chan<- T, what T) bool {
	select {
	case to <- what:
		return true
	case <-ctx.Done():
		return false
	}
}
