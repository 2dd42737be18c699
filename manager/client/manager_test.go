package client_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func TestContainer_Lifecycle(t *testing.T) {
	s, c := newSite(t, false)
	ctx := t.Context()
	var in client.ContainerInput
	in.SpecInput = client.SpecInput{
		Title:       client.Set("App"),
		Repository:  client.Set("nginx"),
		Description: client.Set("Text"),
		KeepPrefix:  client.Set(true),
		GPUs:        client.Set(client.AllGPUs),
		Labels:      client.Set(map[string]string{"team": "a&b"}),
		Environment: client.Set(json.RawMessage(`{"N":1.50,"KEY":"secret"}`)),
		SecretKeys:  client.Set("KEY"),
	}
	created := must(c.CreateContainer(ctx, s.Project, in))(t)
	require.Equal(t, client.Environment{"N": json.Number("1.50"), "KEY": "<masked>"}, created.Environment)
	require.Equal(t, client.AllGPUs, created.GPUs)
	require.Equal(t, []client.Container{created}, must(c.ProjectContainers(ctx, s.Project, 1, "team=a&b"))(t).Results)
	require.Zero(t, must(c.ProjectContainers(ctx, s.Project, 1, "team=a"))(t).Count)

	in.SpecInput = client.SpecInput{Description: client.Set(""), KeepPrefix: client.Set(false)}
	in.DateModified = created.DateModified
	want := created.Spec
	want.Description, want.KeepPrefix = nil, false
	require.Equal(t, want, must(c.UpdateContainer(ctx, created.UUID, in))(t).Spec)
	_, err := c.UpdateContainer(ctx, created.UUID, in)
	require.True(t, client.HasStatus(err, http.StatusConflict), err)
	require.Equal(t, []string{"description", "keep_prefix"}, must(c.ContainerHistory(ctx, created.UUID))(t)[0].Changed)

	require.NoError(t, c.ContainerAction(ctx, created.UUID, client.ActionStart))
	require.Equal(t, new("start"), must(c.Container(ctx, created.UUID))(t).PendingAction)
	filter := client.LogFilter{Source: "action"}
	page := must(c.LogTail(ctx, created.UUID, filter, 1))(t)
	require.Contains(t, page.Lines[0], "Start")
	require.Empty(t, must(c.LogAfter(ctx, created.UUID, filter, page.Next))(t).Lines)
	log := must(c.DownloadLog(ctx, created.UUID, filter, client.LogText))(t)
	defer log.Close()
	require.Contains(t, string(must(io.ReadAll(log))(t)), page.Lines[0])
}

func TestError_NamesInvalidFields(t *testing.T) {
	s, c := newSite(t, false)
	var in client.ContainerInput
	require.NoError(t, json.Unmarshal([]byte(`{"title":null,"timeout":"soon","container_port":"80"}`), &in))
	_, err := c.CreateContainer(t.Context(), s.Project, in)
	var rejected *client.Error
	require.ErrorAs(t, err, &rejected)
	require.Equal(t, map[string][]string{
		"title":      {"This field may not be null."},
		"timeout":    {"A valid integer is required."},
		"repository": {"This field is required."},
	}, rejected.Fields)
	require.Equal(t, "1.2.3", rejected.ManagerVersion)
	require.False(t, client.IsTemporary(err))
}

func TestFile_Lifecycle(t *testing.T) {
	s, _ := newSite(t, false)
	c := connect(t, client.Config{URL: s.Uploads, Token: s.Token(s.Users["owner"], state.ScopeAll, "")})
	ctx := t.Context()
	folder := must(c.CreateFolder(ctx, s.Project, client.FileInput{Name: client.Set("data")}))(t)
	in := client.FileInput{Name: client.Set("Größe.tsv"), Folder: &folder.UUID}
	file := must(c.UploadFile(ctx, s.Project, in, strings.NewReader("old")))(t)
	require.Equal(t, &folder.UUID, file.Parent)
	content := strings.Repeat("row\n", 1<<17)
	must(c.ReplaceFileContent(ctx, file.UUID, "other.tsv", strings.NewReader(content)))(t)
	moved := must(c.UpdateFile(ctx, file.UUID, client.FileInput{Folder: new("")}))(t)
	require.Nil(t, moved.Parent)
	require.Equal(t, "Größe.tsv", moved.Name)
	body := must(c.DownloadFile(ctx, file.UUID))(t)
	defer body.Close()
	require.Equal(t, content, string(must(io.ReadAll(body))(t)))
	require.NoError(t, c.DeleteFile(ctx, file.UUID))
	_, err := c.DownloadFile(ctx, file.UUID)
	require.True(t, client.IsNotFound(err), err)
}

func TestQuota_PartialUpdate(t *testing.T) {
	s, c := newSite(t, true)
	in := client.QuotaInput{Running: client.Set(new(int64(0))), CPUs: client.Set(new(2.5))}
	require.Equal(t, new(2.5), must(c.UpdateProjectQuota(t.Context(), s.Project, in))(t).CPUs.Limit)
	quota := must(c.UpdateProjectQuota(t.Context(), s.Project, client.QuotaInput{CPUs: client.Set[*float64](nil)}))(t)
	require.Nil(t, quota.CPUs.Limit)
	require.Equal(t, new(0.0), quota.Running.Limit)
}

func TestProject_SettingsInvitesAndEvents(t *testing.T) {
	s, c := newSite(t, false)
	ctx := t.Context()
	want := must(c.Project(ctx, s.Project))(t)
	want.Readme = "Hello"
	require.Equal(t, want, must(c.UpdateProject(ctx, s.Project, client.ProjectInput{Readme: &want.Readme}))(t))
	in := client.ProjectSettingInput{Plugin: client.ProjectSettingsPlugin, Name: "ip_allow_list", Value: "127.0.0.0/8"}
	require.NoError(t, c.SetProjectSetting(ctx, s.Project, in))
	require.Equal(t, in.Value, must(c.ProjectSetting(ctx, s.Project, in.Name))(t).Value)
	invite := must(c.CreateInvite(ctx, s.Project, client.InviteInput{Email: "a@example.org", Role: "project guest"}))(t)
	require.Equal(t, invite.DateExpire, must(c.Invites(ctx, s.Project))(t)[0].DateExpire)
	events := must(c.ProjectEvents(ctx, s.Project, client.EventFilter{}))(t)
	next := client.EventFilter{Before: events[0].Number, Limit: 1}
	require.Equal(t, events[1:2], must(c.ProjectEvents(ctx, s.Project, next))(t))
}

func TestRemoteSite_NameNeedsEscaping(t *testing.T) {
	_, c := newSite(t, true)
	for i, name := range []string{"a/b?c#d", "50% {site} ä+", ".."} {
		in := client.RemoteSiteInput{Name: name, URL: fmt.Sprintf("https://s%d.example.org", i)}
		created := must(c.CreateRemoteSite(t.Context(), in))(t)
		require.Equal(t, created.ID, must(c.RemoteSite(t.Context(), name))(t).Site.ID)
	}
}

func TestLogin_ReturnsToken(t *testing.T) {
	_, c := newSite(t, true)
	account := must(c.CreateAccount(t.Context(), client.AccountInput{Name: "ana"}))(t)
	require.NotEmpty(t, must(c.Login(t.Context(), "ana", account.Password))(t).Token)
	require.Equal(t, 1, must(c.RenewToken(t.Context(), "ana", account.Password, client.RenewTokenInput{}))(t).Deleted)
}
