package chart

import (
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// hourlyPod returns the pod template of the hourly snapshot job.
func hourlyPod(t *testing.T, r Rendered) corev1.PodTemplateSpec {
	t.Helper()
	jobs := rendered[*batchv1.CronJob](t, r, "backup.yaml")
	i := slices.IndexFunc(jobs, func(j *batchv1.CronJob) bool { return j.Name == release+"-backup-hourly" })
	if i < 0 {
		t.Fatal("there is no hourly job")
	}
	return jobs[i].Spec.JobTemplate.Spec.Template
}

// checkBackupPod compares the command, the environment and the mounts of a pod's container. A mount is written as PATH=SOURCE.
func checkBackupPod(t *testing.T, pod corev1.PodSpec, command string, env map[string]string, mounts ...string) {
	t.Helper()
	c := pod.Containers[0]
	if got := strings.Join(c.Command, " "); got != "/usr/local/bin/quorumctl "+command {
		t.Errorf("the command is %s, want %s", got, command)
	}
	gotEnv := map[string]string{}
	for _, e := range c.Env {
		gotEnv[e.Name] = e.Value
		if e.ValueFrom != nil {
			gotEnv[e.Name] = "secret " + e.ValueFrom.SecretKeyRef.Name
		}
	}
	for _, e := range c.EnvFrom {
		gotEnv["*"] = "secret " + e.SecretRef.Name
	}
	if !maps.Equal(gotEnv, env) {
		t.Errorf("%s: the environment is %v, want %v", command, gotEnv, env)
	}
	sources := map[string]string{}
	for _, v := range pod.Volumes {
		switch {
		case v.EmptyDir != nil:
			sources[v.Name] = "emptyDir" + string(v.EmptyDir.Medium)
		case v.ConfigMap != nil:
			sources[v.Name] = v.ConfigMap.Name
		case v.Secret != nil:
			sources[v.Name] = v.Secret.SecretName
		case v.PersistentVolumeClaim != nil:
			sources[v.Name] = v.PersistentVolumeClaim.ClaimName
		}
	}
	var gotMounts []string
	for _, m := range c.VolumeMounts {
		gotMounts = append(gotMounts, m.MountPath+"="+sources[m.Name])
	}
	if !slices.Equal(gotMounts, mounts) || len(sources) != len(mounts) {
		t.Errorf("%s: the mounts are %v of the volumes %v, want %v", command, gotMounts, sources, mounts)
	}
	if !*c.SecurityContext.ReadOnlyRootFilesystem || !*pod.SecurityContext.RunAsNonRoot || *pod.AutomountServiceAccountToken {
		t.Errorf("%s: the pod has more privileges than it needs", command)
	}
}

func TestBucket(t *testing.T) {
	r := render(t, values{
		"tlsSecret": "certificates", "rootPassword": values{"secret": "root"}, "nodeSelector": values{"disk": "ssd"},
		"backup": values{
			"recipients": []any{"age1a", "age1b"},
			"s3": values{
				"url": "s3://b/prod/", "endpoint": "https://s3.example", "region": "r", "existingSecret": "keys", "caConfigMap": "roots",
			},
			"continuous": values{"enabled": true, "interval": "2s", "keep": "forever"},
		},
	})
	env := map[string]string{
		"QUORUMCTL_ENDPOINTS": "https://quorumkv:2379", "QUORUMCTL_USER": "root", "QUORUMCTL_PASSWORD": "secret root",
		"QUORUMCTL_CACERT": "/tls/ca.crt", "QUORUMCTL_CERT": "/tls/tls.crt", "QUORUMCTL_KEY": "/tls/tls.key",
		"QUORUMCTL_RECIPIENT": "age1a,age1b", "TMPDIR": "/tmp",
		"AWS_ENDPOINT_URL": "https://s3.example", "AWS_REGION": "r", "AWS_CA_BUNDLE": "/s3-ca/ca.crt", "*": "secret keys",
	}
	job, deployment := hourlyPod(t, r), rendered[*appsv1.Deployment](t, r, "continuous.yaml")[0]
	account := rendered[*corev1.ServiceAccount](t, r, "backup.yaml")[0]
	checkBackupPod(t, job.Spec, "snapshot save s3://b/prod/snapshots/hourly --keep-last=3", env, "/tmp=emptyDir", "/s3-ca=roots", "/tls=certificates")
	env["QUORUMCTL_HISTORY_KEY_FILE"] = "/history/key"
	checkBackupPod(t, deployment.Spec.Template.Spec,
		"backup run --to=s3://b/prod/continuous --listen-metrics=0.0.0.0:2382 --interval=2s --keep=forever", env,
		"/tmp=emptyDir", "/s3-ca=roots", "/history=quorumkv-backup-history", "/tls=certificates")
	for command, pod := range map[string]corev1.PodSpec{"snapshot save": job.Spec, "backup run": deployment.Spec.Template.Spec} {
		if pod.ServiceAccountName != account.Name || pod.NodeSelector["disk"] != "ssd" {
			t.Errorf("%s: service account %q, nodeSelector %v", command, pod.ServiceAccountName, pod.NodeSelector)
		}
	}
	if r["backupvolume.yaml"] != "" || r["bind.yaml"] != "" {
		t.Errorf("a bucket needs no volume:\n%s\n%s", r["backupvolume.yaml"], r["bind.yaml"])
	}

	selector, member := deployment.Spec.Selector.MatchLabels, rendered[*appsv1.StatefulSet](t, r, "statefulset.yaml")[0].Spec.Template
	if !maps.Equal(selector, deployment.Spec.Template.Labels) || maps.Equal(selector, job.Labels) || maps.Equal(selector, member.Labels) {
		t.Errorf("the selector %v must match the pods of the Deployment only", selector)
	}
	if policy := deployment.Spec.Template.Spec.RestartPolicy; policy != "" {
		t.Errorf("Kubernetes rejects a Deployment with the restart policy %s", policy)
	}
}

func TestHistoryKeySurvivesUpgrade(t *testing.T) {
	encrypted := values{"backup": values{"recipients": []any{"age1a"}, "s3": values{"url": "s3://b"}, "continuous": values{"enabled": true}}}
	encrypted["clientNamespaces"] = everySource
	secret := func(cluster fakeCluster) *corev1.Secret {
		r, err := renderFor(cluster, encrypted)
		if err != nil {
			t.Fatal(err)
		}
		s := rendered[*corev1.Secret](t, r, "continuous.yaml")[0]
		s.Namespace = "default"
		return s
	}
	first := secret(fakeCluster{})
	key, other, upgraded := string(first.Data["key"]), string(secret(fakeCluster{}).Data["key"]), string(secret(fakeCluster{first}).Data["key"])
	if len(key) < 16 || other == key || upgraded != key {
		t.Errorf("the key is %q, in another release %q, and after an upgrade %q", key, other, upgraded)
	}
}

// TestBucketRoles: only instanceRole lets quorumctl contact a metadata service.
func TestBucketRoles(t *testing.T) {
	const command, annotation = "snapshot save s3://b/snapshots/hourly --keep-last=3", "eks.amazonaws.com/role-arn"
	env := map[string]string{"QUORUMCTL_ENDPOINTS": "http://quorumkv:2379", "TMPDIR": "/tmp"}
	r := render(t, values{"backup": values{"s3": values{"url": "s3://b", "serviceAccountAnnotations": values{annotation: "arn"}}}})
	checkBackupPod(t, hourlyPod(t, r).Spec, command, env, "/tmp=emptyDir")
	if got := rendered[*corev1.ServiceAccount](t, r, "backup.yaml")[0].Annotations; got[annotation] != "arn" {
		t.Errorf("the service account has the annotations %v", got)
	}
	if r["continuous.yaml"] != "" {
		t.Errorf("the continuous backup is enabled by default:\n%s", r["continuous.yaml"])
	}

	env["QUORUMCTL_S3_INSTANCE_ROLE"] = "true"
	r = render(t, values{"backup": values{"s3": values{"url": "s3://b", "instanceRole": true}}})
	checkBackupPod(t, hourlyPod(t, r).Spec, command, env, "/tmp=emptyDir")
}

func TestContinuousBackupWithoutSnapshots(t *testing.T) {
	r := render(t, values{"backup": values{"schedules": nil, "s3": values{"url": "s3://b"}, "continuous": values{"enabled": true}}})
	pod := rendered[*appsv1.Deployment](t, r, "continuous.yaml")[0].Spec.Template.Spec
	if account := rendered[*corev1.ServiceAccount](t, r, "backup.yaml")[0]; pod.ServiceAccountName != account.Name {
		t.Errorf("the pod uses the service account %q, want %s", pod.ServiceAccountName, account.Name)
	}
	if strings.Contains(r["backup.yaml"], "CronJob") {
		t.Errorf("there are snapshot jobs:\n%s", r["backup.yaml"])
	}
}

func TestEncryptedVolume(t *testing.T) {
	r := render(t, values{"backup": values{"recipients": []any{"age1a"}}})
	env := map[string]string{"QUORUMCTL_ENDPOINTS": "http://quorumkv:2379", "QUORUMCTL_RECIPIENT": "age1a", "TMPDIR": "/tmp"}
	checkBackupPod(t, hourlyPod(t, r).Spec, "snapshot save /backups/hourly --keep-last=3", env, "/backups="+backupClaim(t, r).Name, "/tmp=emptyDir")
}

// TestMissingBucketValues: `helm upgrade --reuse-values` does not read the defaults in values.yaml.
func TestMissingBucketValues(t *testing.T) {
	if got := render(t, values{"backup": values{"s3": nil, "continuous": nil, "recipients": nil, "keepLast": nil}}); !maps.Equal(got, render(t, nil)) {
		t.Errorf("the release differs from the default:\n%v", got)
	}
}

func TestWrongBucketValues(t *testing.T) {
	for want, backup := range map[string]values{
		"/deadlineSeconds":  {"deadlineSeconds": 0},
		"Set backup.s3.url": {"continuous": values{"enabled": true}},
		"/s3/url":           {"s3": values{"url": "bucket/prefix"}},
		"/s3/endpoint":      {"s3": values{"url": "s3://b", "endpoint": "s3.example"}},
		"/recipients":       {"recipients": []any{"AGE-SECRET-KEY-1"}},
		"/interval":         {"continuous": values{"interval": "1m"}},
		"/keep":             {"continuous": values{"keep": "7"}},
	} {
		if _, err := Render(values{"backup": backup}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error with %q", backup, err, want)
		}
	}
}
