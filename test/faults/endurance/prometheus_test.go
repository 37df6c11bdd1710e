package endurance

import (
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"github.com/prometheus/common/model"
)

func queryPrometheus[Result model.Vector | model.Matrix](query string) (Result, error) {
	var response struct{ Data struct{ Result Result } }
	body, err := fetch(backupHost, ":9090/api/v1/query?query="+url.QueryEscape(query))
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	return response.Data.Result, err
}

func allTargetsAreUp() error {
	up, err := queryPrometheus[model.Vector]("up == 1")
	if err == nil && len(up) != len(members)+1 {
		err = fmt.Errorf("only %d of Prometheus' targets are up", len(up))
	}
	return err
}

func firedAlerts() (alerts []alert, err error) {
	matrix, err := queryPrometheus[model.Matrix](`ALERTS{alertstate="firing"}[1y]`)
	for _, series := range matrix {
		var firing []time.Time
		for _, sample := range series.Values {
			firing = append(firing, sample.Timestamp.Time())
		}
		labels := series.Metric
		alerts = append(alerts, alert{string(labels["alertname"]), string(labels["instance"]), labels["severity"] == "critical", firing})
	}
	return alerts, err
}
