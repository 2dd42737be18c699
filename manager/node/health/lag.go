package health

import "time"

// maxMarks bounds what is remembered of the others.
const maxMarks = 64

// lag knows since when this manager has lacked what others have. Only time counts: a few entries are much for a quiet
// cluster, and thousands are little for a busy one.
type lag struct {
	marks []mark // that this manager has not reached, the oldest first; both fields grow
}

// mark is how far another manager had applied the Raft log at a time. What one has applied is committed, so all have
// to.
type mark struct {
	index uint64
	at    time.Time
}

// reached notes how far another manager is.
func (l *lag) reached(index uint64, at time.Time) {
	if n := len(l.marks); n > 0 && l.marks[n-1].index >= index {
		return
	}
	if len(l.marks) == maxMarks {
		l.marks = append(l.marks[:1], l.marks[2:]...) // the first tells the time
	}
	l.marks = append(l.marks, mark{index, at})
}

// of is for how long a manager that has applied the log up to an index has been behind; 0 for not at all.
func (l *lag) of(applied uint64, now time.Time) time.Duration {
	for len(l.marks) > 0 && l.marks[0].index <= applied {
		l.marks = l.marks[1:]
	}
	if len(l.marks) == 0 {
		return 0
	}
	return now.Sub(l.marks[0].at)
}
