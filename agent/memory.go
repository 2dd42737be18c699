package agent

import (
	"fmt"
	"os"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// hostMemory reads the memory of the agent's machine, which an agent in a container sees too. It is unknown if Docker
// has less, as in a virtual machine.
func (a *Agent) hostMemory() wire.Memory {
	text, err := os.ReadFile("/proc/meminfo")
	var warning msg.Text
	if err != nil {
		warning = msg.New("The host's free memory is not monitored: %s.", err.Error())
	}
	a.engine.Warn("memory", warning)
	var total, available uint64
	found := 0
	for line := range strings.Lines(string(text)) {
		n, _ := fmt.Sscanf(line, "MemTotal: %d kB", &total)
		m, _ := fmt.Sscanf(line, "MemAvailable: %d kB", &available)
		if found += n + m; found == 2 && total<<10 <= uint64(a.engine.Memory()) {
			return wire.Memory{Available: available << 10, Total: total << 10}
		}
	}
	return wire.Memory{}
}
