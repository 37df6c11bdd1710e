{{- /*
Refuses an upgrade whose first restart could lose quorum. Before Kubernetes 1.37 the StatefulSet controller restarts the last pod even if
another pod is down. From 1.37 it restarts at once all pods that are not available, which includes those that became ready less than
minReadySeconds ago. A cluster that has no quorum can still be upgraded, because the upgrade may be the repair.
*/}}
{{- if and .Release.IsUpgrade (not .Values.upgradeWhileDegraded) }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $replicas := dig "spec" "replicas" 0 $set | int }}
{{- $ready := dig "status" "readyReplicas" 0 $set | int }}
{{- $available := dig "status" "availableReplicas" $ready $set | int }}
{{- $quorum := div $replicas 2 | add1 | int }}
{{- if and (lt $ready $replicas) (eq $ready $quorum) }}
{{- fail (printf "only %d of %d members are ready, so restarting one more would lose quorum. Repair the members that are not ready first, or upgrade anyway with --set upgradeWhileDegraded=true" $ready $replicas) }}
{{- else if and (gt $ready $quorum) (lt $available $quorum) }}
{{- fail (printf "%d of %d members have only just become ready, and restarting them together would lose quorum. Repeat the upgrade in %d seconds" (sub $ready $available) $replicas (dig "spec" "minReadySeconds" 0 $set | int)) }}
{{- end }}
{{- end }}
