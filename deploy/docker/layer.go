package main

import (
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// processors are those that Kiosc is built for, as Docker and as Debian's directories name them.
var processors = map[elf.Machine]struct{ docker, debian string }{
	elf.EM_X86_64:  {"amd64", "x86_64-linux-gnu"},
	elf.EM_AARCH64: {"arm64", "aarch64-linux-gnu"},
}

// fill writes the files of the image, and tells for which processor the program is.
func fill(to io.Writer, program string, from system, doc string) (processor string, err error) {
	binary, err := elf.Open(program)
	if err != nil {
		return "", fmt.Errorf("%s is no program for Linux: %w", program, err)
	}
	defer binary.Close()
	known, ok := processors[binary.Machine]
	if !ok {
		return "", fmt.Errorf("%s is for the processor %v, for which there is no image", program, binary.Machine)
	}
	programs, err := from.packetFilter(known.debian)
	if err != nil {
		return "", err
	}
	if err := from.addRestic(known.debian, programs); err != nil {
		return "", err
	}
	programs["usr/local/bin/kiosc"] = program
	authorities, err := from.authorities()
	if err != nil {
		return "", err
	}

	out := newArchive(to)
	// The owners count: a new volume takes them over from the directory in the image.
	out.directory("tmp", 0o1777, 0, 0)
	out.directory("run/kiosc", 0o750, 10001, 0)
	out.directory("var/lib/kiosc", 0o700, 10001, 10001)
	out.directory("var/lib/kiosc-agent", 0o700, 0, 0)
	out.file("etc/passwd", 0o644, []byte("root:x:0:0::/:\nkiosc:x:10001:10001::/var/lib/kiosc:\n"))
	out.file("etc/group", 0o644, []byte("root:x:0:\nkiosc:x:10001:\n"))
	out.file("etc/ssl/certs/ca-certificates.crt", 0o644, authorities)
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		content, err := os.ReadFile(programs[name])
		if err != nil {
			return "", err
		}
		out.file(name, 0o755, content)
	}
	for _, name := range []string{"iptables", "iptables-restore", "ip6tables", "ip6tables-restore"} {
		out.link("usr/sbin/"+name, path.Base(filter))
	}
	if doc != "" {
		err = filepath.WalkDir(doc, func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := os.ReadFile(file)
			out.file(path.Join("usr/share/doc", strings.TrimPrefix(file, doc)), 0o644, content)
			return err
		})
	}
	return known.docker, errors.Join(err, out.close())
}

// system is a directory with the files of a Linux system.
type system string

// authorities are the CA certificates.
func (s system) authorities() ([]byte, error) {
	for _, name := range []string{"etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt",
		"etc/ssl/ca-bundle.pem"} {
		if content, err := os.ReadFile(filepath.Join(string(s), name)); err == nil {
			return content, nil
		}
	}
	return nil, errors.New("there are no CA certificates: install ca-certificates")
}

// filter is the program behind iptables. This kind needs no lock and no CAP_NET_RAW, and works beside rules of the
// other kind.
const filter = "usr/sbin/xtables-nft-multi"

// packetFilter finds iptables, with its libraries and extensions: where they belong, and where they are.
func (s system) packetFilter(debian string) (map[string]string, error) {
	program := filepath.Join(string(s), filter)
	if _, err := os.Stat(program); err != nil {
		return nil, errors.New("xtables-nft-multi is missing: install iptables")
	}
	files := map[string]string{filter: program}
	if err := s.libraries(program, debian, files); err != nil {
		return nil, err
	}
	for name := range files {
		if !strings.HasPrefix(path.Base(name), "libxtables.so.") {
			continue
		}
		for _, extension := range []string{"xt_standard", "xt_conntrack", "xt_physdev", "xt_tcp", "xt_udp",
			"ip6t_icmp6"} {
			extension = path.Join(path.Dir(name), "xtables", "lib"+extension+".so")
			files[extension] = filepath.Join(string(s), extension)
		}
		return files, nil
	}
	return nil, errors.New("iptables doesn't use libxtables")
}

// addRestic adds restic and its libraries to files.
func (s system) addRestic(debian string, files map[string]string) error {
	for _, name := range []string{"usr/bin/restic", "usr/local/bin/restic"} {
		program := filepath.Join(string(s), name)
		if _, err := os.Stat(program); err == nil {
			files[name] = program
			return s.libraries(program, debian, files)
		}
	}
	return errors.New("restic is missing: install restic")
}

// libraries adds to files what a program or library needs to be loaded, and what that needs.
func (s system) libraries(program, debian string, files map[string]string) error {
	binary, err := elf.Open(program)
	if err != nil {
		return err
	}
	defer binary.Close()
	names, err := binary.ImportedLibraries()
	if err != nil {
		return err
	}
	for _, part := range binary.Progs {
		if part.Type == elf.PT_INTERP { // the loader, which has a fixed place
			loader, err := io.ReadAll(part.Open())
			if err != nil {
				return err
			}
			name := strings.Trim(string(loader), "/\x00")
			if _, files[name], err = s.library(path.Base(name), debian); err != nil {
				return err
			}
		}
	}
	for _, name := range names {
		place, file, err := s.library(name, debian)
		if err != nil {
			return err
		}
		if slices.Contains(slices.Collect(maps.Values(files)), file) {
			continue
		}
		files[place] = file
		if err := s.libraries(file, debian, files); err != nil {
			return err
		}
	}
	return nil
}

// library finds a library in the directories in which loaders look.
func (s system) library(name, debian string) (place, file string, err error) {
	for _, dir := range []string{"usr/lib/" + debian, "lib/" + debian, "usr/lib64", "lib64"} {
		place = path.Join(dir, name)
		file = filepath.Join(string(s), place)
		if _, err := os.Stat(file); err == nil {
			return place, file, nil
		}
	}
	return "", "", fmt.Errorf("the library %s is missing", name)
}
