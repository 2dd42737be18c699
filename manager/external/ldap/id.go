package ldap

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
	"github.com/google/uuid"
)

const (
	attrGUID = "objectGUID"
	attrUUID = "entryUUID"
	// maxID is the maximum length of an ID, in bytes. Longer ones are refused, because truncated IDs could collide.
	maxID = 255
)

// idAttributes are the attributes that can identify an entry, in order of preference.
func (d *Directory) idAttributes() []string {
	if d.cfg.IDAttribute != "" {
		return []string{d.cfg.IDAttribute}
	}
	return []string{attrGUID, attrUUID}
}

// id returns an entry's Person.ID. The encoding is reversible, so different values never share an ID.
func (d *Directory) id(e *ldap.Entry) (string, error) {
	for _, attribute := range d.idAttributes() {
		values, guid := e.GetEqualFoldAttributeValues(attribute), strings.EqualFold(attribute, attrGUID)
		switch {
		case len(values) == 0, guid && len(values[0]) != len(uuid.Nil):
			continue
		case len(values) > 1 || values[0] == "" || len(values[0]) > maxID:
			return "", fmt.Errorf("%w: %s of %q is not a single value of 1 to %d bytes", ErrUnclear, attribute, e.DN,
				maxID)
		case guid:
			return d.qualify(swapGUID(uuid.UUID([]byte(values[0]))).String()), nil
		}
		return d.qualify(url.QueryEscape(values[0])), nil
	}
	return "", nil
}

// swapGUID converts between the byte order in which Active Directory stores a GUID and the one its tools display.
func swapGUID(id uuid.UUID) uuid.UUID {
	slices.Reverse(id[0:4])
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	return id
}

// FindByID looks up the entry with a Person.ID. An entry that the user filter no longer matches is ErrNoSuchUser.
func (d *Directory) FindByID(ctx context.Context, id string) (Person, error) {
	escaped, _, _ := strings.Cut(id, "@")
	value, err := url.QueryUnescape(escaped)
	if err != nil {
		return Person{}, fmt.Errorf("%w: invalid ID %q", ErrUnclear, id)
	}
	var terms string
	for _, attribute := range d.idAttributes() {
		stored := value
		if guid, err := uuid.Parse(value); err == nil && strings.EqualFold(attribute, attrGUID) {
			guid = swapGUID(guid)
			stored = string(guid[:])
		}
		terms += equals(attribute, stored)
	}
	p, err := d.lookUp(ctx, func(ctx context.Context) (match, error) { return d.searchBy(ctx, "(|"+terms+")") })
	if err == nil && p.ID != id {
		return Person{}, ErrNoSuchUser
	}
	return p, err
}

func equals(attribute, value string) string {
	return "(" + attribute + "=" + ldap.EscapeFilter(value) + ")"
}
