package uiapi

// Scenario is one kind of drill (chaos test).
type Scenario struct {
	Name   string `json:"name"`
	Title  string `json:"title"`
	Short  string `json:"short"` // one line
	Does   string `json:"does"`
	Rounds int    `json:"rounds"` // the default
	// A drill takes about First ms, plus Each ms per round.
	First int64 `json:"first"`
	Each  int64 `json:"each"`
}

// DrillRequest starts a drill.
type DrillRequest struct {
	Rounds   int    `json:"rounds"`
	Scenario string `json:"scenario"`
	Token    string `json:"token"` // the value of --drills-token
}

// Drill is the progress or the result of a drill. Durations are in ms.
type Drill struct {
	Scenario string `json:"scenario"`
	Title    string `json:"title"`
	Phase    string `json:"phase"`
	Fault    string `json:"fault"` // the active fault and its target
	Elapsed  int64  `json:"elapsed"`
	Expected int64  `json:"expected"`
	News     []News `json:"news"`
	Healed   bool   `json:"healed"` // no fault is active, and none will follow

	Writes    int   `json:"writes"` // acknowledged
	PerSecond int   `json:"perSecond"`
	Broken    bool  `json:"broken"` // a guarantee has been violated
	Gap       int64 `json:"gap"`    // the longest time without an acknowledged write

	Over    bool     `json:"over"`
	Failure string   `json:"failure"` // why there is no result
	Verdict string   `json:"verdict"` // a report.Verdict
	Summary string   `json:"summary"`
	Lost    int      `json:"lost"` // acknowledged writes that were lost
	Marks   []Mark   `json:"marks"`
	Notes   []string `json:"notes"`
	// LostUnknown says that the drill could not check for lost writes.
	LostUnknown bool   `json:"lostUnknown,omitempty"`
	Report      []byte `json:"-"` // HTML, served at drill/report
}

// News is a line of a drill's timeline.
type News struct {
	At   int64  `json:"at"` // ms since the start
	Text string `json:"text"`
}

// Mark is a measured value and its threshold.
type Mark struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Bound string `json:"bound"`
	Kept  bool   `json:"kept"`
}
