package client_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/data"
	"kiosc/manager/service/images"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
)

// equivalents are operations for clients of the original Kiosc. The client uses the method on the right instead.
var equivalents = map[string]string{
	"GET /containers/api/start/{}":                     "POST",
	"GET /containers/api/stop/{}":                      "POST",
	"PUT /project/api/update/{}":                       "PATCH",
	"PUT /project/api/roles/update/{}":                 "PATCH",
	"PUT /files/api/file/retrieve-update-destroy/{}":   "PATCH",
	"PUT /files/api/folder/retrieve-update-destroy/{}": "PATCH",
}

func TestClient_CoversEveryRoute(t *testing.T) {
	_, operator := newSite(t, true)
	var document struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal(must(operator.OpenAPI(t.Context()))(t), &document))
	routes := []string{"GET /healthz", "GET /readyz"}
	for path, methods := range document.Paths {
		path = regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "{}")
		for method := range methods {
			method = strings.ToUpper(method)
			routes = append(routes, cmp.Or(equivalents[method+" "+path], method)+" "+path)
		}
	}

	requests := make(chan string, 1)
	c := mock(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Method + " " + r.URL.Path
		w.WriteHeader(http.StatusNotFound)
	})
	var called []string
	for method, call := range reflect.ValueOf(c).Methods() {
		if slices.Contains([]string{"Close", "ManagerVersion", "ContainerAction"}, method.Name) {
			continue
		}
		results := call.Call(arguments(t, call.Type()))
		err, _ := results[len(results)-1].Interface().(error)
		require.True(t, client.IsNotFound(err), "%s: %v", method.Name, err)
		called = append(called, <-requests)
	}
	for _, action := range []client.Action{client.ActionStart, client.ActionStop, client.ActionRestart,
		client.ActionUpdateImage, client.ActionPause, client.ActionUnpause} {
		require.True(t, client.IsNotFound(c.ContainerAction(t.Context(), "{}", action)))
		called = append(called, <-requests)
	}
	slices.Sort(routes)
	slices.Sort(called)
	routes = slices.Compact(routes)
	require.Equal(t, routes, slices.Compact(called))
	t.Logf("%d operations", len(routes))
}

// arguments returns "{}" for strings and otherwise zero values.
func arguments(t *testing.T, method reflect.Type) (args []reflect.Value) {
	for in := range method.Ins() {
		arg := reflect.Zero(in)
		for _, sample := range []any{t.Context(), "{}", strings.NewReader("")} {
			if reflect.TypeOf(sample).AssignableTo(in) {
				arg = reflect.ValueOf(sample)
			}
		}
		args = append(args, arg)
	}
	if method.IsVariadic() {
		return args[:len(args)-1]
	}
	return args
}

func TestSpec_MatchesFieldTable(t *testing.T) {
	out, in := reflect.TypeFor[client.Spec](), reflect.TypeFor[client.SpecInput]()
	require.Equal(t, len(spec.Fields), out.NumField())
	require.Equal(t, len(spec.Fields), in.NumField())
	require.EqualValues(t, spec.AllGPUs, client.AllGPUs)
	for i, f := range spec.Fields {
		require.Equal(t, f.Name, out.Field(i).Tag.Get("json"))
		require.Equal(t, f.Name+",omitzero", in.Field(i).Tag.Get("json"))
		if f.Name != "gpus" { // a number or "all"
			require.Equal(t, shape(f.Value.Type), shape(out.Field(i).Type), f.Name)
		}
		if f.Name != "environment" { // raw in requests
			require.Equal(t, strings.TrimPrefix(shape(out.Field(i).Type), "ptr "),
				shape(in.Field(i).Type.Field(0).Type))
		}
	}
}

// The API converts these pairs through JSON, which would silently drop a field that the client type lacks.
func TestServiceViews_MatchClientTypes(t *testing.T) {
	for _, pair := range [][2]any{
		{data.DataMountView{}, client.DataMount{}},
		{images.ImageAllowList{}, client.ImageAllowList{}},
		{site.ClusterStatus{}, client.ClusterStatus{}},
		{site.DockerHost{}.DockerHostOf, client.DockerHost{}},
		{site.DockerRemoval{}, client.PruneResult{}},
		{site.Setting{}, client.Setting{}},
		{site.TaskStatus{}, client.TaskStatus{}},
		{state.UpstreamTally{}, client.UpstreamTally{}},
		{upstream.View{}, client.Upstream{}},
	} {
		assert.Equal(t, shape(reflect.TypeOf(pair[0])), shape(reflect.TypeOf(pair[1])), "%T", pair[0])
	}
}

// shape describes the JSON names and kinds of a type.
func shape(t reflect.Type) (text string) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return t.Kind().String() + " " + shape(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if tag := f.Tag.Get("json"); f.IsExported() && tag != "-" {
				text += cmp.Or(tag, f.Name) + ": " + shape(f.Type) + "\n"
			}
		}
		return "{\n" + text + "}"
	}
	return t.Kind().String()
}
