package state

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/store"
)

// generator creates random commands of every type in commandTable. It fills fields by reflection, so new commands and
// fields are covered automatically. Most values refer to existing records, so that sequences reach deep states.
type generator struct {
	*rand.Rand
	t       testing.TB
	tx      *Tx
	now     time.Time
	ids     int
	awkward bool // the current command has extreme values
	favored []commandRow
}

func newGenerator(t testing.TB, seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
}

func oneOf[T any](g *generator, values ...T) (v T) {
	if len(values) == 0 {
		return v
	}
	return values[g.IntN(len(values))]
}

// anyRecord returns a random record of the buckets, or the zero value.
func anyRecord[T any](g *generator, buckets ...[]byte) (v T) {
	var all [][]byte
	for _, bucket := range buckets {
		for _, raw := range g.tx.all(bucket, nil) {
			all = append(all, raw)
		}
	}
	if len(all) > 0 {
		require.NoError(g.t, store.Unmarshal(oneOf(g, all...), &v))
	}
	return v
}

func (g *generator) anyKey(bucket []byte) string {
	var all []string
	for k := range g.tx.all(bucket, nil) {
		all = append(all, string(k))
	}
	return cmp.Or(oneOf(g, all...), "missing")
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) newID() string {
	g.ids++
	return fmt.Sprintf("%08x-0000-4000-8000-%012d", g.Uint32(), g.ids)
}

// frequentCommands build the state that the others act on, and move containers through their life cycle.
var frequentCommands = []Command{
	&UserCreated{}, &ProjectCreated{}, &NodeRegistered{}, &ContainerCreated{}, &ContainerUpdated{}, &RoleAssigned{},
	&ActionRequested{}, &ActionRequested{}, &InstanceWanted{}, &InstanceWanted{}, &ContainerPlaced{}, &ContainerPlaced{},
	&ContainerReported{}, &ContainerReported{}, &ContainerReported{}, &ActionScheduled{}, &ChunkUploaded{},
}

// next returns a command that a manager could propose in the state of r, with its encoding.
func (g *generator) next(r replica) (c Command, raw []byte) {
	r.view(func(tx *Tx) {
		g.tx, g.now = tx, g.now.Add(oneOf(g, time.Second, time.Second, time.Minute, 20*time.Minute, -time.Minute))
		for raw == nil {
			c, raw = g.command()
		}
	})
	return c, raw
}

func (g *generator) command() (Command, []byte) {
	row := oneOf(g, commandTable...)
	if g.oneIn(2) {
		row, _ = rowOf(oneOf(g, frequentCommands...))
	}
	if len(g.favored) > 0 && g.oneIn(4) {
		row = oneOf(g, g.favored...)
	}
	c := row.new()
	g.awkward = g.oneIn(5)
	g.fill(reflect.ValueOf(c).Elem(), "", "")
	if move, ok := c.(*ReplicaMoveRequested); ok && len(g.favored) > 0 && !g.awkward {
		c = g.prepareMove(move)
	}
	if LevelOf(c) > g.tx.FeatureLevel() {
		return nil, nil
	}
	raw, err := Encode(c)
	if err != nil {
		require.ErrorIs(g.t, err, ErrUnstorable)
	}
	return c, raw
}

// fill sets v, which is the field of the struct type owner.
func (g *generator) fill(v reflect.Value, owner, field string) {
	awkward := g.awkward && g.oneIn(6)
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = g.time(field, awkward)
		return
	case *[]byte:
		*p = []byte(g.newID())[4:] // as long as a SHA-256 hash
		return
	case *spec.Spec:
		*p = g.spec()
		if i := g.IntN(v.NumField()); g.awkward {
			g.fill(v.Field(i), "Spec", v.Type().Field(i).Name)
		}
		return
	}
	switch {
	case v.Kind() == reflect.String:
		v.SetString(g.text(v.Type().Name(), owner, field, awkward))
	case v.Kind() == reflect.Bool:
		v.SetBool(g.oneIn(4) != (field == "Active" || field == "Done"))
	case v.CanInt(), v.CanUint():
		n := oneOf[int64](g, 0, 1, 2, 5, 1000)
		if awkward {
			n = oneOf[int64](g, -1, math.MinInt64, math.MaxInt64, math.MaxInt32)
		}
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	default:
		g.fillComposite(v, owner, field)
	}
}

func (g *generator) fillComposite(v reflect.Value, owner, field string) {
	element := func(t reflect.Type) reflect.Value {
		e := reflect.New(t).Elem()
		g.fill(e, owner, field)
		return e
	}
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		if g.oneIn(3) {
			v.Set(element(t.Elem()).Addr())
		}
	case reflect.Slice:
		for range g.IntN(3) {
			v.Set(reflect.Append(v, element(t.Elem())))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range g.IntN(3) {
			v.SetMapIndex(element(t.Key()), element(t.Elem()))
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			// Fields of later feature levels are optional. Setting all of them would rule out earlier levels.
			if f.IsExported() && !(strings.Contains(f.Tag.Get("cbor"), "omit") && g.oneIn(2)) {
				g.fill(value, t.Name(), f.Name)
			}
		}
		g.relate(v.Addr().Interface())
	default:
		g.t.Fatalf("the generator cannot fill %s.%s of type %s", owner, field, t)
	}
}

func (g *generator) time(field string, awkward bool) time.Time {
	switch {
	case awkward:
		return oneOf(g, time.Time{}, time.Unix(-1, 0), time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC),
			time.Date(9999, 12, 31, 23, 59, 59, 999_999_999, time.UTC), g.now.AddDate(9000, 0, 0))
	case field == "ExpiresAt" || field == "Until" || field == "DrainBy":
		return g.now.Add(oneOf(g, time.Hour, 240*time.Hour))
	}
	return g.now
}

// references names the bucket whose keys a field refers to, by "Type.Field" or by "Field".
var references = map[string]string{
	"User": "users", "Owner": "users", "NewOwner": "users", "Issuer": "users", "ReleasedUsers": "users",
	"UserChanged.ID": "users", "UserGone.ID": "users",
	"Project": "projects", "Released": "projects", "ProjectChanged.ID": "projects", "ProjectDeleted.ID": "projects",
	"Container": "containers", "Containers": "containers", "Instance": "instances",
	"Node": "nodes", "Nodes": "nodes", "To": "nodes", "NodeKeysNoted.Keys": "nodes",
	"FileReplaced.ID": "files", "FileChanged.ID": "files", "FileRemoved.ID": "files", "IDs": "uploads",
	"FolderChanged.ID": "folders", "FolderRemoved.ID": "folders",
	"TemplateDeleted.ID": "templates", "TemplateCopied.From": "templates",
	"AnnouncementRemoved.ID": "announcements", "AnnouncementDismissed.ID": "announcements", "Over": "concerns",
	"RemoteSiteRemoved.ID": "remote_sites", "RemoteProjectsGiven.Site": "remote_sites",
	"DataMountRemoved.Name": "data_mounts", "DataMountGiven.Name": "data_mounts", "DataMountTaken.Name": "data_mounts",
}

// optionalReferences are references that are empty most of the time.
var optionalReferences = map[string]string{
	"Parent": "projects", "Folder.Parent": "folders", "FolderChanged.Parent": "folders", "Folder": "folders",
	"Template": "templates", "Template.Project": "projects", "Token.Project": "projects",
}

// samples are valid values, separated by "|", by "Type.Field", by "Field" or by the name of the field's type.
var samples = map[string]string{
	"AccessFailure": "refused|late|unreachable|limited",
	"Action":        "start|start|start|start|stop|pause|unpause|restart|delete",
	"AuthType":      "|LDAP|OIDC",
	"Availability":  "active|active|drain",
	"EventStatus":   "OK|SUBMIT|FAILED",
	"Health":        "ready|ready|down",
	"Level":         "info|error",
	"Mails":         "soon|daily|never|off",
	"NodeRole":      "agent|agent|manager",
	"Process":       "task|docker",
	"RemoteLevel":   "NONE|READ_ROLES|REVOKED",
	"Role":          "project guest|project contributor|project delegate|project finder|project owner",
	"RotationOf":    "ca|key",
	"Scope":         "read|operate|all",
	"Source":        "/srv/data|/srv/genomes",
	"State":         "running|running|running|exited|failed|deleted|paused|pulling|created|dead|restarting",
	"Type":          "PROJECT|PROJECT|CATEGORY",

	"AdditionalEmails": "a@example.org|b@example.org",
	"AllowList":        "127.0.0.0/8",
	"ContentType":      "text/plain",
	"Day":              "2026-01-01|2026-01-02|2026-01-03",
	"Email":            "a@example.org|b@example.org|c@example.org|d@example.org",
	"Host":             "registry.example.org",
	"Hosts":            "node.labels.gpu == true",
	"Language":         "|de",
	"Options":          "",
	"Patterns":         "nginx|docker.io/library/*",
	"URL":              "https://a.example.org|https://b.example.org",

	"JoinTokenSet.Role":           "agent|manager",
	"Imported.Site":               "original",
	"Picture.Type":                "image/png",
	"Project.PublicAccess":        "||project guest",
	"ProjectChanged.PublicAccess": "|project guest",
}

func (g *generator) text(typ, owner, field string, awkward bool) string {
	qualified := owner + "." + field
	optional := cmp.Or(optionalReferences[qualified], optionalReferences[field])
	bucket := cmp.Or(optional, references[qualified], references[field])
	switch {
	case bucket == "" && (field == "ID" || field == "Assignment" || field == "Event"):
		return g.newID() // managers generate these
	case awkward:
		return oneOf(g, "", " ", "J\xf6rg", "a\x00b", "{user}", "../..", "x"+strings.Repeat("ö", 120),
			strings.Repeat("a", 33_000))
	case optional != "" && !g.oneIn(3):
		return ""
	case bucket == "containers":
		return g.anyKey(g.tx.layout().containers())
	case bucket == "instances":
		return g.anyKey(g.tx.layout().instances())
	case bucket != "":
		return g.anyKey([]byte(bucket))
	}
	for _, name := range []string{qualified, typ, field} {
		if values, ok := samples[name]; ok {
			return oneOf(g, strings.Split(values, "|")...)
		}
	}
	return fmt.Sprint("w", g.IntN(12)) // few enough to collide
}

func (g *generator) spec() spec.Spec {
	s := spec.Spec{
		Title: fmt.Sprint("App ", g.IntN(6)), Repository: "nginx", Tag: oneOf(g, "1", "2"), Port: 80, Timeout: 60,
		MaxRetries: g.IntN(2), InactivityDays: 7, ReservedMilliCPUs: oneOf[int64](g, 0, 500),
		ReservedMemory: oneOf[int64](g, 0, 64<<20), PullPolicy: oneOf(g, "", "", spec.PullAlways),
	}
	switch g.IntN(6) {
	case 0:
		s.Replicas = 2 + g.IntN(2)
	case 1, 2:
		s.Instances, s.MaxInstances, s.EndAtLogout = spec.PerUser, 3, g.oneIn(2)
		s.Volumes = oneOf(g, nil, []spec.VolumeMount{{Name: "home-{user}", Path: "/home"}})
	case 3:
		s.Instances, s.Seats, s.MinInstances, s.MaxInstances = spec.Seats, 2, g.IntN(2), 2
	}
	if g.oneIn(3) {
		s.Volumes = append(s.Volumes, spec.VolumeMount{Name: oneOf(g, "data", "work"), Path: "/data"})
	}
	if g.oneIn(10) {
		s.DataMounts = []spec.MountedData{{Mount: g.anyKey(bucketDataMounts), Path: "/mnt"}}
	}
	return s
}
