package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/validate"
)

// TestLimitsCountCharacters tries texts of the longest length, and one character more, in scripts whose letters have
// several bytes.
func TestLimitsCountCharacters(t *testing.T) {
	for what, row := range map[string]struct {
		field   string
		limit   int
		command func(text string) state.Command
	}{
		"title of a project": {"title", state.MaxProjectTitle, func(text string) state.Command {
			return &state.ProjectCreated{
				Project: state.Project{ID: "p2", Title: text, Type: state.TypeProject},
				Owner:   "u1",
			}
		}},
		"title of a category": {"title", state.MaxProjectTitle, func(text string) state.Command {
			return &state.ProjectCreated{
				Project: state.Project{ID: "p2", Title: text, Type: state.TypeCategory},
				Owner:   "u1",
			}
		}},
		"title of a container": {"title", spec.MaxTitle, func(text string) state.Command {
			c := container("c1")
			c.Title = text
			return &state.ContainerCreated{Container: c, User: "ana"}
		}},
		"title of a template": {"title", spec.MaxTitle, func(text string) state.Command {
			spec := container("c1").Spec
			spec.Title = text
			return &state.TemplateCreated{Template: state.Template{ID: "t1", Project: "p1", Spec: spec}}
		}},
		"label of a container": {"labels", validate.MaxLabel, func(text string) state.Command {
			c := container("c1")
			c.Labels = map[string]string{"team": text}
			return &state.ContainerCreated{Container: c, User: "ana"}
		}},
		"name of a folder": {"name", state.MaxFileName, func(text string) state.Command {
			return &state.FolderAdded{Folder: state.Folder{ID: "d1", Project: "p1", Name: text, Owner: "u1"}}
		}},
		"description of a folder": {"description", state.MaxFileDescription, func(text string) state.Command {
			return &state.FolderAdded{
				Folder: state.Folder{ID: "d1", Project: "p1", Name: "data", Description: text, Owner: "u1"},
			}
		}},
		"name of a person": {"name", 255, func(text string) state.Command {
			return &state.UserCreated{User: state.User{ID: "u2", Name: "bo", FullName: text}}
		}},
	} {
		for _, letter := range []string{"x", "ü", "ﷺ", "🐭"} {
			f := newFixture(t)
			longest := strings.Repeat(letter, row.limit)
			if len(letter) > 1 {
				err := f.apply(row.command(longest)).Err
				require.Equal(t, fault.Invalid, fault.CodeOf(err), "%s: an older manager refuses it", what)
			}
			f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
			var refused *fault.Error
			require.ErrorAs(t, f.apply(row.command(longest+letter)).Err, &refused, what)
			require.NotEmpty(t, refused.Fields[row.field], what)
			require.Contains(t, refused.Fields[row.field][0].String(), "characters", what)
			f.must(row.command(longest))
		}
	}
}

// TestLimitsOfLongTextsSayBytes shows that a limit which is in bytes is not said to be in characters.
func TestLimitsOfLongTextsSayBytes(t *testing.T) {
	for field, change := range map[string]func(s *spec.Spec, text string){
		"description": func(s *spec.Spec, text string) { s.Description = text },
		"command":     func(s *spec.Spec, text string) { s.Command = text },
		"environment": func(s *spec.Spec, text string) { s.Environment = []byte(`{"A":"` + text + `"}`) },
	} {
		spec := container("c1").Spec
		change(&spec, strings.Repeat("ü", 100_000))
		var refused *fault.Error
		require.ErrorAs(t, spec.Validate(state.KnownLevel), &refused, field)
		require.Contains(t, refused.Fields[field][0].String(), " bytes.", field)
	}
}

func TestAZeroCharacterIsNoVariable(t *testing.T) {
	for value, zero := range map[string]bool{
		`"\u0000"`:               true,
		`"a\u0000b"`:             true,
		`["a", "\u0000"]`:        true,
		`{"a": "\u0000"}`:        true,
		`{"\u0000": 1}`:          true,
		`"\\\u0000"`:             true, // a backslash, and a zero character
		`"\\u0000\u0000"`:        true,
		`"\\u0000"`:              false, // the letters
		`"[^\\u0000-\\u007f]"`:   false,
		`["[^\\u0000-\\u007f]"]`: false,
		`"\\\\u0000"`:            false,
		`"\\U0000"`:              false,
		`"u0000"`:                false,
	} {
		spec := container("c1").Spec
		spec.Environment = []byte(`{"RE": ` + value + `}`)
		err := spec.Validate(state.KnownLevel)
		require.Equal(t, zero, err != nil, "%s: %v", value, err)
	}
	spec := container("c1").Spec
	spec.Environment = []byte(`{"RE": "\\u0000"}`)
	require.Error(t, spec.Validate(2), "older managers refuse it")
}
