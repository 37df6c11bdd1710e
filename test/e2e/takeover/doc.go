// Package takeover tests that QuorumKV starts on the data directories of a real etcd, with etcd's command line.
//
//	QUORUMKV_TAKEOVER_KILLS=20    the number of kills for each cluster shape in TestKilledUnderLoad; the default is 1
//	QUORUMKV_TAKEOVER_SEED=N      the seed of the first kill
//	QUORUMKV_TAKEOVER_PAUSE=1     run TestPause, which measures the pause for large stores and needs 15 GB of disk space
//	ETCD_BIN, ETCDUTL_BIN         another etcd, and the program that restores its snapshots (etcdctl for etcd 3.4)
package takeover
