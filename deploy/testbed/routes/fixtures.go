package routes

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/simhost"
	"kiosc/webui"
)

const (
	uuidKey   = "sodar_uuid"
	newInvite = `POST /project/api/invites/create/{project} {"email":"{unique}@example.org","role":"project guest"}`
	newLink   = `POST /containers/api/links/{container} {"label":"{unique}","days":1,"max_visitors":100}`
	newSite   = "POST " + adminAPI + `remote-sites/create {"name":"{unique}","url":"{upstreamURL}","all":true}`
	newDevice = "POST /api/auth/device/start {}"
	newSpec   = ` {"title":"{unique}","repository":"localhost/app"}`
)

// restFixtures are the fixtures that one REST request creates. Their value is the key's in the response.
var restFixtures = map[string]struct{ request, key string }{
	"project":      {`POST /project/api/create {"title":"{unique}","type":"PROJECT"}`, uuidKey},
	"emptyProject": {`POST /project/api/create {"title":"{unique}","type":"PROJECT"}`, uuidKey},
	"category":     {`POST /project/api/create {"title":"{unique}","type":"CATEGORY"}`, uuidKey},
	"projectTitle": {"GET /project/api/retrieve/{project}", "title"},
	"event":        {"GET /timeline/api/list/{project}", uuidKey},
	"assignment":   {`POST /project/api/roles/create/{project} {"user":"{user}","role":"project guest"}`, uuidKey},
	"invite":       {newInvite, uuidKey},
	"folder":       {`POST /files/api/folder/list-create/{project} {"name":"{unique}"}`, uuidKey},

	"user":        {"POST " + adminAPI + `users/create {"username":"{unique}"}`, uuidKey},
	"username":    {"GET /project/api/users/{user}", "username"},
	"login":       {"PATCH " + adminAPI + `users/update/{user} {"password":"` + password + `"}`, "username"},
	"formerUser":  {"PATCH " + adminAPI + `users/update/{ldapName} {"is_active":false}`, uuidKey},
	"tokenSecret": {"POST " + adminAPI + `tokens/create/{user} {"name":"{unique}"}`, "token"},

	"container":    {"POST /containers/api/create/{project}" + newSpec, uuidKey},
	"appTitle":     {"GET /containers/api/detail/{container}", "title"},
	"template":     {"POST /containertemplates/api/project/create/{project}" + newSpec, uuidKey},
	"siteTemplate": {"POST /containertemplates/api/site/create" + newSpec, uuidKey},
	"link":         {newLink, uuidKey},
	"picture":      {"PUT /containers/api/picture/{container} " + picture, ""},
	"update":       {`PATCH /containers/api/update/{container} {"tag":"{unique}"}`, ""},
	"host": {"POST /containers/api/registries/{project} " +
		`{"host":"localhost","user":"u","password":"p"}`, "host"},
	"parameters": {"PATCH /containers/api/update/{container} " +
		`{"instances":"per user","parameters":{"t":"text","n":"number 0 10"}}`, ""},

	"staticImage":   {`PATCH /containers/api/update/{container} {"repository":"kiosc.invalid/static","tag":"1"}`, ""},
	"publicVersion": {`PUT /containers/api/public/{version} {}`, "version"},
	"version":       {`POST /containers/api/versions/{publishable} {"name":"{unique}"}`, uuidKey},

	"code":        {`PATCH /containers/api/update/{container} {"bundle":"{bundle}","bundle_path":"/srv/app"}`, ""},
	"imageUpload": {`POST /containers/api/images/upload/{project} {"name":"app","blobs":[` + imageBlob + `]}`, ""},
	"image":       {`POST /containers/api/images/{project} {"name":"{unique}","config":"{imageConfig}"}`, "name"},

	"node":              {"GET " + adminAPI + "nodes/retrieve/simulated", "id"},
	"mount":             {"PUT " + adminAPI + `data-mounts/set/{unique} {"source":"/srv/data"}`, "name"},
	"grant":             {"POST " + adminAPI + `data-mounts/give/{mount} {"project":"{project}"}`, ""},
	"announcement":      {"POST " + adminAPI + `announcements/create {"message":"{unique}"}`, uuidKey},
	"firstAnnouncement": {"GET " + adminAPI + "announcements/list", uuidKey},
	"site":              {newSite, uuidKey},
	"siteSecret":        {newSite, "secret"},
	"upstream":          {"PUT " + adminAPI + `upstream {"name":"upstream","url":"{upstreamURL}","secret":"s"}`, ""},
}

// bundleIndex lists an empty file, which needs no upload.
var bundleIndex = fmt.Sprintf(`[{"path":"index.html","digest":%q}]`, oci.BlobOf(nil).Digest)

func bundleChanges() string {
	var out bytes.Buffer
	w := tar.NewWriter(&out) // writing to memory cannot fail
	_ = w.WriteHeader(&tar.Header{Name: "index.json", Size: int64(len(bundleIndex))})
	_, _ = w.Write([]byte(bundleIndex))
	_ = w.Close()
	return out.String()
}

// imageConfig is an image without layers.
const imageConfig = `{"os":"linux","architecture":"amd64","rootfs":{"type":"layers"}}`

var (
	imageDigest = oci.BlobOf([]byte(imageConfig)).Digest
	imageBlob   = fmt.Sprintf(`{"digest":%q,"size":%d}`, imageDigest, len(imageConfig))
)

// picture is a PNG, whose bytes include NUL and invalid UTF-8.
var picture = func() string {
	var out strings.Builder
	_ = png.Encode(&out, image.NewGray(image.Rect(0, 0, 1, 1))) // writing to memory cannot fail
	return out.String()
}()

// expand replaces each {name} with that fixture, which it creates on first use. {unique} differs every time.
func (s *Site) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if name = strings.Trim(name, "{}"); name == "unique" {
			s.serial++
			return fmt.Sprintf("sample%08d", s.serial)
		}
		if _, exists := s.fixtures[name]; !exists {
			s.fixtures[name] = s.create(name)
		}
		return s.fixtures[name]
	})
}

func (s *Site) create(fixture string) string {
	switch fixture {
	case "running":
		return s.act("start", "{container}", fixture)
	case "paused":
		return s.act("pause", "{running}", fixture)
	case "exited":
		return s.act("stop", "{running}", fixture)
	case "publicAllowed": // not in the environment, which the release would reject
		return s.rest("PATCH "+adminAPI+`settings/update {"settings":{"KIOSC_PUBLIC_VERSIONS":"true"}}`, "")
	case "publishable":
		return s.expand("{staticImage}{running}")
	case "volume":
		s.rest(`PATCH /containers/api/update/{container} {"volumes":{"data":"/data"}}`, "")
		s.expand("{exited}")
		return "data"
	case "instance":
		s.must(s.Submit(Admin, "{parameters}/containers/proxy/lobby/{container}?p.t=a&p.n=1", ""))
		s.await("GET /containers/api/instances/{container}", "status", "running")
		return ""
	case "inviteSecret":
		return path.Base(s.rest(newInvite, "link"))
	case "requester":
		s.must(s.Submit(User, "/access/request", s.expand("app={container}")))
		return s.expand("{user}")
	case "deviceCode":
		return s.rest(newDevice, "device_code")
	case "deviceRequest":
		return path.Base(s.rest(newDevice, "verification_url"))
	case "sessionID":
		s.expand("{session}")
		return s.valueOf(s.must(s.do(User, http.MethodGet, "/account/api/sessions", nil, "")), "id")
	case "linkSecret":
		return path.Base(s.rest(newLink, "link"))
	case "visit":
		return s.must(s.Submit(Anonymous, "/link/{linkSecret}", "")).cookies[webui.LinkCookie+s.expand("{container}")]
	case "session":
		return s.login(s.expand("{login}"))
	case "ldapName":
		name := s.expand("{unique}")
		s.directory.AddPerson(name, password, nil)
		s.login(name + "@ACME")
		return name + "@ACME"
	case "token":
		s.expand("{login}{tokenSecret}")
		return s.rest("GET "+adminAPI+"tokens/list/{user}", "id")
	case "notice":
		s.rest("POST "+adminAPI+"notices/test", "")
		return s.rest("GET /notices/api/list", uuidKey)
	case "file":
		r := Request{Route: Route{Method: http.MethodPost, Path: s.expand("/files/api/file/list-create/{project}")}}
		s.attach(&r, "file")
		r.set(InBody, "name", s.expand("{unique}"))
		return s.valueOf(s.must(s.Send(r)), uuidKey)
	case "bundle":
		r := Request{Route: Route{Method: http.MethodPost, Path: s.expand("/files/api/bundles/upload/{project}")}}
		s.attach(&r, "file")
		r.set(InFileName, "file", "index.html")
		return s.valueOf(s.must(s.Send(r)), "id")
	case "imageConfig":
		path := s.expand("{imageUpload}/files/api/image-blob/{project}/") + imageDigest
		r := Request{Route: Route{Method: http.MethodPost, Path: path}}
		s.attach(&r, "file")
		s.must(s.Send(r))
		return imageDigest
	case "export":
		export, err := os.ReadFile("../../../manager/service/importer/dump/testdata/export.json")
		require.NoError(s.t, err)
		return strings.ReplaceAll(string(export), `"admin"`, `"root"`) // or it would replace our password
	case "spareNode":
		spare := &simhost.Host{Name: s.expand("{unique}")}
		defer s.connect(spare)()
		return s.rest("POST "+adminAPI+"nodes/drain/"+spare.Name+" {}", "id")
	case "follower":
		return s.follower().Name
	case "followerAddress":
		return s.follower().ClusterAddr()
	case "upstreamURL":
		return s.upstreamURL
	case "formerUpstream":
		s.rest("{upstream}POST "+adminAPI+"upstream/sync", "")
		s.must(s.Submit(Admin, "/kioscadmin/remote/upstream/remove", ""))
		return ""
	case "defaultSettings":
		return `{"settings":{"` + strings.Join(s.settings(), `":null,"`) + `":null}}`
	}
	f, known := restFixtures[fixture]
	require.True(s.t, known, "there is no fixture {%s}: add it to fixtures.go, or a value to samples.go", fixture)
	return s.rest(f.request, f.key)
}

// follower returns a manager that neither leads nor receives the requests, or else the only one.
func (s *Site) follower() *testbed.Manager {
	for _, m := range s.Cluster.Others(s.via) {
		if m != s.Cluster.Leader() {
			return m
		}
	}
	return s.via
}

// settings returns the variables of the settings that can be changed at runtime.
func (s *Site) settings() (variables []string) {
	var all []struct {
		Variable, Title string
		Fixed           map[string]string
	}
	got := s.must(s.do(Admin, http.MethodGet, adminAPI+"settings/list", nil, ""))
	require.NoError(s.t, json.Unmarshal([]byte(got.Body), &all))
	for _, setting := range all {
		if setting.Title != "" && len(setting.Fixed) == 0 {
			variables = append(variables, setting.Variable)
		}
	}
	return variables
}

func (s *Site) act(action, container, status string) string {
	s.rest("POST /containers/api/"+action+"/"+container, "")
	s.await("GET /containers/api/detail/"+container, "status", status)
	return s.expand(container)
}

// await polls faster than testbed does, because the simulated host responds immediately.
func (s *Site) await(request, key, want string) {
	tick, deadline := time.Tick(2*time.Millisecond), time.Now().Add(patience)
	for got := s.rest(request, key); got != want; got = s.rest(request, key) {
		require.True(s.t, (<-tick).Before(deadline), "%s: %s is %s instead of %s", request, key, got, want)
	}
}

// rest sends "METHOD /path body" as the administrator, and returns the value of key in the response, if one is given.
func (s *Site) rest(request, key string) string {
	method, rest, _ := strings.Cut(s.expand(request), " ")
	target, body, _ := strings.Cut(rest, " ")
	got := s.do(Admin, method, target, nil, body)
	require.True(s.t, got.OK(), "%.200q: %s", request, got)
	if key == "" {
		return ""
	}
	return s.valueOf(got, key)
}

// valueOf returns the value of a key in a JSON object, or in the first object of a list.
func (s *Site) valueOf(got Response, key string) string {
	var object map[string]any
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(got.Body, "[")))
	require.NoError(s.t, decoder.Decode(&object), got.Body)
	require.Contains(s.t, object, key)
	return fmt.Sprint(object[key])
}
