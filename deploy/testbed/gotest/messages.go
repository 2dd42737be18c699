package main

import (
	"regexp"
	"strings"
)

// final stands for a failure that no entry of retry.txt can match.
const final = ""

var (
	// callSite begins the text of each t.Error, t.Fatal and t.Log. It may follow an incomplete line of other output.
	callSite = regexp.MustCompile(`(?m) {4}\S+\.go:\d+:(?: |$)`)
	// unfinished captures the message of a testify assertion that reports a timeout or a step's error. All other
	// assertions compare results.
	unfinished = regexp.MustCompile(`\A\s*Error Trace:.*\n(?: +\t +\t.*\n)*` +
		` +\tError: +\t(?:waited in vain|Condition never satisfied|Received unexpected error:)\n(?: +\t +\t.*\n)*` +
		` +\tTest: .*\n +\tMessages: +\t(.*)`)
)

// failureMessages returns the first line of each message in the output of a failed test. The output does not
// distinguish t.Log from t.Error, so both count. Text from t.Output has no call site, and does not count.
func failureMessages(output string) (messages []string) {
	for _, text := range callSite.Split(output, -1)[1:] {
		// An assertion of testify has no text on the line of its call site, so it is final unless it is matched below.
		message, _, _ := strings.Cut(text, "\n")
		if match := unfinished.FindStringSubmatch(text); match != nil {
			message = match[1]
		}
		messages = append(messages, message)
	}
	return messages
}
