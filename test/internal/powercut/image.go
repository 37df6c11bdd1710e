package powercut

import "bytes"

const (
	sectorSize = 512
	blockSize  = 4096
	diskSize   = 2 << 30
)

var zeros [blockSize]byte

// Image is the content of a disk, by block number. Blocks of zeros are absent. A block is never modified, so clones share their blocks.
type Image map[int64][]byte

func (m Image) block(number int64) []byte {
	if block, ok := m[number]; ok {
		return block
	}
	return zeros[:]
}

func (m Image) read(p []byte, offset int64) {
	for len(p) > 0 {
		n := copy(p, m.block(offset / blockSize)[offset%blockSize:])
		p, offset = p[n:], offset+int64(n)
	}
}

// write retains p.
func (m Image) write(p []byte, offset int64) {
	for len(p) > 0 {
		number, start := offset/blockSize, int(offset%blockSize)
		n := min(len(p), blockSize-start)
		block := p[:n]
		if n < blockSize {
			block = bytes.Clone(m.block(number))
			copy(block[start:], p)
		}
		if bytes.Equal(block, zeros[:]) {
			delete(m, number)
		} else {
			m[number] = block
		}
		p, offset = p[n:], offset+int64(n)
	}
}
