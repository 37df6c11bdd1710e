package hosts

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const tunDevice = "/dev/net/tun"

// onOwnThread runs f on a thread that ends afterwards, so f may change the thread's namespace.
func onOwnThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- f()
	}()
	return <-done
}

// openTUN creates a device in the calling thread's network namespace, with an address in a /24 network. Closing the file removes it.
func openTUN(name string, address netip.Addr, mtu int) (*os.File, error) {
	fd, err := unix.Open(tunDevice, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", tunDevice, err)
	}
	if err := ioctl(fd, name, unix.TUNSETIFF, flags(unix.IFF_TUN|unix.IFF_NO_PI)); err != nil {
		unix.Close(fd)
		return nil, err
	}
	file := os.NewFile(uintptr(fd), name)
	err = errors.Join(
		setAddress(name, address),
		configure(name, unix.SIOCSIFMTU, func(r *unix.Ifreq) error { r.SetUint32(uint32(mtu)); return nil }),
		configure(name, unix.SIOCSIFFLAGS, flags(unix.IFF_UP)),
	)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func setAddress(name string, address netip.Addr) error {
	return errors.Join(
		configure(name, unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(address.AsSlice()) }),
		configure(name, unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr([]byte{255, 255, 255, 0}) }),
	)
}

func raiseLoopback() error { return configure("lo", unix.SIOCSIFFLAGS, flags(unix.IFF_UP)) }

func flags(value uint16) func(*unix.Ifreq) error {
	return func(r *unix.Ifreq) error { r.SetUint16(value); return nil }
}

// configure changes one setting of a device in the calling thread's network namespace.
func configure(device string, request uint, set func(*unix.Ifreq) error) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("configure %s: %w", device, err)
	}
	defer unix.Close(socket)
	return ioctl(socket, device, request, set)
}

func ioctl(fd int, device string, request uint, set func(*unix.Ifreq) error) error {
	r, err := unix.NewIfreq(device)
	if err == nil {
		err = set(r)
	}
	if err == nil {
		err = unix.IoctlIfreq(fd, request, r)
	}
	if err != nil {
		return fmt.Errorf("configure %s (ioctl %#x): %w", device, request, err)
	}
	return nil
}
