package notices_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/external/mail"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/site"
)

const address = "https://kiosc.example.org"

// fixture is a site whose people have mail addresses, and whose notices one sender after the other sends.
type fixture struct {
	*managertest.Site
	box      *testbed.Mailbox
	webhook  notices.WebhookConfig
	concerns atomic.Pointer[[]site.Concern]
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Site: managertest.New(t, service.Config{Address: address}), box: testbed.NewMailbox(t)}
	f.Fill()
	for name, id := range f.Users {
		f.Do(&state.UserChanged{ID: id, Email: new(name + "@example.org")})
	}
	f.concerns.Store(new([]site.Concern))
	return f
}

// lead sends notices until stop is called.
func (f *fixture) lead() (stop func()) {
	f.T.Helper()
	mailer, err := mail.New(mail.Config{URL: "smtp://" + f.box.Address, Sender: "kiosc@example.org"})
	require.NoError(f.T, err)
	sender := notices.NewSender(notices.SenderConfig{
		Node:     f.Node,
		Mail:     mailer,
		Webhook:  f.webhook,
		Address:  address,
		Concerns: func(context.Context) ([]site.Concern, error) { return *f.concerns.Load(), nil },
		Zone:     time.UTC,
		Pace: notices.Pace{Gather: time.Nanosecond, Pause: time.Nanosecond, Retry: time.Millisecond,
			Look: time.Millisecond, Over: time.Nanosecond},
		Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { sender.Lead(ctx) })
	stop = sync.OnceFunc(func() { cancel(); running.Wait() })
	f.T.Cleanup(stop)
	return stop
}

// mail is the next one that arrives.
func (f *fixture) mail() testbed.Mail {
	f.T.Helper()
	select {
	case m := <-f.box.Mails:
		return m
	case <-time.After(managertest.Patience):
		require.FailNow(f.T, "no mail has come")
		return testbed.Mail{}
	}
}

// stops has the leader stop an app that nobody uses.
func (f *fixture) stops(title string) {
	f.T.Helper()
	id := f.Running(title)
	c, _ := f.Read(id)
	f.Do(&state.ActionScheduled{
		Container:  id,
		Generation: c.Status().Generation,
		Seen:       c.Status().State,
		Action:     state.Stop,
		Why:        "Nobody has used it.",
		At:         time.Now().UTC(),
	})
}

func TestManyNotices_AreOneMail(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"contributor", "guest"} {
		f.Do(&state.MailsSet{User: f.Users[name], Project: f.Project, Mails: state.MailsSoon})
	}
	for i := range 60 {
		f.stops(fmt.Sprint("App ", i))
	}
	f.Do(&state.RoleRemoved{Project: f.Project, User: f.Users["contributor"]})
	f.box.Refuse.Store(true)
	stop := f.lead()
	require.Eventually(t, func() bool { return f.box.Refused.Load() > 1 }, managertest.Patience, time.Millisecond)
	f.box.Refuse.Store(false)
	got := f.mail()
	for got.To == "root@example.org" { // who is told of the mail server
		got = f.mail()
	}
	require.Equal(t, "owner@example.org", got.To, "neither who has left nor who may not read logs gets anything")
	require.Equal(t, "App 0 was stopped, and 59 more", got.Subject)
	require.Contains(t, got.Text, "App 49 in Mice is no longer running. Nobody has used it. You can start it again "+
		"at any time.\n"+address+"/containers/detail/")
	require.NotContains(t, got.Text, "App 50 ")
	require.Contains(t, got.Text, "10 more notifications")

	stop()
	f.lead()
	f.Do(&state.TestNoticeGiven{User: f.Users["root"], At: time.Now().UTC()})
	require.Equal(t, "root@example.org", f.mail().To, "the next leader doesn't repeat what was sent")
}

func TestMailsOfADay(t *testing.T) {
	f := newFixture(t)
	f.Do(&state.MailsSet{User: f.Users["owner"], Mails: state.MailsDaily})
	f.Do(&state.LanguageSet{User: f.Users["owner"], Language: "de"})
	now := time.Now().UTC()
	for _, at := range []time.Time{now.Add(-25 * time.Hour), now.Add(-24 * time.Hour), now.Add(24 * time.Hour),
		now.Add(-100 * time.Hour)} {
		f.Do(&state.TestNoticeGiven{User: f.Users["owner"], At: at})
	}
	f.lead()
	require.Equal(t, "Testmitteilung und 1 weitere", f.mail().Subject,
		"neither that of today nor one that is too old")
}

// receiver is where a webhook leads.
type receiver struct {
	t       *testing.T
	config  *notices.WebhookConfig
	answers []int // of the first requests; then 204
	ids     chan string
	asked   int
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	var notice struct {
		ID   string `json:"sodar_uuid"`
		Text string
	}
	at, wrong := strconv.ParseInt(request.Header.Get("Webhook-Timestamp"), 10, 64)
	if err != nil || wrong != nil || json.Unmarshal(body, &notice) != nil || notice.Text == "" ||
		notice.ID != request.Header.Get("Webhook-Id") ||
		r.config.Sign(notice.ID, time.Unix(at, 0), body) != request.Header.Get("Webhook-Signature") {
		r.t.Errorf("this is no notice: %v %s", request.Header, body)
	}
	r.asked++
	r.ids <- notice.ID
	if r.asked <= len(r.answers) {
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(r.answers[r.asked-1])
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func TestWebhook_UntilItIsTaken(t *testing.T) {
	f := newFixture(t)
	r := &receiver{t: t, config: &f.webhook, answers: []int{500, 307, 404, 200, 422}, ids: make(chan string, 100)}
	server := httptest.NewServer(r)
	defer server.Close()
	f.webhook = notices.WebhookConfig{URL: server.URL + "/hook", Secret: []byte("a secret")}
	for range 3 {
		f.Do(&state.TestNoticeGiven{At: time.Now().UTC()})
	}
	f.lead()
	var ids []string
	for range 6 {
		select {
		case id := <-r.ids:
			ids = append(ids, id)
		case <-time.After(managertest.Patience):
			require.FailNow(t, "nothing is posted", ids)
		}
	}
	first, refused, last := ids[0], ids[4], ids[5]
	require.Equal(t, []string{first, first, first, first, refused, last}, ids, "in order, and until each is answered")
	require.NotEqual(t, first, refused)
	require.NotEqual(t, refused, last)
}

func TestAdministratorsAreToldWhatCannotBeSent(t *testing.T) {
	f := newFixture(t)
	f.webhook = notices.WebhookConfig{URL: "http://" + testbed.FreeAddr(t) + "/hidden", Secret: []byte("a secret")}
	f.Do(&state.TestNoticeGiven{At: time.Now().UTC()})
	f.lead()
	got := f.mail()
	require.Equal(t, "root@example.org", got.To)
	require.Contains(t, got.Subject, "Notifications cannot be sent to the webhook: ")
	require.NotContains(t, got.Text, "hidden", "the address may have a secret in it")
}

// TestSignatures compares one with that of the rules' own example.
func TestSignatures(t *testing.T) {
	secret, err := notices.ParseWebhookSecret("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	require.NoError(t, err)
	c := notices.WebhookConfig{Secret: secret}
	require.Equal(t, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
		c.Sign("msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`)))
	for _, wrong := range []string{"", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "whsec_c2hvcnQ=", "whsec_?"} {
		_, err := notices.ParseWebhookSecret(wrong)
		require.Error(t, err, wrong)
		_, err = notices.ParseWebhookURL(wrong)
		require.Error(t, err, wrong)
	}
}

func TestConcerns_AreToldOnceAndWhenTheyAreOver(t *testing.T) {
	f := newFixture(t)
	notice := func(subject string) {
		t.Helper()
		got := f.mail()
		require.Equal(t, [2]string{"root@example.org", subject}, [2]string{got.To, got.Subject})
	}
	disk := site.Concern{Key: "disk", Text: "The disk is nearly full: 2 GB are free. Make room."}
	f.concerns.Store(&[]site.Concern{disk, {Key: "new", Text: "It is too soon.", Patience: time.Hour}})
	stop := f.lead()
	notice("The disk is nearly full: 2 GB are free")

	stop()
	disk.Text = msg.Verbatim(strings.Replace(disk.Text.String(), "2", "1", 1))
	f.concerns.Store(&[]site.Concern{disk, {Key: "host", Text: "The Docker host d1 is down."}})
	f.lead()
	notice("The Docker host d1 is down")
	f.concerns.Store(&[]site.Concern{disk})
	notice("Resolved: The Docker host d1 is down")
}
