package volumefs

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"kiosc/cluster/transfer"
)

// Replace makes a directory equal to another one, and verifies it. If the files do not fit, it changes nothing. After
// any other failure, it can be repeated.
func Replace(target, source string, progress *Progress) (result transfer.VolumeResult, err error) {
	sender, err := NewSender(source, new(Progress))
	if err != nil {
		return result, err
	}
	defer sender.Close()
	receiver, err := NewReceiver(target, progress)
	if err != nil {
		return result, err
	}
	defer receiver.Close()
	need, err := measure(sender.root.dir, progress)
	if err != nil {
		return result, err
	}
	have, err := measure(receiver.root.dir, progress)
	if err != nil {
		return result, err
	}
	sender.usage, receiver.checked, receiver.space.useReserve = &need, true, true
	if err := receiver.space.require(need.Allocated - have.Allocated); err != nil {
		return result, err
	}
	// Removing the old files first needs the least disk space.
	if err := receiver.root.empty(progress); err != nil {
		return result, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return result, err
	}
	sent := make(chan error, 1)
	go func() {
		conn := os.NewFile(uintptr(pair[0]), "sender")
		defer conn.Close()
		_, err := sender.Send(conn, true)
		sent <- err
	}()
	conn := os.NewFile(uintptr(pair[1]), "receiver")
	result, err = receiver.Receive(conn, true)
	conn.Close()
	sendErr := <-sent
	if errors.Is(err, errInterrupted) {
		return result, cmp.Or(sendErr, err)
	}
	return result, cmp.Or(err, sendErr)
}
