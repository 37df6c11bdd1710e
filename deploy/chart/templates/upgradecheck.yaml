{{- /*
Refuses an upgrade whose first restart could lose quorum. Before Kubernetes 1.37 the StatefulSet controller restarts the last pod even if
another pod is down. A cluster that has no quorum can still be upgraded, because the upgrade may be the repair.
*/}}
{{- if and .Release.IsUpgrade (not .Values.upgradeWhileDegraded) }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $replicas := dig "spec" "replicas" 0 $set | int }}
{{- $ready := dig "status" "readyReplicas" 0 $set | int }}
{{- if and (lt $ready $replicas) (eq $ready (div $replicas 2 | add1 | int)) }}
{{- fail (printf "only %d of %d members are ready, so restarting one more would lose quorum. Repair the members that are not ready first, or upgrade anyway with --set upgradeWhileDegraded=true" $ready $replicas) }}
{{- end }}
{{- end }}
