package sizes

import "kiosc/agent/engine"

// minGrowth is the least growth that counts as filling a disk.
const minGrowth = 4 << 20

// lowMark is the free space below which growth is attributed. It does not follow the placement threshold, which a site
// may have set far higher than any danger.
func lowMark(s engine.Space) int64 { return min(s.Total/10, 1<<30) }

// episode follows one disk while it is low on space. Whenever half of the remaining space is gone, it looks for the
// volumes and layers that have taken it. Their sizes alone say nothing: a large neighbor may be idle.
type episode struct {
	start engine.Space
}

// review takes the space before and after a round of measurements, and the growth of each candidate since the start.
// complete is false if some measurements are outdated. If again is set, growth must be counted from now on.
func (e *episode) review(before, after engine.Space, growth []int64, complete bool) (fillers []int, again bool) {
	if e.start.Total != after.Total || after.Free >= lowMark(after) || after.Used <= e.start.Used {
		e.start = after
		return nil, true
	}
	had, taken := min(e.start.Free, lowMark(after)), before.Used-e.start.Used
	if before.Free > had/2 || taken < minGrowth {
		return nil, false
	}
	var sum, most int64
	for _, bytes := range growth {
		sum, most = sum+max(bytes, 0), max(most, bytes)
	}
	if sum >= taken/2 && most >= max(had/8, minGrowth) { // otherwise it was a pull, or another program
		for i, bytes := range growth {
			if bytes > most/2 {
				fillers = append(fillers, i)
			}
		}
	}
	if again = fillers != nil || complete; again {
		e.start = before
	}
	return fillers, again
}
