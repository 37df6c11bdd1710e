// Package hosts gives each member of a test cluster a host of its own: a network namespace, links with delay, limited bandwidth and
// packet loss, a DNS name, a small volume and slow syncs. [cluster.Cgroups] adds a memory limit.
//
//	func TestMain(m *testing.M) {
//		hosts.Isolate()
//		os.Exit(m.Run())
//	}
//
//	hosts.Require(t)
//	network := hosts.NewNetwork(t, hosts.EthernetMTU)
//	c := cluster.New(t, cluster.Config{Host: func(string) cluster.Host { return network.Add().Host }})
//	network.SetAll(hosts.Link{Delay: 160 * time.Millisecond})
//	hosts.MountExt4(t, c.Nodes[0].Dir, 512<<20)
//	t.Cleanup(c.Nodes[0].End)
//
// Each host has one TUN device, and the test process forwards the IP packets between them. The members therefore use the kernel's real TCP,
// and the kernel needs no netem. The test process is a host of every network too, so its clients can dial the members.
//
// The test binary runs in network and mount namespaces of its own. No packet leaves them, and the kernel removes the devices and mounts
// when the test ends, even after SIGKILL. The package needs root, /dev/net/tun, loop devices, util-linux and mkfs.ext4.
package hosts
