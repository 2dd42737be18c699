package notation

import (
	"regexp"
	"strings"

	"github.com/docker/go-units"

	"kiosc/cluster/msg"
)

var sizeForm = regexp.MustCompile(`^(.*[\d.]) *(?:([kmgtp])(?:i|ilo|ega|iga|era|eta|[ie]bi)?)?(?:b|bytes?)?$`)

// Size parses a number of bytes, such as 512m, 2Gi or 1,5 GB. As in Docker, all units are powers of 1024.
func Size(text string) (int64, error) {
	if len(text) > maxQuantity {
		return 0, ErrSyntax
	}
	m := sizeForm.FindStringSubmatch(strings.ToLower(Clean(text)))
	if m == nil {
		return 0, ErrSyntax
	}
	number, err := Decimal(m[1])
	if err == ErrSyntax {
		number = m[1] // Docker also accepts 10_000
	} else if err != nil {
		return 0, err
	}
	n, err := units.RAMInBytes(number + m[2])
	if err != nil || n < 0 || n > 1<<62 { // the library does not detect overflow
		return 0, ErrSyntax
	}
	return n, nil
}

// Memory is Size for amounts of memory, where a small number without a unit is unlikely to mean bytes.
func Memory(text string) (int64, error) {
	if n, err := Number(text); err == nil && n > 0 && n < units.MiB {
		text = Clean(text)
		return 0, msg.Error(msg.New("Without a unit, %s means bytes. Add one, as in %s MiB or %s GiB.",
			text, text, text))
	}
	return Size(text)
}
