//go:build linux

package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"kiosc/cluster/textfile"
)

const (
	passphrase     = "KIOSC_BACKUPS_PASSPHRASE"
	passphraseFile = passphrase + "_FILE"
)

// copyNames are the names of copies in the settings directory. Other files are named after their variable.
var copyNames = map[string]string{"KIOSC_TLS_CERT": "tls.crt", "KIOSC_TLS_KEY": "tls.key", passphraseFile: "passphrase"}

func namesFile(variable string) bool {
	return copyNames[variable] != "" || variable == "AWS_CA_BUNDLE" || strings.HasSuffix(variable, "_FILE")
}

// inline replaces a secret's file by its content, so that no copy outlives the first start.
func inline(given map[string]string, name string) error {
	file := given[name+"_FILE"]
	if file == "" {
		return nil
	}
	raw, err := os.ReadFile(file)
	if err == nil {
		raw, err = textfile.Decode(raw)
	}
	if err != nil {
		return mistake("%s_FILE cannot be read: %v", name, err)
	}
	given[name] = strings.TrimRight(string(raw), "\r\n")
	delete(given, name+"_FILE")
	return nil
}

// planCopy makes a file readable for the manager, and returns the variable's value. The manager cannot read most
// originals, such as certbot's or those in a home directory.
func (p *Plan) planCopy(variable, source string) (string, error) {
	n := p.manager
	source, err := filepath.Abs(source)
	if err != nil {
		return "", fmt.Errorf("locating the file for %s: %w", variable, err)
	}
	content, err := os.ReadFile(source)
	if err != nil {
		return "", mistake("the file for %s cannot be read: %v", variable, err)
	}
	present := n.env.values[variable]
	if info, err := os.Lstat(source); err == nil && info.Mode().IsRegular() && filepath.Dir(source) == p.machine.etc {
		if present != source {
			p.planAccess(source)
		}
		return source, nil
	}
	if old, err := os.ReadFile(present); err == nil && bytes.Equal(old, content) {
		return present, nil
	}
	name := copyNames[variable]
	if name == "" {
		name = strings.ReplaceAll(strings.ToLower(strings.TrimSuffix(variable, "_FILE")), "_", "-")
	}
	target := filepath.Join(p.machine.etc, name)
	n.standIns[variable] = source
	if info, err := os.Lstat(target); err == nil {
		old, _ := os.ReadFile(target)
		renewal := strings.HasPrefix(variable, "KIOSC_TLS_") && present == target && !issuedLater(old, content)
		switch {
		case bytes.Equal(old, content):
			p.planAccess(target)
			return target, nil
		case !info.Mode().IsRegular() || !renewal && (variable == passphraseFile || !n.owns(variable)):
			return "", mistake("%s (%s) differs from %s, and setup does not overwrite it. Move it away, or omit the "+
				"option", target, variable, source)
		}
	}
	p.add(fmt.Sprintf("Copy %s to %s (root:kiosc, 0640)", source, target), func(context.Context) error {
		return writeFile(target, content, 0o640, -1, p.machine.gid)
	})
	if variable == "KIOSC_TLS_CERT" && present == "" {
		p.note("Kiosc uses a copy of the certificate. After each renewal, for example in certbot's --deploy-hook, " +
			"run setup again with --tls-cert and --tls-key. This restarts nothing.")
	}
	return target, nil
}

// planAccess lets the manager read an existing file.
func (p *Plan) planAccess(path string) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm() == 0o640 && int(info.Sys().(*syscall.Stat_t).Gid) == p.machine.gid {
		return
	}
	p.add("Give "+path+" the group kiosc and the mode 0640", func(context.Context) error {
		if err := os.Chmod(path, 0o640); err != nil {
			return err
		}
		return os.Chown(path, -1, p.machine.gid)
	})
}

// planPassphrase provides the passphrase of new backup settings. It reuses an existing file, which older backups need.
func (p *Plan) planPassphrase() error {
	n := p.manager
	path := filepath.Join(p.machine.etc, copyNames[passphraseFile])
	if !slices.Contains(n.changed, "KIOSC_BACKUPS_DIR") && !(n.New && n.has("KIOSC_BACKUPS_DIR")) {
		return nil
	}
	joined := n.has("KIOSC_JOIN")
	p.progress.Backup = !joined // only the leader takes backups
	switch {
	case n.has(passphrase):
		path = n.env.values[passphraseFile]
	case joined:
		return mistake("all managers need the same backup passphrase. Copy it from another manager, and specify " +
			"--passphrase-file")
	case exists(path):
		p.planAccess(path)
	default:
		generated := rand.Text()
		n.standIns[passphrase], n.standIns[passphraseFile] = generated, ""
		p.add("Generate the backup passphrase in "+path+" (root:kiosc, 0640)", func(context.Context) error {
			return writeFile(path, []byte(generated+"\n"), 0o640, -1, p.machine.gid)
		})
	}
	if path == "" {
		return nil
	}
	p.note("Keep a copy of %s away from this machine. No backup can be restored without it.", path)
	return n.set(passphraseFile, path)
}
