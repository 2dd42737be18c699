package engine

import (
	"errors"
	"slices"
	"strings"
)

// errNoSubnet says that the pool for the projects' networks is used up on this Docker host.
var errNoSubnet = errors.New("has no free subnets")

// ErrHostFault marks any other error as a fault of the host.
var ErrHostFault = errors.New("the Docker host is at fault")

// hostFaults are parts of what Docker says where its host can't start a container, whatever the image and the app are.
// Docker has no codes for them.
var hostFaults = []string{
	"no space left on device",
	"disk quota exceeded",
	"input/output error",
	"cannot allocate memory",
	"too many open files",
	"resource temporarily unavailable", // no process can be made
	"address pool",                     // for networks, and for containers in one
	"iptables",
	"error creating overlay mount",
	"containerd.sock", // Docker's own helper is away
}

// IsHostFault tells whether a container could not be started for reasons of its Docker host, so that another one may do
// better.
func IsHostFault(err error) bool {
	if err == nil {
		return false
	}
	text := strings.ToLower(err.Error())
	var data *dataFault
	return errors.Is(err, errNoSubnet) || errors.Is(err, ErrHostFault) || errors.As(err, &data) ||
		slices.ContainsFunc(hostFaults, func(part string) bool { return strings.Contains(text, part) })
}
