package importer_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/importer"
)

// uuid is that of deploy/import/testdata.
func uuid(n string) string { return "00000000-0000-4000-8000-000000000" + n }

func sample(t *testing.T) string {
	t.Helper()
	raw, err := os.ReadFile("dump/testdata/export.json")
	require.NoError(t, err)
	return string(raw)
}

// newSite is one as a new cluster has it.
func newSite(t *testing.T) *managertest.Site {
	s := managertest.New(t, service.Config{Dir: t.TempDir(), Site: service.Settings{DelegateLimit: 1}})
	s.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	first := s.User("admin", true)
	demo := state.Project{ID: "demo", Title: "Demo", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Project: demo, Owner: first.ID})
	return s
}

func run(t *testing.T, s *managertest.Site, export string, o importer.Options) *importer.Report {
	t.Helper()
	report, err := s.Service.Importer.Import(context.Background(), auth.Operator(), strings.NewReader(export), o)
	require.NoError(t, err)
	return report
}

// about has the notes of a report by what they are about.
func about(r *importer.Report) map[string][]string {
	all := make(map[string][]string)
	for _, n := range r.Notes {
		all[n.UUID] = append(all[n.UUID], n.Text)
	}
	for _, c := range r.Containers {
		all[c.UUID] = append(all[c.UUID], c.Notes...)
	}
	return all
}

// edgeCases has for each odd thing of the sample what the report must say of it.
var edgeCases = map[string][]string{
	uuid("001"): {"The user replaces this cluster's admin and keeps the password from the original Kiosc."},
	uuid("004"): {"The export does not identify the OpenID provider"},
	uuid("006"): {"A user name must have 1 to 150 letters"},
	uuid("007"): {"The password hash has an unsupported format. Set a password with \"kiosc user passwd weak\"."},
	uuid("008"): {"A user named eve already exists."},

	uuid("102"): {"\"nonsense\" was dropped from the IP allowlist", "Access is restricted to 127.0.0.0/8",
		"It has more delegates than this site allows (1, PROJECTROLES_DELEGATE_LIMIT)"},
	uuid("104"): {"It was renamed from \" Mice \".", "It was renamed to \"Mice (2)\""},
	uuid("105"): {"It was renamed from \"Mice / Rats\"."},
	uuid("106"): {"It was renamed to \"Category (2)\""},
	uuid("107"): {"It has 0 owners"},
	uuid("108"): {"It has 2 owners"},
	uuid("214"): {"The user does not exist."},
	uuid("216"): {"The finder role applies only to categories."},
	uuid("302"): {"This role cannot be assigned by invitation."},
	uuid("311"): {"does not use TLS"},
	uuid("313"): {"Peer sites are not imported."},
	"":          {"This setting is not imported. Values skipped: 2."},
	uuid("403"): {"The environment was dropped, because it is not a JSON object: LEVEL=info"},

	uuid("503"): {"The environment was dropped, because it is not a JSON object: [\"LEVEL\"]"},
	uuid("504"): {"lost the values of A, B", "The secret key \"MISSING\" was dropped"},
	uuid("505"): {"The timeout was reduced from 7200", "The number of retries was reduced from 1000",
		"The inactivity threshold is 9999 days, but the site's maximum of 7 applies."},
	uuid("507"): {"The heartbeat URL https://elsewhere.example.org/health was dropped"},
	uuid("508"): {"The tag \"1.4\" was part of the image name."},
	uuid("509"): {"App path was cleared, because \"start?tab=1#top\" is invalid"},
	uuid("510"): {"Command was cleared, because \"run \\\"unclosed\" is invalid"},
	uuid("511"): {"It was renamed to \"App (2)\""},
	uuid("512"): {"The project does not exist."},

	uuid("601"): {"Its public link was dropped"},
	uuid("603"): {"Its content is missing"},
	uuid("604"): {"The invalid content type \"no type\" was replaced with application/octet-stream."},
	uuid("605"): {"A name cannot contain line breaks"},
	uuid("606"): {"Its content in the original database is corrupt."},
	uuid("607"): {"There is no such folder."},
	uuid("653"): {"A name cannot contain / or \\."},
	uuid("661"): {"Hyperlinks are not imported: https://paper.example"},
}

func TestImport(t *testing.T) {
	s, export := newSite(t), sample(t)
	trial := run(t, s, export, importer.Options{DryRun: true})
	s.View(func(tx *state.Tx) error {
		require.Empty(t, tx.ImportSource(), "a dry run changes nothing")
		return nil
	})
	report := run(t, s, export, importer.Options{})
	require.Equal(t, report.Counts, trial.Counts)
	notes := about(report)
	require.Equal(t, notes, about(trial), "and foresees everything")
	for id, want := range edgeCases {
		require.Len(t, notes[id], len(want), id)
		for i := range want {
			require.Contains(t, notes[id][i], want[i], id)
		}
		delete(notes, id)
	}
	require.Len(t, notes, 2+3, "expired and unreadable tokens, and containers without a word: %v", notes)
	var start []string
	for _, c := range report.Containers {
		if c.Start {
			start = append(start, c.UUID)
		}
	}
	require.Equal(t, []string{uuid("501"), uuid("505")}, start)
	require.Equal(t, 3, report.Checked.Files)

	t.Run("what has come", func(t *testing.T) { checkState(t, s) })
	t.Run("again", func(t *testing.T) {
		before := s.Store().AppliedIndex()
		s.Do(&state.UserChanged{ID: uuid("002"), FullName: new("Mona Leeds")})
		again := run(t, s, export, importer.Options{})
		for i, c := range again.Counts {
			if c.Kind != "log line" && c.Kind != "event" {
				require.Equal(t, client.ImportCount{Kind: c.Kind, Here: report.Counts[i].New,
					LeftOut: report.Counts[i].LeftOut}, *c)
			}
		}
		require.Equal(t, report.Checked.Events, again.Checked.Events, "nothing has come, so nothing is told")
		require.Less(t, s.Store().AppliedIndex(), before+15)
		s.View(func(tx *state.Tx) error {
			u, _, err := tx.User(uuid("002"))
			require.Equal(t, "Mona Leeds", u.FullName)
			return err
		})
	})
}

// checkState looks at what has come of the sample.
func checkState(t *testing.T, s *managertest.Site) {
	c, _ := s.Read(uuid("501"))
	require.JSONEq(t, `{"LEVEL": "info", "PASSWORD": "<masked>"}`, string(c.Spec().Environment))
	secret, err := make(pki.Key, 32).Open(c.Container.Secrets["PASSWORD"], state.SecretContext(c.ID, "PASSWORD"))
	require.NoError(t, err)
	require.Equal(t, `"hunter2"`, string(secret))
	require.Equal(t, state.Start, c.Status().Action)
	require.False(t, c.Status().Pending() || c.Status().Differs(), "nothing is begun")
	text, _ := s.Read(uuid("502"))
	require.JSONEq(t, `{"LEVEL": "info"}`, string(text.Spec().Environment))
	heartbeat, _ := s.Read(uuid("506"))
	require.Equal(t, "/health?x=1", heartbeat.Spec().HeartbeatURL)
	s.View(func(tx *state.Tx) error {
		mona, _, err1 := tx.User(uuid("002"))
		require.Equal(t, []string{"mona@home.example"}, mona.AdditionalEmails)
		ben, _, err2 := tx.User(uuid("003"))
		require.Equal(t, state.AuthLDAP, ben.Auth())
		listed, _, err3 := tx.Template(uuid("402"))
		require.JSONEq(t, `{"LEVEL": "info"}`, string(listed.Environment))
		invite, ok, err4 := tx.Invite(auth.HashSecret("inviteinviteinviteinviteinvite01"))
		require.True(t, ok)
		require.Equal(t, uuid("102"), invite.Project)
		mice, _, err5 := tx.Project(uuid("102"))
		require.Equal(t, []string{"127.0.0.0/8"}, mice.Access.AllowList)
		upstream, _, err6 := tx.Project(uuid("110"))
		require.True(t, upstream.Upstream)
		token, ok, err7 := tx.Token(auth.HashToken(strings.Repeat("0123456789abcdef", 4)))
		require.True(t, ok)
		require.Equal(t, mona.ID, token.User)
		lines, _, err8 := tx.LogTail(c.ID, 100)
		require.Len(t, lines, 5)
		require.Equal(t, "[2025-03-22 20:00:00 INFO anonymous] (Object) What is this", lines[4].Format(time.UTC))
		events, err9 := tx.EventPage(uuid("102"), false, 0, 10, nil)
		require.Len(t, events, 3)
		require.Equal(t, state.EventFailed, events[0].Status)
		require.Equal(t, uuid("702"), events[0].Of)
		require.Equal(t, "[imported]", events[2].Via)
		return errors.Join(err1, err2, err3, err4, err5, err6, err7, err8, err9)
	})
}

func TestImport_Refuses(t *testing.T) {
	s, export := newSite(t), sample(t)
	try := func(s *managertest.Site, a auth.Actor, export string) error {
		_, err := s.Service.Importer.Import(context.Background(), a, strings.NewReader(export), importer.Options{})
		return err
	}
	require.ErrorIs(t, try(s, auth.Actor{User: s.User("mona", false)}, export), auth.ErrNotAdmin)
	require.ErrorContains(t, try(s, auth.Operator(), export), "This cluster is already in use")
	require.ErrorContains(t, try(s, auth.Operator(), "nonsense"), "not an export")

	s = newSite(t)
	cut := export[:strings.LastIndex(export, `{"end"`)]
	require.ErrorContains(t, try(s, auth.Operator(), cut), "is truncated")
	run(t, s, export, importer.Options{})
	other := strings.Replace(export, "2021-06-30", "2022-06-30", 1)
	require.ErrorContains(t, try(s, auth.Operator(), other), "imported from a different Kiosc installation")

	old := managertest.New(t, service.Config{})
	require.ErrorContains(t, try(old, auth.Operator(), export), "upgrade them first")
}

func TestImport_Options(t *testing.T) {
	s := newSite(t)
	run(t, s, sample(t), importer.Options{WithoutLogs: true, DropIPLimits: true})
	s.View(func(tx *state.Tx) error {
		lines, _, err := tx.LogTail(uuid("501"), 100)
		require.Empty(t, lines)
		p, _, err2 := tx.Project(uuid("102"))
		require.Nil(t, p.Access)
		return errors.Join(err, err2)
	})
}

func TestStart(t *testing.T) {
	s := newSite(t)
	run(t, s, sample(t), importer.Options{})
	ctx, moving := context.Background(), s.Service.Importer
	_, err := moving.Start(ctx, auth.Actor{}, nil)
	require.ErrorIs(t, err, auth.ErrNotAdmin)
	for range 2 {
		started, err := moving.Start(ctx, auth.Operator(), []string{uuid("501"), uuid("599")})
		require.NoError(t, err)
		require.Contains(t, started[1].Refused, "No imported app")
		c, _ := s.Read(uuid("501"))
		require.True(t, c.Status().Pending())
		require.Equal(t, "mona", c.Status().ActionUser, "as the owner of the project")
		require.Equal(t, uint64(1), c.Status().Generation, "once")
	}
}

func TestImport_SanitizesInvalidValues(t *testing.T) {
	s := newSite(t)
	report := run(t, s, strings.NewReplacer(
		`"extra": {"retries": 0}`, `"extra": {"by": ["J`+"\xf6"+`rg"]}`,
		`"start {container}"`, `"start\u0000"`,
		`"Created", "time": "2025-03-02T08:00:00+00:00"`, `"Created", "time": "9999-12-31T23:00:00-05:00"`,
	).Replace(sample(t)), importer.Options{})
	require.Contains(t, fmt.Sprint(report.Notes), "outside the years 0 to 9999")
	var events []string
	s.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			events = append(events, e.Description+e.Extra["by"])
			return true
		})
	})
	require.Contains(t, events, "start\uFFFD[\"Jörg\"]")
	require.Contains(t, fmt.Sprint(report.Notes), "It is not UTF-8")
}

func TestImport_ProjectsOfSkippedUsersGoToAdmin(t *testing.T) {
	for name, export := range map[string]string{
		"_svc": strings.Replace(sample(t), `"name": "mona"`, `"name": "_svc"`, 1),
		"EVE": strings.NewReplacer(`"user": "`+uuid("002"), `"user": "`+uuid("008"),
			`"owner": "`+uuid("002"), `"owner": "`+uuid("008")).Replace(sample(t)),
	} {
		s := newSite(t)
		report := run(t, s, export, importer.Options{})
		require.Contains(t, about(report)[uuid("102")], "Its owner "+name+" was not imported, so it belongs to admin.")
		require.False(t, report.Containers[0].LeftOut)
		require.Equal(t, 3, report.Checked.Files)
		s.View(func(tx *state.Tx) error {
			owner, _, err := tx.OwnerOf(uuid("102"))
			require.Equal(t, uuid("001"), owner.User)
			return err
		})
	}
}

func TestImport_KeepsText(t *testing.T) {
	const title = "👩\u200d🔬 می\u200cخواهم"
	s := newSite(t)
	report := run(t, s, strings.NewReplacer(`"title": "App"`, `"title": "`+title+`"`,
		"What is this", `two\r\nlines\n`, "listening at 8080", strings.Repeat("x", 70_000)).Replace(sample(t)),
		importer.Options{})
	require.Contains(t, about(report)[""], "Values that were too long are truncated: 1.")
	c, _ := s.Read(uuid("501"))
	require.Equal(t, title, c.Spec().Title)
	s.View(func(tx *state.Tx) error {
		lines, _, err := tx.LogTail(c.ID, 2)
		require.Equal(t, []string{"two", "lines"}, []string{lines[0].Text, lines[1].Text})
		return err
	})
}

func TestImport_SavedOnWindows(t *testing.T) {
	want := run(t, newSite(t), sample(t), importer.Options{})
	crlf := strings.ReplaceAll(sample(t), "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	require.NoError(t, err)
	for _, export := range []string{"\ufeff" + crlf, utf16} {
		s := newSite(t)
		_, err := s.Service.Importer.Import(t.Context(), auth.Operator(), strings.NewReader(export[:5001]),
			importer.Options{})
		require.ErrorContains(t, err, "nothing was imported")
		require.Equal(t, want, run(t, s, export, importer.Options{}))
	}
}
