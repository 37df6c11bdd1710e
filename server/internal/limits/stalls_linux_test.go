package limits

import (
	"io"
	"net"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port"
)

// A client that reads is not stalled, even while the member writes nothing because the response is in the socket's send buffer.
func TestReaderBehindSendBufferIsNotStalled(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	testkit.Must(t, err)
	defer client.Close()
	testkit.Must(t, client.(*net.TCPConn).SetReadBuffer(64<<10))
	accepted, err := l.Accept()
	testkit.Must(t, err)
	testkit.Must(t, accepted.(*net.TCPConn).SetWriteBuffer(200<<10))
	v := visitorFor(accepted)
	defer v.Close()
	response := make([]byte, 300<<10) // Linux doubles both sizes, so this fits into the send buffer, but not into the receive buffer
	_, err = v.Write(response)
	testkit.Must(t, err)

	b := NewResponseBudget(100, new(Callers), prometheus.NewRegistry())
	r, err := b.ReserveResponse(port.WithVisitor(t.Context(), v), 80)
	testkit.Must(t, err)
	defer r.Release()
	r.inner.progress.Begin()
	b.stalledClients()
	for _, s := range []*sample{&r.inner.delivered, &r.inner.sent, &r.inner.round.traffic} {
		s.since = s.since.Add(-2 * stallTimeout)
	}
	_, err = io.ReadFull(client, response)
	testkit.Must(t, err)
	if stalled := b.stalledClients(); stalled != nil {
		t.Error("the connection counts as stalled")
	}
	if r.inner.isUnread(r.inner.delivered.since, 1) {
		t.Error("the call counts as unread")
	}
}
