// Package misuse has one of each mistake that the extractor reports.
package misuse

import "kiosc/cluster/msg"

func Messages(title string, text msg.Text) []any {
	return []any{
		msg.New("%s has %d apps.", title, 2),
		msg.Text(title),
		text + "!",
		string(text),
		msg.New("%s is down."),
		msg.New("%d apps", title),
		msg.Enum(title),
		msg.Join(" and ", text, text),
	}
}
