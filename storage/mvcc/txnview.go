package mvcc

// View returns an immutable view of what the command sees at this point, for ranges that run after it has ended. The next change
// has to copy its path in the index, as after [Store.View].
func (t *WriteTxn) View() *View {
	r := t.s.reader()
	r.index, r.revision = t.s.index.copy(), t.Revision()
	return &View{reader: r}
}
