package uiapi

// Range is a key range. In a listing, an empty End means the end of the key space. In a [Watch], End is etcd's range_end.
type Range struct {
	First []byte `json:"first"`
	End   []byte `json:"end"`
}

// ListRequest asks for one page of the keys and folders below a prefix.
type ListRequest struct {
	Folder []byte `json:"folder"` // the prefix
	Within Range  `json:"within"`
	From   []byte `json:"from"` // Next of the previous page
	// Contains selects the keys at any depth whose name after Folder contains these bytes. A page may be empty and yet not the last.
	Contains []byte `json:"contains,omitempty"`
	// Sizes asks for the sizes of the entries, which costs a scan of the index. A search ignores it.
	Sizes bool `json:"sizes,omitempty"`
}

// Listing is one page of a folder.
type Listing struct {
	Entries []Entry `json:"entries"`
	Next    []byte  `json:"next"` // nil on the last page
}

// Entry is a key or a folder.
type Entry struct {
	Key    []byte `json:"key"`
	Folder bool   `json:"folder"`
	Count  int64  `json:"count"`  // of keys in the folder
	Within *Range `json:"within"` // the range that a restricted user may read; nil means the range of the request
	// Bytes is the share of the quota, and HistoryBytes the part of it that compaction frees. Both are 0 if unknown.
	Bytes        int64 `json:"bytes,omitempty"`
	HistoryBytes int64 `json:"historyBytes,omitempty"`
}

// HistoryRequest asks for the versions of a key, from a revision backwards.
type HistoryRequest struct {
	Key      []byte `json:"key"`
	Revision int64  `json:"revision"`         // 0 means the current revision
	Decode   bool   `json:"decode,omitempty"` // fill in YAML and Redacted
}

// History is one page of the versions of a key.
type History struct {
	Versions []KeyVersion `json:"versions"` // newest first
	More     int64        `json:"more"`     // the revision to request next; 0 on the last page
	Lost     bool         `json:"lost"`     // older versions were compacted
}

// KeyVersion is a key as one revision wrote it.
type KeyVersion struct {
	Revision int64  `json:"revision"`
	Created  int64  `json:"created"`
	Version  int64  `json:"version"`
	Lease    string `json:"lease"` // hexadecimal; "" if there is none
	Value    []byte `json:"value"`
	// YAML is set for a Kubernetes object. Redacted is set for a Secret, and is the same without its values.
	YAML     string `json:"yaml,omitempty"`
	Redacted string `json:"redacted,omitempty"`
	// Hidden marks a value that `quorumctl top` has redacted from its output. Members never set it.
	Hidden bool `json:"hidden,omitempty"`
}
