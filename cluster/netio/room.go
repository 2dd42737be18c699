package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Room estimates how many bytes Write takes without waiting. It is 0 if the kernel does not report that.
func (c *Conn) Room() (bytes int) {
	_ = c.raw.Control(func(fd uintptr) {
		var info [unix.SK_MEMINFO_VARS]uint32
		size := uint32(unsafe.Sizeof(info))
		_, _, err := unix.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		if err == 0 {
			// The kernel also charges its bookkeeping to the buffer, and reserves half for that; see socket(7).
			bytes = max(int(info[unix.SK_MEMINFO_SNDBUF])-int(info[unix.SK_MEMINFO_WMEM_QUEUED]), 0) / 2
		}
	})
	return bytes
}
