// Package script reads commands that people type or keep in a file, as txn and watch take them from standard input: lines in
// any encoding that editors write, and the words of a line.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package script

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/quorumkv/quorumkv/internal/wire/utf16text"
)

// Lines reads lines of text in UTF-8 or, after a byte order mark, in UTF-16. The mark is not part of the text. Lines never
// reads beyond the current line, because a person may be typing the next one.
type Lines struct {
	in    *bufio.Reader
	begun bool
	order binary.ByteOrder // of UTF-16, nil for any other text
}

// NewLines reads lines from r.
func NewLines(r io.Reader) *Lines { return &Lines{in: bufio.NewReader(r)} }

// Next returns a line with its line break, as [bufio.Reader.ReadString] does.
func (l *Lines) Next() (string, error) {
	if !l.begun {
		l.begun = true
		l.skipMark()
	}
	if l.order == nil {
		return l.in.ReadString('\n')
	}
	line, err := l.readUTF16()
	return string(utf16text.Decode(line, l.order)), err
}

// readUTF16 returns a line without decoding it. A decoding reader would read ahead, and hide that input from More.
func (l *Lines) readUTF16() (line []byte, err error) {
	for unit := make([]byte, 2); ; {
		if _, err := io.ReadFull(l.in, unit); errors.Is(err, io.ErrUnexpectedEOF) {
			return line, io.EOF // half a character
		} else if err != nil {
			return line, err
		}
		if line = append(line, unit...); l.order.Uint16(unit) == '\n' {
			return line, nil
		}
	}
}

func (l *Lines) skipMark() {
	// The first byte alone tells whether there can be a mark: to wait for more would keep a person waiting.
	if first, _ := l.in.Peek(1); len(first) == 0 || first[0] < 0x80 {
		return
	}
	begin, _ := l.in.Peek(2)
	if bytes.Equal(begin, []byte(MarkUTF8[:2])) {
		begin, _ = l.in.Peek(3)
	}
	mark, _ := ByteOrderMark(string(begin))
	l.in.Discard(len(mark))
	l.order = utf16text.ByteOrder([]byte(mark))
}

// Byte order marks.
const (
	MarkUTF8   = "\xef\xbb\xbf"
	MarkLittle = "\xff\xfe"
	MarkBig    = "\xfe\xff"
)

// ByteOrderMark returns the mark that text begins with, and the encoding that it stands for; or nothing.
func ByteOrderMark(text string) (mark, encoding string) {
	switch {
	case strings.HasPrefix(text, MarkUTF8):
		return MarkUTF8, "UTF-8"
	case strings.HasPrefix(text, MarkLittle):
		return MarkLittle, "UTF-16"
	case strings.HasPrefix(text, MarkBig):
		return MarkBig, "UTF-16"
	}
	return "", ""
}

// More says whether text that is no white space follows, as far as it was read already: it does not wait.
func (l *Lines) More() bool {
	rest, _ := l.in.Peek(l.in.Buffered())
	return len(bytes.Trim(rest, "\x00 \t\r\n")) > 0
}

// Unended says what is wrong with a last line that no line break ends, or nothing.
func Unended(line string) string {
	if strings.Contains(line, "\r") {
		first, _, _ := strings.Cut(strings.TrimLeft(line, "\r"), "\r")
		return fmt.Sprintf("the input has CR line endings, for example after %q; convert them to LF, for example "+
			"with tr '\\r' '\\n'", excerpt(first))
	}
	if line != "" {
		return fmt.Sprintf("the last line, %q, does not end with a newline and was not executed", excerpt(line))
	}
	return ""
}

// StrangeLetter names a character in a line of commands that looks like another one, or nothing. Editors, chat programs
// and web pages put them there.
func StrangeLetter(line string) string {
	for _, c := range line {
		switch c {
		case '\u00a0', '\u202f':
			return fmt.Sprintf("the input has a no-break space (U+%04X) after %q; replace it with a space", c, excerpt(before(line, c)))
		case '“', '”', '„', '‘', '’', '«', '»':
			return fmt.Sprintf("%c is not a valid quote character; use \" or '", c)
		case '\x00':
			return "the input contains NUL bytes and may be UTF-16 without a byte order mark; save it as UTF-8"
		case '\x1b':
			return "the input contains terminal escape sequences, such as colour codes; remove them"
		}
	}
	return ""
}

func before(line string, c rune) string {
	text, _, _ := strings.Cut(line, string(c))
	return text
}

// excerpt is the end of a text, short enough for a message.
func excerpt(text string) string {
	if letters := []rune(text); len(letters) > 40 {
		return "..." + string(letters[len(letters)-40:])
	}
	return text
}
