package agent

import (
	"fmt"
	"os"
	"strings"

	"kiosc/cluster/wire"
)

// hostMemory reads the machine's memory. The kernel shows the whole machine to an agent in a container, too.
func hostMemory() wire.Memory {
	text, _ := os.ReadFile("/proc/meminfo")
	var total, available uint64
	found := 0
	for line := range strings.Lines(string(text)) {
		n, _ := fmt.Sscanf(line, "MemTotal: %d kB", &total)
		m, _ := fmt.Sscanf(line, "MemAvailable: %d kB", &available)
		if found += n + m; found == 2 {
			return wire.Memory{Available: available << 10, Total: total << 10}
		}
	}
	return wire.Memory{}
}
