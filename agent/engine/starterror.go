package engine

import (
	"fmt"
	"regexp"

	"kiosc/cluster/msg"
)

// Docker has no codes for these errors.
var (
	noGPU     = regexp.MustCompile(`could not select device driver|no known GPU vendor found`) // up to 28, and from 29
	noProgram = regexp.MustCompile(`exec: ("[^"]*"): (?:executable file not found|stat .*: no such file or directory)`)
	// noChain matches the errors of both firewall backends.
	noChain = regexp.MustCompile(`(?s)-[AIj] DOCKER.*No chain/target/match by that name|load target .DOCKER|` +
		`Chain 'DOCKER[^']*' does not exist|No such file or directory.*(?:docker-bridges|rule in chain DOCKER)`)
	// noModule takes precedence, because iptables reports a missing extension like a missing chain.
	noModule    = regexp.MustCompile(`missing kernel module|Couldn't load match|do you need to insmod`)
	rulesFailed = regexp.MustCompile(`(?i)Failed to Setup IP tables|No chain/target/match by that name`)
)

// explainStart adds the cause and advice to the error of a start.
func explainStart(err error) error {
	if err == nil {
		return nil
	}
	if noGPU.MatchString(err.Error()) {
		return fmt.Errorf("this Docker host has no GPU that Docker can use; select a GPU host with a placement "+
			"constraint such as node.labels.gpu == true (%w)", err)
	}
	if named := unmounted.FindStringSubmatch(err.Error()); named != nil {
		return fmt.Errorf("%w (%w)", &dataFault{named[1], "its NFS export cannot be mounted"}, err)
	}
	if named := noProgram.FindStringSubmatch(err.Error()); named != nil {
		return msg.Error(msg.New("the image has no program %s; check the entrypoint and the command (%s)", named[1],
			err), err)
	}
	return explainRules(err)
}

// explainRules adds the remedy to an error that Docker returns after its firewall rules were flushed.
func explainRules(err error) error {
	if text := err.Error(); !noChain.MatchString(text) || noModule.MatchString(text) {
		if rulesFailed.MatchString(text) { // a restart would not help, but another host may
			return msg.Error(msg.New("Docker cannot write its firewall rules on this host (%s)", err), err,
				ErrHostFault)
		}
		return err
	}
	return msg.Error(msg.New("Docker's firewall rules are missing on this host; an administrator must run "+
		"\"systemctl restart docker\" there (%s)", err), err, ErrHostFault)
}
