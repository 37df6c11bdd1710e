package endurance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const (
	// recoveryTimeout bounds every wait for a service.
	recoveryTimeout = 2 * time.Minute
	commandTimeout  = 10 * time.Minute
)

// await repeats the check until it passes. Otherwise it returns the check's last error.
func await(ctx context.Context, check func() error) error {
	for began := time.Now(); ; testbed.Sleep(ctx, 200*time.Millisecond+time.Since(began)/20) {
		err := check()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if time.Since(began) > recoveryTimeout {
			return fmt.Errorf("after %v: %w", recoveryTimeout, err)
		}
	}
}

// execute returns a command's standard output. The command gets no environment variables.
func execute(ctx context.Context, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = []string{}, &stderr, time.Second
	output, err := cmd.Output()
	text := strings.TrimSpace(string(output))
	if err != nil {
		err = fmt.Errorf("%w: %s %s", err, tail(text), tail(stderr.String()))
	}
	return text, err
}

func tail(text string) string { return strings.TrimSpace(text[max(0, len(text)-3000):]) }

// fetch returns the body of a response with status 200.
func fetch(h host, portAndPath string) ([]byte, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	response, err := client.Get("http://" + addresses[h] + portAndPath)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = errors.Join(err, fmt.Errorf("%s%s: %s: %s", h, portAndPath, response.Status, body))
	}
	return body, err
}

// scrape returns the metrics that have no labels.
func scrape(h host, port string) (map[string]float64, error) {
	body, err := fetch(h, port+"/metrics")
	metrics := map[string]float64{}
	for line := range strings.Lines(string(body)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			metrics[name] = value
		}
	}
	return metrics, err
}
