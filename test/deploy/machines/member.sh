# The manual installation of a member.

setup=production.md#bootstrap-a-three-member-cluster

# install_member N installs and configures kvN from the files that were copied to it.
install_member() {
	on "kv$1" "$(page $setup useradd)"
	on "kv$1" "$(page $setup name=kv1 | sed "s/^name=kv1/name=kv$1/")"
	page $setup client-transport-security | sed "1,6 { s/10.0.0.1/10.0.0.$1/g; s/kv1/kv$1/ }" >"$work/kv$1/root/etc/quorumkv/config.yaml"
}
