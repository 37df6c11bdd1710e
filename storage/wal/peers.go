package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// Peer is the last run of another member that this node listened to.
type Peer struct {
	Member       uint64
	Incarnation  [16]byte
	Epoch, Nonce uint64
	// Refused is the nonce of a run that had forgotten what the member had promised; 0 if there was none.
	Refused uint64
}

// Peers is what tells the runs of members apart.
type Peers struct {
	// Epoch is that of this node's newest run, and Runs are the nonces of its last MaxRuns ones, the newest last. A run that
	// ended before it had one has 0.
	Epoch uint64
	Runs  []uint64
	// Met are the other members, MaxPeers at most.
	Met []Peer
}

// ErrPeersLost says that both copies are damaged: the node does not know any more whom it has met, nor its own runs.
var ErrPeersLost = errors.New("the list of known peers is lost")

const (
	peersName      = datadir.Peers
	peersMagic     = "QKVPRS\x00\x01"
	peersCopySize  = twinBytes
	peersFixedSize = 40
	peerSize       = 48
	// MaxRuns is how many of its own runs a node remembers, and MaxPeers how many other members.
	MaxRuns  = 64
	MaxPeers = (peersCopySize - peersFixedSize - 8*MaxRuns) / peerSize
)

// PeersFile remembers whom the node has met, in two copies, as [HardStateFile] does: at any crash one is whole and has all
// that Save returned for. It has its space from the start, so that a full disk keeps no peer out.
type PeersFile struct {
	copies *twin
	seq    uint64
}

// OpenPeers reads whom the node has met, and makes an empty file if there is none. After a failed sync what it returns may
// be in the page cache only: it counts once it was saved anew. The error matches ErrPeersLost if no copy is intact.
func OpenPeers(f env.FS) (*PeersFile, Peers, error) {
	file, err := f.Open(peersName)
	if errors.Is(err, fs.ErrNotExist) {
		return CreatePeers(f)
	}
	if err != nil {
		return nil, Peers{}, fmt.Errorf("open %s: %w", peersName, err)
	}
	seq, known, err := newestPeers(file)
	if err != nil {
		return nil, Peers{}, errors.Join(err, file.Close())
	}
	copies := &twin{fs: f, name: peersName, file: file, content: encodePeers(seq, known)}
	return &PeersFile{copies: copies, seq: seq}, known, nil
}

// CheckPeers reads the file as OpenPeers does, and changes nothing. The error matches fs.ErrNotExist if there is no file.
func CheckPeers(f env.FS) error {
	file, err := f.Open(peersName)
	if err != nil {
		return fmt.Errorf("open %s: %w", peersName, err)
	}
	_, _, err = newestPeers(file)
	return errors.Join(err, file.Close())
}

// CreatePeers makes an empty file, durably, replacing one that is there.
func CreatePeers(f env.FS) (*PeersFile, Peers, error) {
	copies, err := createTwin(f, peersName, encodePeers(1, Peers{}))
	if err != nil {
		return nil, Peers{}, err
	}
	return &PeersFile{copies: copies, seq: 1}, Peers{}, nil
}

// newestPeers returns the newest intact copy.
func newestPeers(file env.File) (uint64, Peers, error) {
	seq1, peers1, err1 := readPeers(file, 0)
	seq2, peers2, err2 := readPeers(file, 1)
	switch {
	case err1 != nil && err2 != nil:
		return 0, Peers{}, fmt.Errorf("%w: file %s: copy 1: %w; copy 2: %w", ErrPeersLost, peersName, err1, err2)
	case err1 != nil || (err2 == nil && seq2 > seq1):
		return seq2, peers2, nil
	}
	return seq1, peers1, nil
}

// Save makes peers durable. After env.ErrNoSpace one copy at least is as it was, and Save may be called
// again; after any other error nothing is known.
func (p *PeersFile) Save(peers Peers) error {
	if err := p.copies.save(encodePeers(p.seq+1, peers)); err != nil {
		return fmt.Errorf("save %s: %w", peersName, err)
	}
	p.seq++
	return nil
}

// Close gives up the file.
func (p *PeersFile) Close() error {
	if err := p.copies.file.Close(); err != nil {
		return fmt.Errorf("close %s: %w", peersName, err)
	}
	return nil
}

func encodePeers(seq uint64, peers Peers) (b [peersCopySize]byte) {
	copy(b[:], peersMagic)
	le.PutUint64(b[8:], seq)
	le.PutUint32(b[16:], uint32(len(peers.Met)))
	le.PutUint64(b[24:], peers.Epoch)
	le.PutUint64(b[32:], uint64(len(peers.Runs)))
	r := b[peersFixedSize:]
	for i, nonce := range peers.Runs {
		le.PutUint64(r[8*i:], nonce)
	}
	r = r[8*MaxRuns:]
	for i, p := range peers.Met {
		r := r[i*peerSize:]
		le.PutUint64(r, p.Member)
		copy(r[8:], p.Incarnation[:])
		le.PutUint64(r[24:], p.Epoch)
		le.PutUint64(r[32:], p.Nonce)
		le.PutUint64(r[40:], p.Refused)
	}
	le.PutUint32(b[20:], peersCRC(b[:]))
	return b
}

func peersCRC(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:20], castagnoli), castagnoli, b[24:])
}

func readPeers(file env.File, i int) (uint64, Peers, error) {
	var b [peersCopySize]byte
	if err := readAt(file, b[:], int64(i)*peersCopySize); err != nil {
		return 0, Peers{}, err
	}
	return decodePeers(b[:])
}

func decodePeers(b []byte) (seq uint64, peers Peers, err error) {
	if string(b[:8]) != peersMagic {
		return 0, peers, fmt.Errorf("it starts with %x, not %x", b[:8], peersMagic)
	}
	if sum, want := peersCRC(b), le.Uint32(b[20:]); sum != want {
		return 0, peers, fmt.Errorf("it has checksum %08x and states %08x", sum, want)
	}
	met, runs := le.Uint32(b[16:]), le.Uint64(b[32:])
	if met > MaxPeers || runs > MaxRuns {
		return 0, peers, fmt.Errorf("it states %d peers and %d runs, the most is %d and %d", met, runs, MaxPeers, MaxRuns)
	}
	peers.Epoch = le.Uint64(b[24:])
	r := b[peersFixedSize:]
	for i := range int(runs) {
		peers.Runs = append(peers.Runs, le.Uint64(r[8*i:]))
	}
	r = r[8*MaxRuns:]
	for i := range int(met) {
		r := r[i*peerSize:]
		peers.Met = append(peers.Met, Peer{le.Uint64(r), [16]byte(r[8:24]), le.Uint64(r[24:]), le.Uint64(r[32:]), le.Uint64(r[40:])})
	}
	return le.Uint64(b[8:]), peers, nil
}
